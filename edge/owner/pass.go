package owner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file passes a room on when its backend cannot load or commit it. The fault may be the backend's or the room's, and only
// another backend can tell. Each backend gets one try, so a room that fails everywhere comes to rest.

const (
	// maxTriedBackends limits the backends that one room tries within triedTTL.
	maxTriedBackends = 4
	triedTTL         = time.Minute
	maxTriedRooms    = 100_000
	// versionWait lets a client's required version reach the row, before the room goes to a backend of another version.
	versionWait = 500 * time.Millisecond
	// passTimeout exceeds the sum of the timeouts for all tries.
	passTimeout = 30 * time.Second
)

var (
	errNoHealthyTarget = errors.New("no other healthy backend can take the room")
	errStoreSilent     = errors.New("the target backend gets no answer from its store")
	errTooManyPassed   = errors.New("too many rooms have failed on their backends; see the backends' logs")
)

// Targets finds the next backend of a room that is passed on.
type Targets interface {
	// HealthyTarget returns another backend that may take the room, or 0. It must not block.
	HealthyTarget(key room.Key, except []wire.BackendID) wire.BackendID
	// HandOver calls Owner.AcceptHandover on the owner node of the target.
	HandOver(context.Context, Handover) error
}

// refusal is a backend's answer that it has not loaded a room.
type refusal struct {
	code     wire.Code
	reason   string
	unproven bool // see Handover.Unproven
}

// deferRefusal reports whether the room leaves for another backend, so that its clients need not learn of the refusal.
func (h *HostedRoom) deferRefusal(why *refusal) bool {
	if why.code != wire.CodeInternal { // the backend's code has chosen any other
		return false
	}
	if h.move == nil {
		h.passOn(why.unproven, false)
	}
	if h.move == nil || !h.move.forced {
		return false
	}
	h.move.refusal = why
	h.move.noteSaveFailure()
	return true
}

// refuse closes the sessions of a room that its backend has not loaded.
func (h *HostedRoom) refuse(why *refusal) {
	t := h.tunnel
	h.KickAll(why.code, why.reason)
	h.leaveTunnel() // later sessions get a new downlink
	if why.unproven && t != nil {
		h.owner.freezeWhile(h.room, nil, func(ctx context.Context) { t.releaser.commit(ctx, h.room.ID, h.epoch) })
	}
}

// passOnUnsaved handles a backend's report that its store keeps rejecting the commits of one room.
func (t *Tunnel) passOnUnsaved(id wire.RoomID, epoch wire.Epoch) {
	t.updateUnmovedRoom(id, epoch, func(h *HostedRoom) { h.passOn(false, true) })
}

// updateUnmovedRoom calls change inside Room.Update, if the room runs on t in the given epoch and has no move.
func (t *Tunnel) updateUnmovedRoom(id wire.RoomID, epoch wire.Epoch, change func(*HostedRoom)) {
	t.owner.rooms.Update(t.key(id), func(r *room.Room) {
		h := t.owner.HostedRoom(r, t.Backend, epoch)
		if h == nil {
			return
		}
		if h.TunnelChanged() {
			h.SwitchTunnel()
		}
		if h.tunnel == t && h.move == nil {
			change(h)
		}
	})
}

// passOn takes a room from a backend that cannot load or commit it. A loaded room loses what it has not committed, so it leaves
// only for a backend whose store has just answered.
func (h *HostedRoom) passOn(unproven, isLoaded bool) {
	h.startPass("a backend cannot load or save a room", unproven, func(ctx context.Context, m *move, handover Handover) error {
		handover.ProbesStore = isLoaded
		_, err := h.pass(ctx, m, handover, h.seize)
		return err
	})
}

// startPass starts a move, if a backend is left to try. The hosted room must have a tunnel and no move. fault is for the log.
func (h *HostedRoom) startPass(fault string, unproven bool, steps func(context.Context, *move, Handover) error) {
	o, key := h.owner, h.room.Key
	canCommit := o.env.Table.Level() >= placement.TransferLevel && o.env.Lease.Held()
	if o.Targets == nil || !canCommit || o.rooms.Row(key).Pending || o.RoomsEnd(key.App) {
		return
	}
	if o.nextTarget(key, h.backend.id) == 0 {
		return
	}
	m := newMove(h.tunnel, true)
	m.saving = true
	h.move = m
	handover := Handover{Key: key, Store: h.tunnel.store, Unproven: unproven || h.tentative.Load()}
	h.room.AfterUnlock(func() {
		o.env.Go(func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, passTimeout)
			defer cancel()
			err := h.runMove(m, func() error { return steps(ctx, m, handover) })
			o.countMove("failed", err)
			h.logPass(fault, err)
		})
	})
}

// nextTarget records that the room has tried a backend, and returns the next one, or 0.
func (o *Owner) nextTarget(key room.Key, failed wire.BackendID) wire.BackendID {
	tried, ok := o.handovers.addTried(key, failed)
	if !ok || len(tried) >= maxTriedBackends {
		return 0
	}
	return o.Targets.HealthyTarget(key, tried)
}

// pass returns the room's next backend. take must make the backend give up the room, and decide m.
func (h *HostedRoom) pass(ctx context.Context, m *move, handover Handover, take func(context.Context, *move)) (wire.BackendID, error) {
	o, key := h.owner, h.room.Key
	to, err := h.findTarget(ctx, handover)
	if err != nil {
		return 0, err
	}
	if o.rooms.Row(key).Tentative { // only a firm row can be transferred
		if err := o.env.Placer.Confirm(ctx, key.App, key.ID, h.epoch); err != nil {
			return 0, err
		}
	}
	take(ctx, m)
	h.abortMove(m, errPanicked) // take has decided m, unless ctx has ended or its last step has panicked
	if m.err != nil {
		return 0, m.err
	}
	handover.To = to
	handover.Tried, _ = o.handovers.tried.Get(key)
	return to, h.reassign(ctx, m, handover, o.Targets.HandOver)
}

// findTarget returns a backend that responds, and has the room's store.
func (h *HostedRoom) findTarget(ctx context.Context, probe Handover) (wire.BackendID, error) {
	o, key := h.owner, h.room.Key
	probe.Probe, probe.To = true, o.nextTarget(key, h.backend.id)
	for waited := false; probe.To != 0; {
		if target, _ := o.env.LiveBackend(probe.To); !waited && target.Version != o.rooms.Row(key).Version {
			waited = true
			chans.Sleep(ctx, versionWait)
			probe.To = o.nextTarget(key, h.backend.id)
			continue
		}
		if o.Targets.HandOver(ctx, probe) == nil {
			return probe.To, nil
		}
		probe.To = o.nextTarget(key, probe.To)
	}
	return 0, errNoHealthyTarget
}

// ProbeStore fails unless a backend of this node can reach its store now. One without rooms has not looked for a long time.
func (o *Owner) ProbeStore(ctx context.Context, id wire.BackendID) error {
	t := o.Tunnel(id)
	if t == nil {
		return errTargetDetached
	}
	if t.Conn.ProbeStore(ctx) != nil {
		return errStoreSilent
	}
	return nil
}

func (h *HostedRoom) logPass(fault string, err error) {
	if !h.owner.env.MayLog("pass", h.room.App.String()) {
		return
	}
	log := h.backend.logger().With("room", h.room.ID.String())
	if err != nil {
		log.Warn(fault+", and the room failed to move; see the backend's log", "err", err)
	} else {
		log.Warn(fault + ", so the room has moved; see the backend's log")
	}
}

// addTried adds backends to those that a room has tried, and returns all. ok is false if the node cannot remember them. Only
// a new backend renews the entry, so a room that keeps failing tries again after triedTTL.
func (s *handovers) addTried(key room.Key, backends ...wire.BackendID) (all []wire.BackendID, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, _ := s.tried.Get(key)
	all = slices.Compact(slices.Sorted(slices.Values(slices.Concat(known, backends))))
	if len(all) == len(known) {
		return all, true
	}
	s.tried.Take(key)
	return all, s.tried.Add(key, all, triedTTL)
}
