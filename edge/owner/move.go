package owner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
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
	errHoldTimeout  = fmt.Errorf("messages from another node were still due after %v, so the room stays; check 'trunkline sessions' and retry", holdTimeout)
	errStoreTimeout = fmt.Errorf("the backend did not save the room within %v; see the backend's log and 'trunkline where'", storeTimeout)
)

// ErrOvertaken means that the room has gone to a third backend while its move waited for requests.
var ErrOvertaken = errors.New("the room has moved to another backend meanwhile; check 'trunkline where' and retry")

// MoveRequest names a room, its current epoch and its next backend.
type MoveRequest struct {
	room.Key
	Epoch wire.Epoch
	To    wire.BackendID
	Cause string // "move", "drain", "rebalance", "follow", "home" or "failed"
	// DiscardState allows the move even if the backend cannot save the room, or if the target has another store.
	DiscardState bool
	// Force takes the room from a backend that fails to save it, as DiscardState does, and lets ctx cancel the move at any step.
	// Such a move does not wait for requests.
	Force bool
	// CutsNothing gives up the move with ErrRequestsOpen if a request or a stream outlasts the stop time.
	CutsNothing bool `json:",omitempty"`
}

// move is the state of a Host while its room moves. New sessions wait during the whole move. The room's lock guards the fields.
type move struct {
	tunnel    *Tunnel
	audiences []Audience // the peers that hold their clients' messages
	saving    bool       // SaveRoom was sent, so all messages wait
	released  bool       // the backend has saved and released the room, so the move can no longer be canceled
	handled   handledList

	err     error         // why the move was canceled
	decided chan struct{} // closed when released or err is set

	forced     bool          // the room moves even if its backend fails to save it
	saveFailed chan struct{} // signaled when a forced move need not wait for the backend
	refusal    *refusal      // the backend has failed to load the room, which the clients learn if the move fails
	loaded     bool          // the backend has loaded the room during the move, so it may have handled requests
}

func newMove(t *Tunnel, forced bool) *move {
	return &move{tunnel: t, forced: forced, decided: make(chan struct{}), saveFailed: make(chan struct{}, 1)}
}

// Move lets a room's requests finish, makes its backend save and release it, and then assigns it to q.To. handOver must call
// AcceptHandover on the target's owner node. The caller must not hold the room's lock.
func (o *Owner) Move(ctx context.Context, q MoveRequest, handOver func(context.Context, Handover) error) (err error) {
	defer func() { o.countMove(q.Cause, err) }()
	handover := Handover{Key: q.Key, To: q.To, Probe: true}
	source := o.Tunnel(o.rooms.Row(q.Key).Backend)
	if source != nil && !q.DiscardState {
		handover.Store = source.store
	}
	// An empty handover checks the target before any client waits.
	checkTarget := func() error { return handOver(ctx, handover) }
	if err := try(o.env, checkTarget); err != nil {
		return err
	}
	if source != nil && !q.Force && (q.DiscardState || tunnel.SavesRooms(source.Conn)) { // startMove refuses a move that loses state
		start := time.Now()
		before := o.rooms.Row(q.Key)
		resume := source.finishBeforeMove(ctx, q.ID)
		defer resume()
		if now := o.rooms.Row(q.Key).Backend; before.Epoch == q.Epoch && now != before.Backend && now != 0 {
			if now == q.To {
				return nil
			}
			return ErrOvertaken
		}
		if q.CutsNothing && len(source.backend.hostedRoom(q.ID).requestsThatMovesCut()) > 0 {
			return ErrRequestsOpen
		}
		err := ctx.Err()
		if err == nil && time.Since(start) > quickRequests { // the target may have failed meanwhile
			err = try(o.env, checkTarget)
		}
		if err != nil {
			return err
		}
	}
	h, m, held, err := o.startMove(q, handover.Store)
	if err != nil {
		return err
	}
	return h.runMove(m, func() error {
		h.awaitPeers(ctx, m, held)
		if !q.Force { // SaveRoom cannot be taken back, so an operator who leaves must not end the move
			ctx = context.WithoutCancel(ctx)
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		o.env.Go(func(running context.Context) {
			chans.Wait(running, ctx.Done())
			cancel()
		})
		if err := h.save(ctx, m); err != nil {
			return err
		}
		return h.reassign(ctx, m, handover, handOver)
	})
}

func (o *Owner) countMove(cause string, err error) {
	if err == nil {
		o.env.Stats.MovesDone.Add(cause, 1)
	} else {
		o.env.Stats.MovesFailed.Add(cause, 1)
	}
}

// runMove calls the steps of a move that has started. However they fail, the room continues afterwards.
func (h *HostedRoom) runMove(m *move, steps func() error) error {
	unfreeze := func() {
		h.room.Unfreeze(nil)
		h.endMove()
	}
	err := try(h.owner.env, steps)
	if err == nil {
		h.room.Update(unfreeze)
		return nil
	}
	h.abortMove(m, err)
	if !m.released { // m is decided, so the field is constant
		return err
	}
	h.owner.env.Go(func(ctx context.Context) { // the release also fences the transfer, and may have to wait for a quorum
		defer h.room.Update(unfreeze)
		m.tunnel.releaser.commit(ctx, h.room.ID, h.epoch)
	})
	return fmt.Errorf("the room was saved, but any backend may load it: %w", err)
}

// awaitPeers waits for the last messages from other nodes. A stored room needs none of them, because its clients resend.
func (h *HostedRoom) awaitPeers(ctx context.Context, m *move, held []<-chan struct{}) {
	if !m.forced || m.tunnel.store == 0 {
		for _, peerIsDone := range held {
			h.awaitOrCancel(ctx, m, peerIsDone, holdTimeout, errHoldTimeout)
		}
		return
	}
	ctx, cancel := context.WithTimeout(ctx, forcedHoldTimeout)
	defer cancel()
	for _, peerIsDone := range held {
		chans.Wait(ctx, peerIsDone)
	}
}

// save makes the backend give up the room. It returns when m is decided.
func (h *HostedRoom) save(ctx context.Context, m *move) error {
	h.room.Update(func() {
		if m.saving = h.move == m; m.saving {
			h.saveSentOn = m.tunnel
			h.downlink.SaveRoom()
			h.room.FlushLater(h.downlink.Conn)
		}
	})
	if m.forced {
		h.awaitOrSeize(ctx, m)
	}
	h.awaitOrCancel(ctx, m, nil, storeTimeout, errStoreTimeout)
	<-m.decided
	return m.err
}

// reassign assigns a room that has left its backend to handover.To.
func (h *HostedRoom) reassign(ctx context.Context, m *move, handover Handover, handOver func(context.Context, Handover) error) error {
	o, key := h.owner, h.room.Key
	handover.Handled, handover.Probe = m.handled.entries, false
	if len(handover.Handled) == 0 { // the backend may never have loaded the room
		handover.Handled = o.handovers.take(key, h.backend.id)
	}
	if err := handOver(ctx, handover); err != nil {
		return err
	}
	if err := o.env.Placer.Transfer(ctx, key.App, key.ID, h.epoch, m.tunnel.Gen, handover.To); err != nil {
		return err
	}
	m.tunnel.Conn.Downlink(key.ID, h.epoch).Released()
	m.tunnel.Conn.Flush()
	return nil
}

// startMove stops admitting sessions, and asks the room's peers to hold their messages. Each channel in held is closed when one
// peer's last message has been forwarded.
func (o *Owner) startMove(q MoveRequest, checkedStore wire.StoreID) (h *HostedRoom, m *move, held []<-chan struct{}, err error) {
	err = errRowChanged
	o.rooms.Update(q.Key, func(r *room.Room) {
		if h = o.HostedRoom(r, o.rooms.Row(q.Key).Backend, q.Epoch); h == nil {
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
			m, err = newMove(h.tunnel, q.Force || q.DiscardState), nil
			h.move, m.audiences = m, append(m.audiences, h.audiences...)
			for _, a := range m.audiences {
				held = append(held, a.Drain())
			}
		}
	})
	return h, m, held, err
}

// awaitOrCancel waits until done is closed or m is decided. After the timeout, it cancels m with timeoutErr.
func (h *HostedRoom) awaitOrCancel(ctx context.Context, m *move, done <-chan struct{}, timeout time.Duration, timeoutErr error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, timeoutErr)
	defer cancel()
	select {
	case <-done:
	case <-m.decided:
	case <-ctx.Done():
		h.abortMove(m, context.Cause(ctx))
	}
}

// abortMove cancels m, unless it is decided. The caller must not hold the room's lock.
func (h *HostedRoom) abortMove(m *move, err error) {
	h.room.Update(func() {
		if h.move != m || m.released {
			return
		}
		if m.refusal != nil {
			h.refuse(m.refusal)
		}
		h.cancelMove(err)
	})
}

// cancelMove lets the room continue on its backend. It does nothing without a move, or after the backend's release.
func (h *HostedRoom) cancelMove(err error) {
	m := h.move
	if m == nil || m.released {
		return
	}
	m.err = err
	close(m.decided)
	h.endMove()
}

// endMove resumes the clients that the move has held.
func (h *HostedRoom) endMove() {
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
	for _, m := range h.Sessions() {
		switch m.state {
		case sessionWaiting:
			m.Open(true)
		case sessionOpen:
			m.client.Resume()
		}
	}
}

// awaitsSaveAnswer reports whether the backend has yet to answer SaveRoom, even if that move has timed out.
func (h *HostedRoom) awaitsSaveAnswer() bool { return h.tunnel != nil && h.saveSentOn == h.tunnel }

// isSavingOn reports whether the current move has sent SaveRoom on t.
func (h *HostedRoom) isSavingOn(t *Tunnel) bool {
	return h.tunnel == t && h.move != nil && h.move.saving
}

// endSave handles the backend's response to SaveRoom. It calls decide inside Room.Update, and reports whether a move was waiting.
func (t *Tunnel) endSave(id wire.RoomID, epoch wire.Epoch, decide func(h *HostedRoom)) (waiting bool) {
	if h := t.backend.hostedRoom(id); h != nil && h.epoch == epoch {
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

// SaveFailed ends a move's wait, because the backend could not save the room. A backend may also report that without a move.
func (t *Tunnel) SaveFailed(id wire.RoomID, epoch wire.Epoch) {
	h, asked := t.backend.hostedRoom(id), false
	if h != nil {
		h.room.Update(func() { asked = h.saveSentOn == t }) // that move may have timed out
	}
	t.endSave(id, epoch, func(h *HostedRoom) {
		if h.move.forced {
			h.move.noteSaveFailure()
		} else {
			h.cancelMove(errSaveFailed)
		}
	})
	if !asked {
		t.passOnUnsaved(id, epoch)
	}
}

// RoomHandled records a client's last handled message for the room's next backend.
func (t *Tunnel) RoomHandled(id wire.RoomID, epoch wire.Epoch, handled tunnel.Handled) {
	if h := t.backend.hostedRoom(id); h != nil && h.epoch == epoch {
		h.room.Update(func() {
			if h.isSavingOn(t) {
				h.move.handled.add(handled)
			}
		})
	}
}

// releaseForMove handles the backend's release of a moving room.
func (h *HostedRoom) releaseForMove() {
	h.returnRequests(&h.move.tunnel.backendConn)
	h.freezeForTransfer()
}

// freezeForTransfer lets reassign commit the room's next assignment, and unfreeze the room.
func (h *HostedRoom) freezeForTransfer() {
	h.move.released = true
	close(h.move.decided)
	h.room.Freeze()
}
