package sdk

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/sdk/internal/stepping"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// Each game loop of a rehearsal runs the ticks of rehearsedTime without a pause, but at least one and at most maxRehearsedTicks.
	rehearsedTime     = time.Second
	maxRehearsedTicks = 60
	// rehearsalLease is the length of the lease that a room's copy gives itself. It outlasts any rehearsal, and the copy has no effect.
	rehearsalLease = 24 * time.Hour
)

var errCopyOnlyReads = errors.New("a copy of a room in a rollout may only GET or HEAD; skip other requests if Room.Epoch is 0")

// A rehearsal runs Load, some ticks, Save and Gone on a copy of a stored room. The copy has the epoch 0 and a Backend of its own, and
// is like a room whose tunnel is down. It commits nothing, and its alarm, posts and messages stay in memory. It may read other rooms.
// sdk/js/backend/room/rehearsal.js is its twin.
type rehearsal struct {
	// These never change.
	room   *Room
	stored store.Room

	loaded bool // Load has succeeded; owned by the room's worker

	mu      sync.Mutex
	loops   []stepping.Loop   // guarded by mu
	failed  wire.Handler      // the first handler that has failed, or 0; guarded by mu
	outcome wire.CheckOutcome // guarded by mu
}

func newRehearsal(att *attachment, stored store.Room) *rehearsal {
	x := &rehearsal{stored: stored, outcome: wire.CheckedStored}
	b := &Backend{cfg: att.b.cfg, kinds: att.b.kinds, store: att.b.store, warnings: att.b.warnings, stepper: x.addLoop}
	b.cfg.Log = b.cfg.Log.With("rehearsal", true)
	b.cfg.ReleaseAfter = 0
	b.workers.stopped = make(chan struct{})
	b.stalls = stalls{workers: &b.workers, attached: &b.attached, logger: b.cfg.Log}
	b.lease.Extend(lease.Now(), rehearsalLease)

	r := newRoom(&attachment{b: b, tun: att.tun}, stored.ID, 0)
	r.up.End()
	r.att = nil
	r.trace.failed.Store(true) // the node must hear of no failure
	r.commits = commit.NoStore{}
	r.endConfirmations()
	r.worker.room = x
	r.stored.Rehearse(stored.Content)
	r.deletion.wasStored = true
	r.name.settle(nameOf(r.id, stored.Name))
	r.alarm.current = stored.Alarm
	x.room = r
	return x
}

// run takes the room's copy through Load, a second's worth of ticks of each game loop (1 to 60), Save and Gone, and stops its workers. It
// returns the outcome of the check, and the first handler that has failed, which is 0 if none has.
func (x *rehearsal) run() (wire.CheckOutcome, wire.Handler) {
	x.await(x.load)

	for _, loop := range x.copyLoops() {
		for range min(max(rehearsedTime/loop.Interval, 1), maxRehearsedTicks) {
			loop.Step()
		}
	}

	x.await(x.save)
	x.room.evict()
	x.await(x.end)
	close(x.room.b.workers.stopped)

	x.mu.Lock()
	defer x.mu.Unlock()
	return x.outcome, x.failed
}

// dispatch implements dispatcher. It runs the copy's tasks and calls of Room.Do, and drops the events for alarms, posts and commits.
func (x *rehearsal) dispatch(e *event, payload []byte) {
	if e.kind == evTask || e.kind == evDo {
		x.room.handleEvent(e, payload)
	}
}

// isNew implements dispatcher. It returns false, because a rehearsal copies a stored room.
func (x *rehearsal) isNew() bool { return false }

// await runs a step of the rehearsal on the room's worker, and waits for it to end.
func (x *rehearsal) await(step func()) {
	done := make(chan struct{})
	x.room.worker.post(event{kind: evTask, do: func() {
		defer close(done)
		step()
	}})
	<-done
}

func (x *rehearsal) load() {
	r := x.room
	if _, err := r.selectKind(true, x.stored.Kind, nil); err != nil {
		x.fail(wire.HandlerLoad, err)
		return
	}

	// Replace Handlers.Error in a copy of the kind, so that each failure fails the rehearsal, and real rooms keep their handler.
	watched := *r.kind.Load()
	watched.Error = x.noteFailure
	r.kind.Store(&watched)

	err := r.failures.call(wire.HandlerLoad, nil, func() error {
		switch {
		case watched.Load != nil:
			return watched.Load(r)
		case watched.NewRoom != nil:
			return watched.NewRoom(r, "", nil)
		}
		return nil
	})
	if errors.Is(err, ErrDetached) { // Load has called Delete, which works only in the room itself
		return
	}
	if err != nil {
		x.fail(wire.HandlerLoad, err)
		return
	}

	x.loaded = true
	r.mu.Lock()
	defer r.mu.Unlock()
	r.life.phase = phaseActive
}

func (x *rehearsal) save() {
	r := x.room
	if !r.inPhase(phaseActive) {
		return
	}
	err := r.failures.call(wire.HandlerSave, nil, func() error {
		content, err := r.handlers().Save(r)
		if err != nil {
			return err
		}
		return r.unsavable.checkContent(content)
	})
	if err != nil {
		x.fail(wire.HandlerSave, err)
	}
}

func (x *rehearsal) end() {
	if x.loaded {
		x.room.callGone()
	}
}

// noteFailure replaces Handlers.Error in the room's copy. It fails the rehearsal for each failure of a handler, and returns Reload.
func (x *rehearsal) noteFailure(_ *Room, f Failure) Recovery {
	x.fail(handlerNumber(f.Handler), errPanic)
	return Reload
}

func (x *rehearsal) fail(handler wire.Handler, err error) {
	if !errors.Is(err, errPanic) { // a panic is logged with its stack
		x.room.logger().Error("the handler "+handler.String()+" has failed in a copy of the stored room "+x.room.label(), "err", err)
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	if x.failed != 0 {
		return
	}

	x.failed = handler
	_, hasCode := errors.AsType[*CloseError](err)
	switch {
	case x.room.b.isHindered.Load():
		x.outcome = wire.CheckedHindered
	case hasCode && handler == wire.HandlerLoad:
		x.outcome = wire.CheckedRefused
	}
}

// addLoop is a stepping.Driver. It collects the copy's calls of Room.Every, whose ticks the rehearsal then runs itself.
func (x *rehearsal) addLoop(_ any, loop stepping.Loop) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.loops = append(x.loops, loop)
}

func (x *rehearsal) copyLoops() []stepping.Loop {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Clone(x.loops)
}
