package sdk

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxRejections is how many commits in a row the bucket may reject before the room asks for another backend.
	maxRejections = 4
	// sharedFaultTime is how long a room waits for its own turn after another room's rejected commit has got through.
	sharedFaultTime = 10 * time.Second
	// maxInvalidSaves is how many commits in a row may fail without a fault of the bucket before the room is reloaded.
	maxInvalidSaves = 5
	// maxCommitDelay is how long a commit that is due waits for further handlers to share it.
	maxCommitDelay = 100 * time.Millisecond
)

// commit is one attempt to store a checkpoint.
type commit struct {
	state         store.State
	change        uint64 // the last change that state includes
	writes        bool   // false if the store needs no change
	needsReminder bool   // nothing would load the room for a new alarm without a reminder

	waiters []waiter // those that the commit confirms
	done    chan struct{}
	err     error // set before done is closed
}

// waiter is an acknowledgement or a response that must not leave before a change is committed.
type waiter struct {
	change uint64
	finish func(saved bool) // may run on the commit's goroutine
}

// committer writes a stored room's checkpoints in the background, one at a time. The room's worker owns it. Without a store it is
// nil, and nothing waits.
type committer struct {
	st       *storedRoom
	schedule commitSchedule
	flight   *commit  // nil unless a commit has started and the worker has not seen its result
	waiters  []waiter // oldest first, including those of flight

	timer        *time.Timer
	timerAt      time.Time
	woken        chan struct{} // signaled when advance has work
	rejections   int
	rejectedAt   time.Time // the first rejection since the last commit, or zero
	invalidSaves int
	finished     bool // the room has had its last commit
	stop         finalCommit
}

func newCommitter(st *storedRoom, cfg *BackendConfig) *committer {
	return &committer{
		st: st, woken: make(chan struct{}, 1), stop: finalCommit{done: make(chan struct{})},
		schedule: commitSchedule{saveEvery: cfg.SaveEvery, pauseAfter: cmp.Or(cfg.PauseAfter, defaultPauseAfter)},
	}
}

// wake makes the worker call advance, even while it waits for the lease. Any goroutine may call it.
func (c *committer) wake() {
	chans.Wake(c.woken)
	c.st.room.post(event{kind: evSave})
}

// after calls finish when the room's changes so far are committed, or when they never will be.
func (c *committer) after(finish func(saved bool)) {
	if c == nil || !c.st.uncommitted() {
		finish(true)
		return
	}
	c.waiters = append(c.waiters, waiter{c.st.changes, finish})
}

// hurry lets the next commit start as soon as none is in flight.
func (c *committer) hurry() {
	if c != nil {
		c.schedule.urgent = true
	}
}

// expectAck, ticked, received and left pass events to the schedule.
func (c *committer) expectAck(client clientKey) {
	if c != nil {
		c.schedule.expectAck(client)
	}
}

func (c *committer) ticked(late time.Duration) {
	if c != nil {
		c.schedule.ticked(late)
	}
}

func (c *committer) received(client clientKey, size int) {
	if c != nil {
		c.schedule.received(client, size)
	}
}

func (c *committer) left(client clientKey) {
	if c != nil {
		c.schedule.left(client)
	}
}

// advance takes the result of a finished commit, and starts or schedules the next. It blocks only in an abandoned room.
func (c *committer) advance() {
	if c == nil {
		return
	}
	if c.flight != nil && chans.IsClosed(c.flight.done) {
		c.handleFailure(c.awaitFlight())
	}
	switch st := c.st; {
	case st.abandoned:
		c.commitLastCheckpoint()
	case c.flight == nil && st.uncommitted() && st.room.inPhase(phaseActive):
		c.startIfDue()
	}
	if c.flight != nil && !c.schedule.stalledAt.IsZero() { // an idle room pauses too, so that its clients learn why
		c.wakeAt(c.schedule.pauseAt())
	}
	if c.st.uncommitted() && !c.finished {
		return
	}
	c.schedule.clear()
	c.stop.confirm()
}

// advancePaused is advance for a room without a lease, which calls Handlers.Save only for what waits. The result is signaled when the
// worker should call again.
func (c *committer) advancePaused() <-chan struct{} {
	if c == nil {
		return nil
	}
	if len(c.waiters) > 0 || c.stop.asked.Load() {
		c.advance()
	}
	return c.woken
}

func (c *committer) startIfDue() {
	if c.stop.asked.Load() {
		c.hurry()
	}
	now := lease.Now()
	if due := c.schedule.due(now); due.After(now) {
		c.wakeAt(due)
	} else if err := c.start(); err != nil {
		c.handleFailure(err)
		c.wake() // to schedule the retry
	}
}

// wakeAt replaces the time of the last call.
func (c *committer) wakeAt(at time.Time) {
	switch {
	case c.timer == nil:
		c.timer = time.AfterFunc(at.Sub(lease.Now()), c.wake)
	case !at.Equal(c.timerAt):
		c.timer.Reset(at.Sub(lease.Now()))
	}
	c.timerAt = at
}

// start begins to commit the room as it is now.
func (c *committer) start() error {
	c.schedule.started(lease.Now())
	if err := c.st.takeCheckpoint(); err != nil {
		c.schedule.failed(lease.Now())
		return err
	}
	c.launch()
	return nil
}

// launch begins to commit the newest checkpoint.
func (c *committer) launch() {
	next := c.st.nextCommit(!c.schedule.retryAt.IsZero())
	if !next.writes {
		c.succeed(next)
		return
	}
	next.waiters, next.done = c.waiters[:c.countWaiters(next.change)], make(chan struct{})
	c.flight = next
	c.st.room.b.wg.Go(func() {
		next.err = c.write(next)
		if next.err == nil {
			finishAll(next.waiters, true) // the worker may be in a long handler
		}
		close(next.done)
		c.wake()
	})
}

// write runs on the commit's goroutine.
func (c *committer) write(next *commit) error {
	if next.needsReminder {
		if err := c.st.room.alarm.reminder.await(); err != nil {
			return fmt.Errorf("wait for the alarm's reminder: %w", err)
		}
	}
	return c.st.writer.commit(next.state)
}

// awaitFlight blocks until no commit is in flight, and returns the error of the one that was.
func (c *committer) awaitFlight() error {
	last := c.flight
	if last == nil {
		return nil
	}
	if !chans.IsClosed(last.done) {
		defer c.st.room.beginStall(&stallSave)()
	}
	<-last.done
	c.flight = nil
	if last.err != nil {
		c.schedule.failed(lease.Now())
		if errors.Is(last.err, store.ErrFenced) {
			c.st.abandon()
		}
		return last.err
	}
	c.takeWaiters(len(last.waiters))
	c.succeed(last)
	return nil
}

func (c *committer) succeed(last *commit) {
	c.schedule.succeeded()
	if !c.rejectedAt.IsZero() {
		c.st.room.b.store.retryWorkedAt.Store(new(time.Now()))
	}
	c.rejections, c.rejectedAt, c.invalidSaves = 0, time.Time{}, 0
	c.st.recordCommit(last)
	finishAll(c.takeWaiters(c.countWaiters(last.change)), true)
}

// countWaiters returns how many of the oldest waiters a commit of the given change confirms.
func (c *committer) countWaiters(change uint64) (n int) {
	for n < len(c.waiters) && c.waiters[n].change <= change {
		n++
	}
	return n
}

func (c *committer) takeWaiters(n int) []waiter {
	taken := c.waiters[:n]
	c.waiters = append([]waiter(nil), c.waiters[n:]...) // the old array would keep the responses in memory
	return taken
}

func finishAll(waiters []waiter, saved bool) {
	for _, w := range waiters {
		w.finish(saved)
	}
}

// handleFailure logs the error of a commit that no caller waits for, and releases a room that can never commit again.
func (c *committer) handleFailure(err error) {
	st, r := c.st, c.st.room
	if err == nil || r.inPhase(phaseGone) { // saveLast tries again
		return
	}
	_, rejected := errors.AsType[bucketError](err)
	if !rejected {
		c.invalidSaves++
	} else if c.rejectedAt.IsZero() {
		c.rejectedAt = time.Now()
	}
	if c.invalidSaves >= maxInvalidSaves { // the room is about to pause, and no handler could then repair its content
		r.trace.reportFailure(wire.HandlerSave)
		st.abandon()
		r.unsavable.gaveUp()
	}
	switch {
	case st.abandoned:
		st.log.Warn("cannot save a room, releasing it", "room", r.id, "err", err)
		r.releaseOrEvict()
		return
	case rejected && r.b.store.Health() == Healthy:
		c.rejections++
	default:
		c.rejections = 0
	}
	warn := st.log.Warn
	if rejected { // a store that fails does so for all rooms
		warn = r.b.warnings.Warn
	}
	warn("cannot save a room, retrying", "room", r.id, "err", err)
	if c.rejections >= maxRejections && !c.sharesFault() { // the checks miss this failure, so only this room gives way
		r.reportUnsaved()
	}
}

// sharesFault reports whether other rooms get through after rejections. Then this one will too, and a move would only rewind it.
func (c *committer) sharesFault() bool {
	worked := c.st.room.b.store.retryWorkedAt.Load()
	return worked != nil && worked.After(c.rejectedAt) && time.Since(*worked) < sharedFaultTime
}

// commitLastCheckpoint tries once to commit the last checkpoint of an abandoned room. Whatever still waits then fails.
func (c *committer) commitLastCheckpoint() {
	st := c.st
	_ = c.awaitFlight() // the checkpoint includes that commit's changes
	if !c.finished && st.writer.fenced == nil && (st.amended || st.latest.change > st.saved) {
		c.launch()
		if err := c.awaitFlight(); err != nil {
			st.log.Warn("cannot save a room as it was before its handler failed", "room", st.room.id, "err", err)
		}
	}
	c.finished = true
	finishAll(c.takeWaiters(len(c.waiters)), false)
}

// save blocks the room for one attempt to commit its changes or its deletion.
func (c *committer) save() error {
	if c == nil {
		return nil
	}
	c.handleFailure(c.awaitFlight())
	switch st := c.st; {
	case st.abandoned:
		c.commitLastCheckpoint()
		return errAbandoned
	case !st.uncommitted():
		return nil
	case st.room.deleting.Load():
		defer st.room.beginStall(&stallSave)()
		return c.delete()
	}
	if err := c.start(); err != nil {
		return err
	}
	return c.awaitFlight()
}

// saveWithRetries blocks the room until its changes are committed, or until the room must end.
func (c *committer) saveWithRetries() {
	for failed := false; c != nil && !c.st.room.inPhase(phaseGone); failed = true {
		err := c.save()
		if err == nil || errors.Is(err, errAbandoned) {
			return
		}
		if !failed {
			defer c.st.room.beginStall(&stallSave)()
		}
		c.handleFailure(err)
		if !c.st.abandoned && !c.st.room.inPhase(phaseGone) {
			time.Sleep(saveInterval)
		}
	}
}

// saveLast tries once to commit the changes of an evicted room. The commit fails if the next backend has opened the room.
func (c *committer) saveLast() {
	if err := c.save(); err != nil && !errors.Is(err, errAbandoned) {
		c.st.log.Warn("cannot save the last changes of a room", "room", c.st.room.id, "err", err)
	}
}

// close is called when the room is gone.
func (c *committer) close() {
	if c != nil {
		_ = c.awaitFlight() // of a room that was never accepted
		c.finished = true
		stopTimer(c.timer)
		finishAll(c.takeWaiters(len(c.waiters)), false)
	}
}
