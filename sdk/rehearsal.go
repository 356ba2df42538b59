package sdk

import (
	"errors"
	"fmt"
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
	// dryRunLimit fails a dry run that takes longer, so that a copy that hangs blocks neither the rollout nor the real room.
	dryRunLimit = 2 * time.Minute
)

var errCopyOnlyReads = errors.New("a copy of a room in a rollout may only GET or HEAD; skip other requests if Room.Epoch is 0")

// A rehearsal runs Load, some ticks, Save and Gone on a copy of a stored room. The copy has the epoch 0 and a Backend of its own, and
// is like a room whose tunnel is down. It commits nothing, and its alarm, posts and messages stay in memory. It may read other rooms.
// sdk/js/backend/room/rehearsal.js is its twin.
type rehearsal struct {
	// These never change.
	room       *Room
	stored     store.Room
	isDryRun   bool // set before the first step
	skipsTicks bool // likewise

	loaded bool // Load has succeeded; owned by the room's worker

	mu        sync.Mutex
	loops     []stepping.Loop // guarded by mu
	running   wire.Handler    // of the current step; guarded by mu, like the fields below
	outcome   wire.CheckOutcome
	result    wire.DryRun
	count     int  // of the failures, including repeated ones
	abandoned bool // the dry run has timed out, so the copy starts no further handler
}

func newRehearsal(att *attachment, stored store.Room) *rehearsal {
	x := &rehearsal{stored: stored, outcome: wire.CheckedStored}
	x.result.Room.Name = stored.Name
	b := &Backend{cfg: att.b.cfg, kinds: att.b.kinds, store: att.b.store, warnings: att.b.warnings, stepper: x.addLoop, isCopy: true}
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

// run takes the room's copy through Load, a second's worth of ticks of each game loop (1 to 60), Save and Gone, and stops its workers.
func (x *rehearsal) run() (wire.CheckOutcome, wire.DryRun) {
	x.await(wire.HandlerLoad, x.load)
	if x.isDryRun {
		x.await(wire.HandlerDryRun, x.callDryRun)
	}
	for _, loop := range x.copyLoops() {
		if !x.skipsTicks {
			x.tick(loop)
		}
	}

	x.await(wire.HandlerSave, x.save)
	x.room.evict()
	x.await(wire.HandlerRelease, x.end)
	close(x.room.b.workers.stopped)
	return x.verdict()
}

// dryRun is like run, but also calls Handlers.DryRun, and continues after any failure but that of Load. After dryRunLimit, it abandons
// the copy without calling Gone, because the real room may have been loaded by the time that the copy continues.
func (x *rehearsal) dryRun() (wire.CheckOutcome, wire.DryRun) {
	x.isDryRun = true
	done := make(chan struct{})
	go func() { // not one of the backend's workers, whose stop would wait for a copy that hangs
		defer close(done)
		x.run()
	}()

	select {
	case <-done:
	case <-time.After(dryRunLimit):
		x.mu.Lock()
		running := x.running
		x.mu.Unlock()
		x.fail(running, fmt.Errorf("the dry run did not finish within %v", dryRunLimit))

		x.mu.Lock()
		x.abandoned = true
		x.mu.Unlock()
		x.room.evict()
	}
	return x.verdict()
}

func (x *rehearsal) verdict() (wire.CheckOutcome, wire.DryRun) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.outcome, x.result
}

// begin notes which handler is about to run. It returns the number of failures so far, and whether the handler may run.
func (x *rehearsal) begin(handler wire.Handler) (failures int, mayRun bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.running = handler
	return x.count, !x.abandoned
}

// tick steps a game loop until its first failure.
func (x *rehearsal) tick(loop stepping.Loop) {
	before, _ := x.begin(wire.HandlerEvery)
	for range min(max(rehearsedTime/loop.Interval, 1), maxRehearsedTicks) {
		if failures, mayRun := x.begin(wire.HandlerEvery); !mayRun || failures > before {
			return
		}
		loop.Step()
	}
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
func (x *rehearsal) await(handler wire.Handler, step func()) {
	done := make(chan struct{})
	x.room.worker.post(event{kind: evTask, do: func() {
		defer close(done)
		if _, mayRun := x.begin(handler); mayRun {
			step()
		}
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
	if r.life.phase != phaseGone {
		r.life.phase = phaseActive
	}
}

func (x *rehearsal) callDryRun() {
	r := x.room
	if !r.inPhase(phaseActive) || r.handlers().DryRun == nil {
		return
	}
	err := r.failures.call(wire.HandlerDryRun, nil, func() error { return r.handlers().DryRun(r) })
	if _, isRefusal := errors.AsType[*CloseError](err); err != nil && !isRefusal && !errors.Is(err, errContinued) {
		x.fail(wire.HandlerDryRun, err)
	}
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

// noteFailure replaces Handlers.Error in the room's copy. It records each failure of a handler, and lets only a dry run continue.
func (x *rehearsal) noteFailure(_ *Room, f Failure) Recovery {
	handler := handlerNumber(f.Handler)
	x.fail(handler, errPanic)
	if x.isDryRun && handler != wire.HandlerLoad && handler != wire.HandlerSave {
		return Continue
	}
	return Reload
}

func (x *rehearsal) fail(handler wire.Handler, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.abandoned {
		return
	}
	if !errors.Is(err, errPanic) { // a panic is logged with its stack
		x.room.logger().Error("the handler "+handler.String()+" has failed in a copy of the stored room "+x.room.label(), "err", err)
	}

	x.count++
	_, hasCode := errors.AsType[*CloseError](err)
	isRefusal := hasCode && handler == wire.HandlerLoad
	if failure := (wire.FailedFunction{Handler: handler}); !isRefusal && !slices.Contains(x.result.Failures, failure) {
		x.result.Failures = append(x.result.Failures, failure)
	}
	if x.result.Room.Failed != 0 {
		return
	}

	x.result.Room.Failed = handler
	switch {
	case x.room.b.isHindered.Load():
		x.outcome = wire.CheckedHindered
	case isRefusal:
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
