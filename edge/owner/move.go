package owner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file moves a room from a backend of this node to another backend. docs/internals/life-of-a-room.md lists the steps.

const (
	// holdTimeout is how long a move waits for the last messages from other nodes.
	holdTimeout = 3 * time.Second
	// storeTimeout is how long a move waits for the backend to save and release the room.
	storeTimeout = 10 * time.Second
)

var (
	errRowChanged   = errors.New("the room's assignment has changed; check 'trunkline where' and retry")
	errMoving       = errors.New("the room is already moving; retry when that move has ended")
	errStillSaving  = errors.New("the backend is still saving the room for an earlier move; see the backend's log and retry")
	errDetached     = errors.New("the room's backend has lost its tunnel or the room; check 'trunkline backends' and retry")
	errCannotStore  = errors.New("the room's backend cannot save rooms on command; it needs a native SDK newer than 0.1.0")
	errNoSave       = errors.New("the room's backend has no save handler, so the room would lose its state; add the handler, or use --discard-state")
	errSaveFailed   = errors.New("the backend could not save the room, so the room stays; see the backend's log")
	errHoldTimeout  = fmt.Errorf("messages from another node were still due after %v, so the room stays; check 'trunkline members' and retry", holdTimeout)
	errStoreTimeout = fmt.Errorf("the backend did not save the room within %v; see the backend's log and 'trunkline where'", storeTimeout)
)

// MoveRequest names a room, its current epoch and its next backend.
type MoveRequest struct {
	room.Key
	Epoch wire.Epoch
	To    wire.BackendID
	Cause string // "move", "drain", "rebalance" or "follow"
	// DiscardState allows the move even if the backend cannot save the room, or if the target has another store.
	DiscardState bool
}

// move is the state of a Host while its room moves. New members wait during the whole move. The room's lock guards the fields.
type move struct {
	tunnel    *Tunnel
	audiences []Audience // the peers that hold their clients' messages
	saving    bool       // SaveRoom was sent, so all messages wait
	released  bool       // the backend has saved and released the room, so the move can no longer be canceled
	handled   handledList

	err     error         // why the move was canceled
	decided chan struct{} // closed when released or err is set
}

// Move makes a room's backend save and release the room, and then assigns the room to q.To. handOver must call
// AcceptHandover on the target's owner node. The caller must not hold the room's lock.
func (o *Owner) Move(ctx context.Context, q MoveRequest, handOver func(context.Context, Handover) error) (err error) {
	defer func() {
		if err == nil {
			o.env.Stats.MovesDone.Add(q.Cause, 1)
		} else {
			o.env.Stats.MovesFailed.Add(q.Cause, 1)
		}
	}()
	handover := Handover{Key: q.Key, To: q.To, Probe: true}
	if source := o.Tunnel(o.rooms.Row(q.Key).Backend); source != nil && !q.DiscardState {
		handover.Store = source.store
	}
	if err := handOver(ctx, handover); err != nil { // an empty handover checks the target before any client waits
		return err
	}
	h, m, held, err := o.startMove(q, handover.Store)
	if err != nil {
		return err
	}
	for _, peerIsDone := range held {
		h.awaitOrCancel(ctx, m, peerIsDone, holdTimeout, errHoldTimeout)
	}
	ctx = context.WithoutCancel(ctx) // SaveRoom cannot be taken back, so the move no longer depends on its caller
	h.room.Update(func() {
		if m.saving = h.move == m; m.saving {
			h.saveSentOn = m.tunnel
			h.downlink.SaveRoom()
			h.room.FlushLater(h.downlink.Conn)
		}
	})
	h.awaitOrCancel(ctx, m, nil, storeTimeout, errStoreTimeout)
	if <-m.decided; m.err != nil {
		return m.err
	}
	return h.reassign(ctx, m, q, handover, handOver)
}

// reassign ends a move whose room the backend has released.
func (h *Host) reassign(ctx context.Context, m *move, q MoveRequest, handover Handover, handOver func(context.Context, Handover) error) error {
	o := h.owner
	unfreeze := func() {
		h.endMove()
		h.room.Unfreeze(nil)
	}
	handover.Handled, handover.Probe = m.handled.entries, false
	if len(handover.Handled) == 0 { // the backend may never have loaded the room
		handover.Handled = o.handovers.take(q.Key, h.backend.id)
	}
	err := handOver(ctx, handover)
	if err == nil {
		err = o.env.Placer.Transfer(ctx, q.App, q.ID, q.Epoch, m.tunnel.Gen, q.To)
	}
	if err != nil {
		o.env.Go(func(ctx context.Context) { // the release also fences the transfer, and may have to wait for a quorum
			defer h.room.Update(unfreeze)
			m.tunnel.release(ctx, q.ID, q.Epoch)
		})
		return fmt.Errorf("the room was saved, but any backend may load it: %w", err)
	}
	m.tunnel.Conn.Downlink(q.ID, q.Epoch).Released()
	m.tunnel.Conn.Flush()
	h.room.Update(unfreeze)
	return nil
}

// startMove stops admitting members, and asks the room's peers to hold their messages. Each channel in held is closed when one
// peer's last message has been forwarded.
func (o *Owner) startMove(q MoveRequest, checkedStore wire.StoreID) (h *Host, m *move, held []<-chan struct{}, err error) {
	err = errRowChanged
	o.rooms.Update(q.Key, func(r *room.Room) {
		if h = o.Host(r, o.rooms.Row(q.Key).Backend, q.Epoch); h == nil {
			return
		}
		if h.TunnelChanged() {
			h.SwitchTunnel()
		}
		switch {
		case h.move != nil || r.Frozen():
			err = errMoving
		case h.tunnel == nil:
			err = errDetached
		case h.awaitsSaveAnswer(): // this move would mistake that answer for its own
			err = errStillSaving
		case !tunnel.SupportsMoves(h.tunnel.Conn):
			err = errCannotStore
		case !tunnel.SavesRooms(h.tunnel.Conn) && !q.DiscardState:
			err = errNoSave
		case h.tunnel.store != checkedStore && !q.DiscardState: // the backend had no tunnel when the target was checked
			err = errDetached
		default:
			m, err = &move{tunnel: h.tunnel, decided: make(chan struct{})}, nil
			h.move, m.audiences = m, append(m.audiences, h.audiences...)
			for _, a := range m.audiences {
				held = append(held, a.Drain())
			}
		}
	})
	return h, m, held, err
}

// awaitOrCancel waits until done is closed or m is decided. After the timeout, it cancels m with timeoutErr.
func (h *Host) awaitOrCancel(ctx context.Context, m *move, done <-chan struct{}, timeout time.Duration, timeoutErr error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, timeoutErr)
	defer cancel()
	select {
	case <-done:
	case <-m.decided:
	case <-ctx.Done():
		h.room.Update(func() {
			if h.move == m {
				h.cancelMove(context.Cause(ctx))
			}
		})
	}
}

// cancelMove lets the room continue on its backend. It does nothing without a move, or after the backend's release.
func (h *Host) cancelMove(err error) {
	m := h.move
	if m == nil || m.released {
		return
	}
	m.err = err
	close(m.decided)
	h.endMove()
}

// endMove resumes the clients that the move has held.
func (h *Host) endMove() {
	audiences := h.move.audiences
	h.move = nil
	if h.ended.Load() || h.Stale(h.owner.rooms.Row(h.room.Key)) { // the peers get NOT_OWNER, and must hold their messages until then
		return
	}
	for _, a := range audiences {
		a.Resume()
	}
	if h.tunnel == nil {
		return
	}
	for _, m := range h.Members() {
		switch m.state {
		case memberWaiting:
			m.Open(true)
		case memberOpen:
			m.client.Resume()
		}
	}
}

// awaitsSaveAnswer reports whether the backend has yet to answer SaveRoom, even if that move has timed out.
func (h *Host) awaitsSaveAnswer() bool { return h.tunnel != nil && h.saveSentOn == h.tunnel }

// isSavingOn reports whether the current move has sent SaveRoom on t.
func (h *Host) isSavingOn(t *Tunnel) bool { return h.tunnel == t && h.move != nil && h.move.saving }

// endSave handles the backend's response to SaveRoom. It calls decide inside Room.Update, and reports whether a move was waiting.
func (t *Tunnel) endSave(id wire.RoomID, epoch wire.Epoch, decide func(h *Host)) (waiting bool) {
	if h := t.backend.host(id); h != nil && h.epoch == epoch {
		h.room.Update(func() {
			if h.saveSentOn == t {
				h.saveSentOn = nil
			}
			if waiting = h.isSavingOn(t); waiting {
				decide(h)
			}
		})
	}
	return waiting
}

// SaveFailed cancels a move, because the backend could not save the room.
func (t *Tunnel) SaveFailed(id wire.RoomID, epoch wire.Epoch) {
	t.endSave(id, epoch, func(h *Host) { h.cancelMove(errSaveFailed) })
}

// RoomHandled records a client's last handled message for the room's next backend.
func (t *Tunnel) RoomHandled(id wire.RoomID, epoch wire.Epoch, handled tunnel.Handled) {
	if h := t.backend.host(id); h != nil && h.epoch == epoch {
		h.room.Update(func() {
			if h.isSavingOn(t) {
				h.move.handled.add(handled)
			}
		})
	}
}

// releaseForMove lets Move commit the room's next assignment. Move unfreezes the room.
func (h *Host) releaseForMove() {
	h.returnRequests(h.move.tunnel)
	h.move.released = true
	close(h.move.decided)
	h.room.Freeze()
}
