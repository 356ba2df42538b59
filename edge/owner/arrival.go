package owner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file watches the target of a move: it must respond before the room pauses, and it must load the room afterwards.

const (
	// targetProbeTimeout is how long a move waits for the target's reply to a heartbeat.
	targetProbeTimeout = 2 * time.Second
	// arrivalTimeout is how long a move waits for the target to load the room.
	arrivalTimeout = 10 * time.Second
	// arrivalTTL exceeds the duration of a move.
	arrivalTTL = time.Minute
)

var (
	// ErrTargetSilent means that the target of a move has not replied to a heartbeat.
	ErrTargetSilent = errors.New("the target backend does not respond, so the room stays; see that backend's log, or choose another")
	// ErrArrivalTimeout means that the target of a move is still loading the room.
	ErrArrivalTimeout = fmt.Errorf("the target has not loaded it within %v", arrivalTimeout)

	errArrived      = errors.New("the target has loaded the room")
	errArrivalLost  = errors.New("the target lost its tunnel before it had loaded the room")
	errArrivalMoved = errors.New("its assignment changed before the target had loaded it")
)

type arrivalKey struct {
	room.Key
	to wire.BackendID
}

// arrival holds the target's first response to a room that has moved there, as the cause of its context.
type arrival struct {
	outcome  context.Context
	decide   context.CancelCauseFunc
	unproven bool // see Handover.Unproven
}

// ProbeTarget returns ErrTargetSilent if a backend of this node has no tunnel, or fails to reply to a heartbeat.
func (o *Owner) ProbeTarget(ctx context.Context, id wire.BackendID) error {
	ctx, cancel := context.WithTimeout(ctx, targetProbeTimeout)
	defer cancel()
	if t := o.Tunnel(id); t == nil || t.backend.Heartbeats && t.Conn.Probe(ctx) != nil {
		return ErrTargetSilent
	}
	return nil
}

// expectArrival must precede the transfer, because the target may load the room before AwaitArrival is called.
func (o *Owner) expectArrival(key arrivalKey, unproven bool) {
	a := arrival{unproven: unproven}
	a.outcome, a.decide = context.WithCancelCause(context.Background())
	o.handovers.arrivals.Take(key)
	o.handovers.arrivals.Add(key, a, arrivalTTL)
}

// decideArrival records that the backend has loaded or rejected a room. It does nothing unless the room has just moved here.
func (t *Tunnel) decideArrival(id wire.RoomID, epoch wire.Epoch, outcome error) {
	if a, ok := t.owner.handovers.arrivals.Get(arrivalKey{t.key(id), t.Backend}); ok && t.row(id).Assigns(t.Backend, epoch) {
		a.decide(outcome)
	}
}

// isUnproven reports whether a room has moved here although no backend has ever loaded it.
func (t *Tunnel) isUnproven(id wire.RoomID) bool {
	a, ok := t.owner.handovers.arrivals.Get(arrivalKey{t.key(id), t.Backend})
	return ok && a.unproven && a.outcome.Err() == nil
}

// noteLoaded records that the backend has loaded a room.
func (t *Tunnel) noteLoaded(id wire.RoomID, epoch wire.Epoch) {
	t.decideArrival(id, epoch, errArrived)
	if h := t.backend.hostedRoom(id); h != nil && h.epoch == epoch {
		h.room.Lock()
		defer h.room.Unlock()
		if h.move != nil {
			h.move.loaded = true
		}
	}
}

func loadFailure(code wire.Code, reason []byte) error {
	return fmt.Errorf("the target could not load it (code %d, %q)", code, cmp.Or(string(reason), code.Reason()))
}

// AwaitArrival waits until the backend q.To of this node has loaded the room that the move q has assigned to it. This node's
// table must have reached q.Epoch. It returns at once for a backend without wire.FeatureMoves, which loads a room only for a session.
func (o *Owner) AwaitArrival(ctx context.Context, q MoveRequest) error {
	a, expected := o.handovers.arrivals.Get(arrivalKey{q.Key, q.To})
	t := o.Tunnel(q.To)
	if t == nil || !expected {
		return errArrivalLost
	} else if !tunnel.SupportsMoves(t.Conn) {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, arrivalTimeout, ErrArrivalTimeout)
	defer cancel()
	var failure error
	for asked := false; failure == nil && a.outcome.Err() == nil; {
		changed := o.env.Table.Changed()
		switch row := o.rooms.Row(q.Key); {
		case row.Epoch == q.Epoch: // this node's table lags
		case !row.Assigns(q.To, row.Epoch):
			failure = errArrivalMoved
			continue
		case !asked:
			asked = true
			t.requestLoad(q.Key, row.Epoch)
		}
		select {
		case <-changed:
		case <-a.outcome.Done():
		case <-t.ended:
			failure = errArrivalLost
		case <-ctx.Done():
			failure = context.Cause(ctx)
		}
	}
	if err := cmp.Or(context.Cause(a.outcome), failure); !errors.Is(err, errArrived) {
		return err
	}
	return nil
}

// requestLoad makes the backend load a room that may have no sessions. Any Handled frame does that, even one without a client.
func (t *Tunnel) requestLoad(key room.Key, epoch wire.Epoch) {
	t.owner.rooms.Update(key, func(r *room.Room) { // the room's lock puts the list before the first Open
		if h := hostedRoomOf(r); h != nil && h.epoch == epoch && h.handedOver || r.Frozen() || !t.row(key.ID).Assigns(t.Backend, epoch) {
			return
		}
		if !t.tracer.admit(key.ID, epoch, nil).allowsFrame() { // a suspected or quarantined room moves without being loaded
			t.decideArrival(key.ID, epoch, errArrived)
			return
		}
		list := t.owner.handovers.take(key, t.Backend)
		if len(list) == 0 {
			list = []tunnel.Handled{{}}
		}
		for _, handled := range list {
			t.Conn.Downlink(key.ID, epoch).Handled(handled)
		}
		r.FlushLater(t.Conn)
	})
}
