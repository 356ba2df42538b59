package commit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/internal/protocol/roomnames"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file lists its functions in the order in which a commit passes through them. After registers a waiter, and Advance decides that a
// commit is due. Start takes a checkpoint, and launch passes it to a goroutine, on which write awaits the reminder and calls the store. The
// goroutine finishes the waiters and wakes the worker, where AwaitFlight passes a success to succeed, or returns the error.
// The calls that block the room until a commit has ended come last. sdk/js/backend/commit/commits.js is this file's twin.

const (
	// maxRejections is how many commits in a row a healthy bucket may reject before the room asks for another backend, unless other rooms
	// share the fault.
	maxRejections = 4
	// sharedFaultTime is how long a rejected room keeps retrying on this backend after the retry of another rejected room has succeeded.
	sharedFaultTime = 10 * time.Second
	// maxInvalidSaves is how many commits in a row may fail without a fault of the bucket before the room is reloaded.
	maxInvalidSaves = 5
	// maxReleaseDelay limits the backoff of a room that fails before it commits. It is below the node's timeout for a move.
	maxReleaseDelay = 8 * time.Second
	// maxEpochGap is how far the stored epoch may be ahead of the room's for the backend to catch up by releasing the room. A cluster
	// that replaces another within a minute shares its generation, and is behind by the few log entries of that minute.
	maxEpochGap = 1 << 16
	// discardTries limits the tries to delete a room whose creation has failed.
	discardTries = 3
)

var (
	// ErrAbandoned means that the room can never commit again, because its content may be inconsistent or another backend has fenced it.
	ErrAbandoned = errors.New("the room's content may be inconsistent")
	// ErrEpochBehind means that the store has the room in a somewhat higher epoch than this backend's, and would accept it after another
	// placement.
	ErrEpochBehind = errors.New("the room needs a higher epoch")
	// ErrNotStored means that a wake, which is a node's request to load a room for its reminder, has found no state in the store.
	ErrNotStored = errors.New("the store does not have the room")
)

// Config configures the Committer of one room. It has the room's ID, epoch and interfaces, the times for commits and pauses, and what all
// rooms share: the store's monitor, the goroutines' WaitGroup and the logs.
type Config struct {
	ID      wire.RoomID
	Epoch   wire.Epoch
	Room    Room
	Content Content

	SaveEvery, PauseAfter time.Duration // as in sdk.BackendConfig

	Monitor    *StoreMonitor
	Goroutines *sync.WaitGroup
	Log        *slog.Logger
	Warnings   *loglimit.Logger // for failures that affect all rooms at once
}

// Committer writes a stored room's checkpoints in the background, one at a time. It implements [Commits]. The room's worker owns the
// fields, unless their comments say otherwise.
type Committer struct {
	storedRoom
	schedule commitSchedule
	writer   roomWriter // owned by the commit in flight, if there is one

	// These fields are the room, its ID, the store's monitor, the WaitGroup, the logs and the worker's wake-up channel. They never change.
	room       Room
	id         wire.RoomID
	monitor    *StoreMonitor
	goroutines *sync.WaitGroup
	log        *slog.Logger
	warnings   *loglimit.Logger
	woken      chan struct{} // signaled when Advance has work

	flight  *commit     // nil unless a commit has started and the worker has not seen its result
	waiters []waiter    // oldest first, including those of flight
	timer   *time.Timer // calls wake; nil until the first commit that had to wait
	timerAt time.Time   // when timer fires, or has fired

	// These fields describe the failed commits since the last successful one, and are zero if none has failed.
	rejections   int       // how often in a row a healthy bucket has rejected the room
	rejectedAt   time.Time // the first rejection
	invalidSaves int       // how many failures were not the bucket's

	finished  bool // the room has had its last commit
	deleted   bool // the store has only the room's tombstone
	skipDelay bool // the room's next backend will not fail in the same way

	// Through these fields, a stopping backend asks for the room's last commits and learns of their end. A queued event would not do,
	// because the worker may be waiting for the lease.
	stopping atomic.Bool   // Stop was called
	stopped  chan struct{} // closed once stopping is set and nothing is left to commit
}

// commit is one try to store a checkpoint. It has the state to write, the waiters that it confirms, and its result. Only err changes after
// its launch.
type commit struct {
	state         store.State
	change        uint64 // the last change that state includes
	writes        bool   // false if the store needs no change
	needsReminder bool   // nothing would load the room for a new alarm or for posts without a reminder
	omitsRoom     bool   // the store is left without the room, although the application has not deleted it

	waiters []waiter      // the waiters that the commit confirms
	done    chan struct{} // closed when the write has ended; nil unless writes is set
	err     error         // set before done is closed
}

// waiter is a callback that holds back an acknowledgement or a response until the change with a given number is committed.
type waiter struct {
	change    uint64
	finish    func(saved bool) // may run on the commit's goroutine
	needsRoom bool             // a commit that omits the room fails the waiter
}

// New returns the Committer of a room. Its first call must be Open or Close.
func New(cfg Config) *Committer {
	schedule := commitSchedule{
		saveEvery:      cfg.SaveEvery,
		pauseAfter:     cmp.Or(cfg.PauseAfter, defaultPauseAfter),
		loopPauseAfter: cmp.Or(cfg.PauseAfter, defaultLoopPauseAfter),
	}
	return &Committer{
		storedRoom: storedRoom{content: cfg.Content},
		schedule:   schedule,
		writer:     roomWriter{bucket: cfg.Monitor, cleaner: cleaner{Bucket: cfg.Monitor, wg: cfg.Goroutines}, id: cfg.ID, epoch: cfg.Epoch},
		room:       cfg.Room,
		id:         cfg.ID,
		monitor:    cfg.Monitor,
		goroutines: cfg.Goroutines,
		log:        cfg.Log,
		warnings:   cfg.Warnings,
		woken:      make(chan struct{}, 1),
		stopped:    make(chan struct{}),
	}
}

// Purpose says whether a room is opened in the store for its creation, for waiting clients or for a wake.
type Purpose uint8

const (
	ToCreate Purpose = iota // a user has created the room
	ToLoad                  // clients wait for the room
	ToWake                  // the cluster has a reminder for the room
)

// Open reads the room from the store, fences its earlier backends, and returns the stored state, from which it initializes the Committer.
// For ToLoad, it retries failures of the store. Except for ToCreate, it returns ErrEpochBehind if the store's epoch is a little ahead.
// If a wake finds no content, Open returns ErrNotStored, after writing a tombstone unless the room has unsent posts.
func (c *Committer) Open(ctx context.Context, purpose Purpose) (store.State, error) {
	open := c.writer.open
	if purpose == ToLoad {
		open = c.writer.openWithRetries
	}
	endStall := c.room.Stall(WaitOpen)
	state, err := open(ctx)
	endStall()

	if ahead, ok := errors.AsType[*store.EpochError](err); ok && purpose != ToCreate && ahead.Stored-c.writer.epoch <= maxEpochGap {
		return state, ErrEpochBehind
	}
	if err != nil {
		return state, err
	}

	c.restore(state)
	if state.Content != nil {
		return state, nil
	}

	if purpose == ToWake && len(state.Outbox.Posts) > 0 { // opening has fenced earlier backends, and RewriteTombstone follows
		return state, ErrNotStored
	}
	if purpose == ToWake {
		err := c.delete(state.Outbox, state.Senders) // a paused backend may be about to commit the room's first alarm
		return state, cmp.Or(err, ErrNotStored)
	}

	c.keyed.forgetOld() // only a prompt retry can be meant for the deleted room; a later request is for its successor
	return state, nil
}

func (c *Committer) After(finish func(saved bool)) {
	if !c.Uncommitted() {
		finish(true)
		return
	}
	c.waiters = append(c.waiters, waiter{change: c.changes, finish: finish})
}

// Confirm makes finish wait for the commit of a new checkpoint, for calls of sdk.Room.Committed. Unlike After, it always counts a change,
// so that the commit includes what other goroutines have changed. finish gets false if the commit never happens, or leaves a new room out
// of the store.
func (c *Committer) Confirm(finish func(isStored bool)) {
	c.Changed(Plain)
	c.waiters = append(c.waiters, waiter{change: c.changes, finish: finish, needsRoom: true})
}

func (c *Committer) Hurry()                              { c.schedule.urgent = true }
func (c *Committer) Ticked(late time.Duration)           { c.schedule.ticked(late) }
func (c *Committer) Received(client ClientKey, size int) { c.schedule.received(client, size) }
func (c *Committer) ExpectAck(client ClientKey)          { c.schedule.expectAck(client) }
func (c *Committer) Left(client ClientKey)               { c.schedule.left(client) }

// Stop makes the room commit without delay from now on, because the backend is stopping. The returned channel is closed when nothing is
// left to commit. Any goroutine may call Stop.
func (c *Committer) Stop() <-chan struct{} {
	c.stopping.Store(true)
	c.wake()
	return c.stopped
}

// wake signals c.woken and calls Room.Wake, so that the worker calls Advance even while it waits for the lease. Any goroutine may call it.
func (c *Committer) wake() {
	chans.Wake(c.woken)
	c.room.Wake()
}

// wakeAt schedules a call of wake for the given time, in place of any call that it has scheduled before.
func (c *Committer) wakeAt(at time.Time) {
	switch {
	case c.timer == nil:
		c.timer = time.AfterFunc(at.Sub(lease.Now()), c.wake)
	case !at.Equal(c.timerAt):
		c.timer.Reset(at.Sub(lease.Now()))
	}
	c.timerAt = at
}

func (c *Committer) Advance() {
	if c.flight != nil && chans.IsClosed(c.flight.done) {
		c.handleFailure(c.AwaitFlight())
	}

	switch {
	case c.abandoned:
		c.commitLastCheckpoint()
	case c.flight == nil && c.Uncommitted() && c.room.Status().Active:
		c.startIfDue()
	}

	if c.flight != nil && !c.schedule.behindSince.IsZero() { // an idle room pauses too, so that its clients learn why
		c.wakeAt(c.pauseAt())
	}

	if c.Uncommitted() && !c.finished {
		return
	}
	c.schedule.clear()
	if c.stopping.Load() && !chans.IsClosed(c.stopped) {
		close(c.stopped)
	}
}

func (c *Committer) AdvanceWithoutLease() <-chan struct{} {
	if len(c.waiters) > 0 || c.stopping.Load() {
		c.Advance()
	}
	return c.woken
}

func (c *Committer) startIfDue() {
	if c.stopping.Load() {
		c.Hurry()
	}

	now := lease.Now()
	due := c.schedule.due(now)
	if due.After(now) {
		c.wakeAt(due)
		return
	}

	if err := c.Start(); err != nil {
		c.handleFailure(err)
		c.wake() // to schedule the retry
	}
}

// Start takes a checkpoint of the room as it is now, and begins to commit it in the background. If the checkpoint fails, Start sets the
// time of the retry and returns the error. No commit may be in flight.
func (c *Committer) Start() error {
	c.schedule.started(lease.Now())
	if err := c.TakeCheckpoint(); err != nil {
		c.schedule.failed(lease.Now())
		return err
	}
	c.launch()
	return nil
}

// launch commits the newest checkpoint on a goroutine, which finishes the waiters after a success, and then wakes the worker. If the store
// needs no write, the commit succeeds at once instead.
func (c *Committer) launch() {
	afterFailure := !c.schedule.retryAt.IsZero()
	unwanted := !c.hasState && c.room.Status().Unwanted
	next := c.nextCommit(afterFailure, unwanted)
	if !next.writes {
		c.succeed(next)
		return
	}

	next.waiters = c.waiters[:c.countWaiters(next.change)]
	next.done = make(chan struct{})
	c.flight = next
	c.goroutines.Go(func() {
		next.err = c.write(next)
		if next.err == nil {
			finishAll(next.waiters, true) // the worker may be in a long handler
		}
		close(next.done)
		c.wake()
	})
}

// write waits for the room's reminder if the commit needs one, and then stores the commit's state. It runs on the commit's goroutine.
func (c *Committer) write(next *commit) error {
	if next.needsReminder {
		if err := c.room.AwaitReminder(); err != nil {
			return fmt.Errorf("wait for the room's reminder: %w", err)
		}
	}
	return c.writer.commit(next.state)
}

// AwaitFlight blocks until the commit in flight has ended, applies its result, and returns its error. A success marks the changes as saved.
// A failure sets the time of the retry, and abandons the room if it is fenced. AwaitFlight returns nil if no commit is in flight.
func (c *Committer) AwaitFlight() error {
	last := c.flight
	if last == nil {
		return nil
	}

	if !chans.IsClosed(last.done) {
		defer c.room.Stall(WaitSave)()
	}
	<-last.done
	c.flight = nil

	if last.err != nil {
		c.schedule.failed(lease.Now())
		if errors.Is(last.err, store.ErrFenced) {
			c.Abandon()
		}
		return last.err
	}

	c.takeWaiters(len(last.waiters))
	c.succeed(last)
	return nil
}

func (c *Committer) succeed(last *commit) {
	c.schedule.succeeded()
	if !c.rejectedAt.IsZero() {
		c.monitor.retryWorkedAt.Store(new(time.Now()))
	}

	c.rejections = 0
	c.rejectedAt = time.Time{}
	c.invalidSaves = 0

	c.recordCommit(last)
	c.skipDelay = c.skipDelay || !c.abandoned
	c.room.Committed(&c.committed)

	for _, w := range c.takeWaiters(c.countWaiters(last.change)) {
		w.finish(!w.needsRoom || !last.omitsRoom)
	}
}

// countWaiters returns how many waiters, from the oldest on, wait for the given change or an earlier one, so that its commit confirms them.
func (c *Committer) countWaiters(change uint64) (n int) {
	for n < len(c.waiters) && c.waiters[n].change <= change {
		n++
	}
	return n
}

func (c *Committer) takeWaiters(n int) []waiter {
	taken := c.waiters[:n]
	c.waiters = append([]waiter(nil), c.waiters[n:]...) // the old array would keep the responses in memory
	return taken
}

func finishAll(waiters []waiter, saved bool) {
	for _, w := range waiters {
		w.finish(saved)
	}
}

// handleFailure logs and counts the error of a commit that no caller waits for. It abandons the room after maxInvalidSaves failures that
// are not the bucket's, and releases an abandoned room. If a healthy bucket keeps rejecting only this room, it calls Room.Rejected, so that
// the room moves. It ignores a nil error, and any error of a room that is gone.
func (c *Committer) handleFailure(err error) {
	if err == nil || c.room.Status().Gone { // Close tries again
		return
	}

	_, rejected := errors.AsType[bucketError](err)
	if !rejected {
		c.invalidSaves++
	} else if c.rejectedAt.IsZero() {
		c.rejectedAt = time.Now()
	}
	if c.invalidSaves >= maxInvalidSaves { // the room is about to pause, and no handler could then repair its content
		c.Abandon()
		c.room.Unsavable()
	}

	switch {
	case c.abandoned:
		c.log.Warn("cannot save a room, releasing it", c.logArgs(err)...)
		c.room.GiveUp()
		return
	case rejected && c.monitor.Health() == Healthy:
		c.rejections++
	default:
		c.rejections = 0
	}

	warn := c.log.Warn
	if rejected { // a store that fails does so for all rooms
		warn = c.warnings.Warn
	}
	warn("cannot save a room, retrying", c.logArgs(err)...)
	if c.rejections >= maxRejections && !c.sharesFault() { // the store's checks miss this failure, so only this room moves
		c.room.Rejected()
	}
}

// sharesFault reports whether another room has recently committed after a rejection. Then this room's retry is likely to succeed too,
// and a move would only lose its uncommitted changes.
func (c *Committer) sharesFault() bool {
	worked := c.monitor.retryWorkedAt.Load()
	return worked != nil && worked.After(c.rejectedAt) && time.Since(*worked) < sharedFaultTime
}

// commitLastCheckpoint waits for the commit in flight, and tries once to commit the last checkpoint of an abandoned room, unless that is
// saved or the room is fenced. It then marks the room as finished, and fails the remaining waiters.
func (c *Committer) commitLastCheckpoint() {
	_ = c.AwaitFlight() // the checkpoint includes that commit's changes
	if !c.finished && c.writer.fenced == nil && c.checkpointUnsaved() {
		c.launch()
		if err := c.AwaitFlight(); err != nil {
			c.log.Warn("cannot save a room as it was before its handler failed", c.logArgs(err)...)
		}
	}
	c.finished = true
	finishAll(c.takeWaiters(len(c.waiters)), false)
}

// TryCheckpoint takes a checkpoint ahead of a handler, and returns a copy of its state. It returns nil if the room is not running, or if
// the checkpoint fails, in which case the next commit reports why. If that failure has abandoned the room, TryCheckpoint releases it.
func (c *Committer) TryCheckpoint() *store.State {
	if !c.isRunning() {
		return nil
	}
	if err := c.TakeCheckpoint(); err == nil {
		return new(c.latest.state)
	}
	if c.abandoned {
		c.room.GiveUp()
	}
	return nil
}

// IsUnchangedSince calls Content.Save, and reports whether the room still has the content and the alarm of before, a result of
// TryCheckpoint, and has made no post since. It returns false if it cannot tell, and releases the room if that is abandoned.
func (c *Committer) IsUnchangedSince(before *store.State) bool {
	if before == nil || c.room.Status().Deleting {
		return false
	}
	content, err := c.content.Save()
	if c.abandoned {
		c.room.GiveUp()
	}
	hasPosted := c.content.Outbox().LastCounter != before.Outbox.LastCounter
	return err == nil && !hasPosted && c.content.Alarm() == before.Alarm && bytes.Equal(content, before.Content)
}

func (c *Committer) isRunning() bool { return !c.abandoned && c.room.Status().Active }

func (c *Committer) Pause(now time.Time, next Message) (waited bool) {
	switch {
	case c.schedule.mustPause(now) && !now.Before(c.pauseAt()):
		return c.pauseWhile(WaitOverdue, func() bool { return c.schedule.mustPause(now) })
	case c.exceedsLead(next):
		return c.pauseWhile(WaitLead, func() bool { return c.exceedsLead(next) })
	}
	return false
}

// pauseAt returns when the room pauses unless a commit succeeds. A game loop keeps running for longer, but not until its posts would fail.
func (c *Committer) pauseAt() time.Time {
	if c.room.HasTicks() && !c.room.HasPostBacklog() {
		return c.schedule.loopPauseAt()
	}
	return c.schedule.pauseAt()
}

// exceedsLead reports whether m would take its client's uncommitted messages beyond maxLead, or maxLeadOverUDP for a client that uses UDP,
// so that its send buffer could overflow. It returns false for a room with ticks, so that one client's upload never stops a game.
func (c *Committer) exceedsLead(m Message) bool {
	if m.Sender == nil || !c.Uncommitted() || c.room.HasTicks() {
		return false
	}
	lead := c.schedule.lead(m.Client, m.Size)
	return lead > maxLead || lead > maxLeadOverUDP && m.Sender.UsesUDP()
}

// pauseWhile stalls the room for the reason why, and commits it again and again until isAhead returns false, nothing is left to commit, or
// the room stops running. It returns false, without waiting, only if the room was not running to begin with.
func (c *Committer) pauseWhile(why Wait, isAhead func() bool) bool {
	if !c.isRunning() {
		return false
	}
	defer c.room.Stall(why)()
	c.handleFailure(c.AwaitFlight())
	for isAhead() && c.isRunning() && c.Uncommitted() {
		time.Sleep(c.schedule.retryAt.Sub(lease.Now()))
		c.handleFailure(c.Save())
	}
	return true
}

// Save blocks the room until the commit in flight has ended, makes one try to commit the remaining changes or the room's deletion, and
// returns that try's error. For an abandoned room, it tries to commit the last checkpoint instead, and returns ErrAbandoned.
func (c *Committer) Save() error {
	c.handleFailure(c.AwaitFlight())
	switch {
	case c.abandoned:
		c.commitLastCheckpoint()
		return ErrAbandoned
	case !c.Uncommitted():
		return nil
	case c.room.Status().Deleting:
		defer c.room.Stall(WaitSave)()
		return c.delete(c.content.Outbox(), c.content.Senders(true))
	}

	if err := c.Start(); err != nil {
		return err
	}
	return c.AwaitFlight()
}

func (c *Committer) SaveWithRetries() {
	for failed := false; !c.room.Status().Gone; failed = true {
		err := c.Save()
		if err == nil || errors.Is(err, ErrAbandoned) {
			return
		}
		if !failed {
			defer c.room.Stall(WaitSave)()
		}
		c.handleFailure(err)
		if !c.abandoned && !c.room.Status().Gone {
			time.Sleep(SaveInterval)
		}
	}
}

// delete replaces the room in the store with a tombstone that keeps its recent keys, outbox and senders, and so fences its earlier
// backends. It then finishes the waiters, and calls Room.Deleted the first time. A later call writes only if outbox has changed. No commit
// may be in flight.
func (c *Committer) delete(outbox store.Outbox, senders store.Senders) error {
	if !c.deleted || !outbox.Equal(c.committed.Outbox) {
		remains := store.Remains{Requests: c.keyed.recent(), Outbox: outbox, Senders: senders}
		if outbox.NeedsSender() {
			remains.Kind = cmp.Or(c.content.Kind(), c.committed.Kind)
		}
		if err := c.writeTombstone(remains); err != nil {
			return err
		}
		c.committed = store.State{Outbox: outbox, Senders: senders, Kind: remains.Kind}
	}

	c.succeed(&commit{change: c.changes, omitsRoom: !c.room.Status().Deleting})
	if !c.deleted {
		c.deleted = true
		c.room.Deleted()
	}
	return nil
}

func (c *Committer) writeTombstone(remains store.Remains) error {
	if len(remains.Outbox.Posts) > 0 {
		if err := c.room.AwaitReminder(); err != nil {
			return fmt.Errorf("wait for the room's reminder: %w", err)
		}
	}
	err := c.writer.delete(remains)
	if errors.Is(err, store.ErrFenced) {
		c.Abandon()
	}
	return err
}

// RewriteTombstone blocks a deleted room for one try to rewrite its tombstone without the posts that it has sent. A failure is only logged,
// and the posts are then sent again.
func (c *Committer) RewriteTombstone() {
	if c.room.Status().Gone {
		return
	}
	defer c.room.Stall(WaitSave)()
	if err := c.delete(c.content.Outbox(), c.content.Senders(true)); err != nil {
		c.log.Warn("cannot remove the sent posts of a deleted room", c.logArgs(err)...)
	}
}

// IsDeleted reports whether the store has carried out the room's deletion.
func (c *Committer) IsDeleted() bool { return c.deleted }

// HasFolder reports whether the room has a folder in the store, as it has once any backend has stored it, even after a deletion. No commit
// may be in flight.
func (c *Committer) HasFolder() bool { return c.writer.opened() }

// KnowsAlarm reports whether the store certainly has the alarm of the last commit, which is so if nothing is uncommitted and the room has a
// folder. Without a folder, an earlier backend is not fenced, and may still commit an alarm.
func (c *Committer) KnowsAlarm() bool { return !c.Uncommitted() && c.writer.opened() }

// SkipDelay turns off the backoff of DelayRelease, so that the room is released at once. It is for a failure that will not recur on the
// next backend.
func (c *Committer) SkipDelay() { c.skipDelay = true }

func (c *Committer) DelayRelease() {
	if !c.writer.opened() || c.skipDelay {
		return
	}
	if opens := c.writer.writer.OpensSinceCommit(); c.abandoned && opens > 1 {
		for left := backoff.Doubled(SaveInterval, int(opens-2), maxReleaseDelay); left > 0 && !c.room.Status().Gone; left -= SaveInterval {
			time.Sleep(SaveInterval)
		}
	}
}

func (c *Committer) Close(how Ending) {
	switch how {
	case Discard:
		c.discard()
	case KeepChanges:
		if err := c.Save(); err != nil && !errors.Is(err, ErrAbandoned) {
			c.log.Warn("cannot save the last changes of a room", c.logArgs(err)...)
		}
	}

	_ = c.AwaitFlight() // a room that was never accepted may still have a commit in flight
	c.finished = true
	if c.timer != nil {
		c.timer.Stop()
	}
	finishAll(c.takeWaiters(len(c.waiters)), false)
}

// discard deletes a room whose creation has failed from the store, with its posts, in up to discardTries tries, and logs a failure. It does
// so whenever the room has a folder, because even a commit that has returned an error may have stored the room.
func (c *Committer) discard() {
	_ = c.AwaitFlight()
	if !c.writer.opened() {
		return
	}

	err := c.delete(store.Outbox{}, store.Senders{})
	for tries := 1; tries < discardTries && err != nil && !errors.Is(err, store.ErrFenced); tries++ {
		time.Sleep(SaveInterval)
		err = c.delete(store.Outbox{}, store.Senders{})
	}
	if err != nil {
		c.log.Warn("cannot delete a room whose creation has failed", c.logArgs(err)...)
	}
}

// logArgs returns the log attributes for an error of this room: the room's ID and name, and the error.
func (c *Committer) logArgs(err error) []any {
	return roomnames.LogArgs(c.id, c.content.Name(), "err", err)
}
