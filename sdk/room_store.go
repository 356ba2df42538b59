package sdk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxFailedMessages limits store.State.Failed.
	maxFailedMessages = 64
	// maxReleaseDelay limits the backoff of a room that fails before it commits. It is below the node's timeout for a move.
	maxReleaseDelay = 8 * time.Second
	// maxEpochGap is the largest lead of the store's epoch that the backend closes by releasing the room. A cluster that replaces
	// another within a minute shares its generation, and is behind by the few log entries of that minute.
	maxEpochGap = 1 << 16
)

var (
	errAbandoned   = errors.New("the room's content may be inconsistent")
	errEpochBehind = errors.New("the room needs a higher epoch")
)

// storedRoom is the part of a room that exists only with BackendConfig.Store. It numbers the room's changes and copies them into
// checkpoints, which a committer writes. The room's worker owns it. Without a store it is nil, and then admits every message
// and has nothing to commit.
type storedRoom struct {
	room   *Room
	log    *slog.Logger
	writer roomWriter

	// Each of these is the number of a change.
	changes    uint64 // the last one
	saved      uint64 // the last one that is committed
	requiredAt uint64 // the last one that needs a write even if the content is the same
	doAt       uint64 // the last call of Room.Do
	usedAt     uint64 // the last handler that counts as a use of the room

	latest        roomCheckpoint // the newest one
	checkpointDue bool           // a handler that fails must not undo the changes so far
	committed     store.State    // what the store has
	hasState      bool           // the store has a state, even if its content is empty
	handled       handledMessages
	keys          []store.Request // the keyed requests up to the last commit that has started
	newKeys       []store.Request // the later ones

	keepsUnwanted bool // the store gets a first commit even if the room has admitted no one
	abandoned     bool // a handler has failed or the room was fenced, so the content must never be saved again
	amended       bool // latest records the failure of a handler
	deleted       bool
	skipDelay     bool      // the room's next backend will not fail in the same way
	writtenAt     time.Time // time of the last commit that counts as a use of the room

	unsavedDo atomic.Bool // Room.Do has run since the last write; detached handlers read it
}

// roomCheckpoint is a copy of a stored room between two handlers. If a later handler fails, the room goes back to here.
type roomCheckpoint struct {
	state   store.State // without Requests
	change  uint64      // the last change that state includes
	newKeys int         // how many of storedRoom.newKeys it includes
}

func newStoredRoom(r *Room) *storedRoom {
	b := r.b
	st := &storedRoom{room: r, log: b.cfg.Log}
	st.writer = roomWriter{bucket: b.store, cleaner: cleaner{Bucket: b.store, wg: &b.wg}, id: r.id, epoch: r.epoch}
	return st
}

func (st *storedRoom) uncommitted() bool { return st != nil && st.changes > st.saved }
func (st *storedRoom) isAbandoned() bool { return st != nil && st.abandoned }

// knowsAlarm reports whether the store certainly has the alarm of the last commit. Without a folder, an earlier backend is not
// fenced, and may still commit one.
func (st *storedRoom) knowsAlarm() bool { return st != nil && !st.uncommitted() && st.writer.opened() }

func (st *storedRoom) content() []byte {
	if st == nil {
		return nil
	}
	return st.committed.Content
}

// markChanged records that the room may differ from its last checkpoint.
func (st *storedRoom) markChanged() {
	if st != nil {
		st.changes++
	}
}

// requireWrite makes the next commit write even the same content.
func (st *storedRoom) requireWrite() {
	st.changes++
	st.requiredAt = st.changes
}

// handlerRan records a handler. Ticks and their commits would never let a room become idle, so they are no use of it.
func (st *storedRoom) handlerRan(name string) {
	if st == nil {
		return
	}
	st.changes++
	if name != handlerEvery && name != handlerSave {
		st.usedAt = st.changes
	}
}

func (st *storedRoom) beginDo() {
	if st != nil {
		st.changes++
		st.doAt = st.changes
		st.unsavedDo.Store(true)
	}
}

// abandon drops the changes since the last checkpoint.
func (st *storedRoom) abandon() {
	if st != nil {
		st.changes++
		st.abandoned = true
	}
}

// keepEvenIfUnwanted makes the next commit write the room, even if the room has admitted no one.
func (st *storedRoom) keepEvenIfUnwanted() {
	if st != nil {
		st.keepsUnwanted = true
	}
}

// open reads the room from the store.
func (st *storedRoom) open(ctx context.Context, loading bool) error {
	if st == nil {
		return nil
	}
	open := st.writer.open
	if loading && !st.room.use.byWake {
		open = st.writer.openPatiently
	}
	endStall := st.room.beginStall(&stallOpen)
	state, err := open(ctx)
	endStall()
	if ahead, ok := errors.AsType[*store.EpochError](err); ok && loading && ahead.Stored-st.room.epoch <= maxEpochGap {
		return errEpochBehind
	} else if err != nil {
		return st.failStart(err)
	}
	st.committed, st.hasState = state, state.Content != nil
	st.latest.state = state
	st.keys = state.Requests
	st.handled.restore(state.Handled)
	return nil
}

// failStart logs err, and returns the error for the room's clients.
func (st *storedRoom) failStart(err error) error {
	st.log.Error("cannot start a stored room", "room", st.room.id, "err", err)
	return &CloseError{Code: wire.CodeInternal, Reason: "the backend cannot use its store; try again"}
}

// takeCheckpoint calls Handlers.Save, unless the last checkpoint is current.
func (st *storedRoom) takeCheckpoint() error {
	r := st.room
	st.checkpointDue = false
	r.sendAcks() // numbers them, so that this checkpoint confirms them
	if st.latest.change == st.changes {
		return nil
	}
	content, err := r.callSave()
	if err != nil {
		return fmt.Errorf("call Save: %w", err)
	}
	before := st.latest.state
	if bytes.Equal(content, before.Content) {
		content = before.Content
	} else {
		content = bytes.Clone(content) // the room goes on changing its bytes
	}
	st.latest = roomCheckpoint{change: st.changes, newKeys: len(st.newKeys), state: store.State{
		Content: content, Name: r.givenName(), Alarm: r.alarm.get(), Failed: before.Failed,
		Handled: st.handled.list(r.copySessions), Connected: r.rejoins.connected(before.Connected),
	}}
	return nil
}

// tryCheckpoint takes a checkpoint ahead of a handler, and returns it. It returns nil if that fails, and the next commit reports why.
func (st *storedRoom) tryCheckpoint() *store.State {
	if st.abandoned || !st.room.inPhase(phaseActive) {
		return nil
	}
	if st.takeCheckpoint() == nil {
		return new(st.latest.state)
	}
	if st.abandoned {
		st.room.releaseOrEvict()
	}
	return nil
}

// isUnchangedSince compares the room with a result of tryCheckpoint. It returns false if it cannot tell.
func (st *storedRoom) isUnchangedSince(before *store.State) bool {
	r := st.room
	if before == nil || r.deleting.Load() {
		return false
	}
	content, err := r.callSave()
	if st.abandoned {
		r.releaseOrEvict()
	}
	return err == nil && r.alarm.get() == before.Alarm && bytes.Equal(content, before.Content)
}

// nextCommit returns the commit of the newest checkpoint. After a failure, the store may have any earlier one.
func (st *storedRoom) nextCommit(afterFailure bool) *commit {
	if n := st.latest.newKeys; n > 0 {
		st.keys = addKeys(st.keys, st.newKeys[:n])
		st.newKeys = st.newKeys[n:]
		st.latest.newKeys = 0
	}
	c := &commit{state: st.latest.state, change: st.latest.change}
	c.state.Requests = st.keys
	c.needsReminder = c.state.Alarm.Time != 0 && c.state.Alarm != st.committed.Alarm
	if st.hasState {
		c.writes = afterFailure || st.requiredAt > st.saved || !sameRoom(&c.state, &st.committed)
	} else {
		c.writes = st.keepsUnwanted || !st.room.use.unwanted.Load()
	}
	return c
}

func sameRoom(a, b *store.State) bool {
	return bytes.Equal(a.Content, b.Content) && a.Name == b.Name && a.Alarm == b.Alarm &&
		slices.Equal(a.Connected, b.Connected) && (a.Connected == nil) == (b.Connected == nil)
}

// recordCommit is called when a commit has succeeded.
func (st *storedRoom) recordCommit(c *commit) {
	if c.writes {
		st.committed, st.hasState = c.state, true
		if st.usedAt > st.saved {
			st.writtenAt = time.Now()
		}
		if st.doAt <= c.change { // a commit without a write does not show that the backend still has the room
			st.unsavedDo.Store(false)
		}
	}
	st.saved = c.change
	st.skipDelay = st.skipDelay || !st.abandoned
	st.room.alarm.committed(st.committed.Alarm)
}

// delayRelease backs off if the room has failed on several backends without a commit. Its next backend gets the same messages,
// and would fail at once.
func (st *storedRoom) delayRelease() {
	if st == nil || !st.writer.opened() || st.skipDelay {
		return
	}
	if opens := st.writer.writer.OpensSinceCommit(); st.abandoned && opens > 1 {
		for left := min(saveInterval<<min(opens-2, 8), maxReleaseDelay); left > 0 && !st.room.inPhase(phaseGone); left -= saveInterval {
			time.Sleep(saveInterval)
		}
	}
}

// admit records a reliable message for the next commit, and reports whether its handler should run. seq is 0 for an unreliable
// message.
func (st *storedRoom) admit(client clientKey, seq uint64) bool {
	if st == nil || seq == 0 {
		return true
	} else if st.handled.has(client, seq) {
		return false
	}
	st.handled.add(client, seq)
	st.requireWrite()
	failed := st.hasFailed(client, seq)
	st.checkpointDue = st.checkpointDue || failed // otherwise further panics could push the message out of the list, and repeat forever
	return !failed
}

// hasFailed reports whether the room's record lists a message whose handler has panicked.
func (st *storedRoom) hasFailed(client clientKey, seq uint64) bool {
	return st != nil && slices.Contains(st.latest.state.Failed, client.message(seq))
}

// recordFailure makes the next backend skip a reliable message when it repeats the uncommitted ones.
func (st *storedRoom) recordFailure(client clientKey, seq uint64) {
	if st == nil || seq == 0 {
		return
	}
	failed := st.latest.state.Failed
	st.amend().Failed = append(slices.Clone(failed[max(0, len(failed)+1-maxFailedMessages):]), client.message(seq))
}

// amend returns the state that an abandoned room leaves to its next backend, for a change.
func (st *storedRoom) amend() *store.State {
	st.requireWrite()
	st.amended = true
	return &st.latest.state
}
