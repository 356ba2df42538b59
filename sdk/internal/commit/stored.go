package commit

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// MaxFailedMessages is the most entries in store.State.Failed, the list of failed messages that the room's next backend skips.
const MaxFailedMessages = 64

// storedRoom numbers a room's changes and copies them into checkpoints, which its Committer writes. It makes no call to the store.
// The room's worker owns the fields, unless their comments say otherwise.
type storedRoom struct {
	content Content // never changes

	// Each of these is the number of a change, or 0 if there was none. They only rise, and none exceeds changes.
	changes    uint64 // the last one
	saved      uint64 // the last one that is committed
	requiredAt uint64 // the last one that needs a write even if the content is the same
	doAt       uint64 // the last one of kind Do
	usedAt     uint64 // the last one of kind Use

	latest        checkpoint  // the newest one; at first, what the store had
	checkpointDue bool        // a handler that fails must not undo the changes so far
	committed     store.State // what the store has
	hasState      bool        // the store has a state, even if its content is empty
	handled       handledMessages
	keyed         keyedRequests

	keepsUnwanted bool // the store gets a first commit even if the room has accepted no one
	abandoned     bool // a handler has failed or the room was fenced, so the content must never be saved again
	amended       bool // latest records the failure of a handler

	// WrittenAt is the time of the last write that included a change of kind Use, or zero.
	WrittenAt time.Time

	unsavedDo atomic.Bool // a change of kind Do has followed the last write; any goroutine may read it
}

// checkpoint is a copy of a stored room's state between two handlers, with the last change and the number of new keys that it includes. If
// a later handler fails, the room goes back to here.
type checkpoint struct {
	state   store.State // its Requests are not used
	change  uint64      // the last change that state includes
	newKeys int         // how many of keyedRequests.added it includes
}

// restore initializes the committed state, the checkpoint, the keys and the handled messages from what the store had at the room's opening.
func (st *storedRoom) restore(state store.State) {
	st.committed = state
	st.hasState = state.Content != nil
	st.latest.state = state
	st.keyed.listed = state.Requests
	st.handled.restore(state.Handled)
}

func (st *storedRoom) Uncommitted() bool { return st.changes > st.saved }
func (st *storedRoom) Abandoned() bool   { return st.abandoned }
func (st *storedRoom) Saved() []byte     { return st.committed.Content }

func (st *storedRoom) Changed(kind Change) {
	st.changes++
	switch kind {
	case Use:
		st.usedAt = st.changes
	case Do:
		st.doAt = st.changes
		st.unsavedDo.Store(true)
	case MustWrite:
		st.requiredAt = st.changes
	case EvenIfUnwanted:
		st.keepsUnwanted = true
	}
}

func (st *storedRoom) Abandon() {
	st.changes++
	st.abandoned = true
}

// LastChange returns the number of the newest change, for IsCommitted.
func (st *storedRoom) LastChange() uint64 { return st.changes }

// IsCommitted reports whether the change with the given number, a result of LastChange, has been committed to the store.
func (st *storedRoom) IsCommitted(change uint64) bool { return change <= st.saved }

// HasUnsavedDo reports whether a change of kind Do has followed the last write. Any goroutine may call it.
func (st *storedRoom) HasUnsavedDo() bool { return st.unsavedDo.Load() }

// CheckpointDue reports whether a checkpoint must be taken before the next handler, whose failure must not undo the changes so far.
func (st *storedRoom) CheckpointDue() bool { return st.checkpointDue }

// CheckpointAlarm returns the alarm of the newest checkpoint.
func (st *storedRoom) CheckpointAlarm() store.Alarm { return st.latest.state.Alarm }

// CheckpointOutbox returns the posts of the newest checkpoint.
func (st *storedRoom) CheckpointOutbox() store.Outbox { return st.latest.state.Outbox }

// checkpointUnsaved reports whether the store lacks the newest checkpoint.
func (st *storedRoom) checkpointUnsaved() bool { return st.amended || st.latest.change > st.saved }

// TakeCheckpoint copies the result of Content.Save and the rest of the room's state into a new checkpoint. If the room has not changed
// since the last checkpoint, it keeps that one. Either way, it first calls Content.DeferAcks.
func (st *storedRoom) TakeCheckpoint() error {
	st.checkpointDue = false
	st.content.DeferAcks()
	if st.latest.change == st.changes {
		return nil
	}

	content, err := st.content.Save()
	if err != nil {
		return fmt.Errorf("call Save: %w", err)
	}

	before := st.latest.state
	if bytes.Equal(content, before.Content) {
		content = before.Content
	} else {
		content = bytes.Clone(content) // the room goes on changing its bytes
	}

	st.latest = checkpoint{change: st.changes, newKeys: len(st.keyed.added), state: store.State{
		Content: content, Name: st.content.Name(), Alarm: st.content.Alarm(), Failed: before.Failed,
		Handled: st.handled.list(st.content.Clients), Connected: st.content.Players(before.Connected),
		Kind: st.content.Kind(), Outbox: st.content.Outbox(), Senders: st.content.Senders(false),
	}}
	return nil
}

// nextCommit prepares the commit of the newest checkpoint, with its new idempotency keys, and decides whether it needs a write and a
// reminder. A room that is in the store is written if it differs, if a change requires it, or after a failed commit, which may have left
// any earlier checkpoint there. A new room is written unless it has accepted no caller and has had no change of kind EvenIfUnwanted.
func (st *storedRoom) nextCommit(afterFailure, unwanted bool) *commit {
	st.keyed.list(st.latest.newKeys)
	st.latest.newKeys = 0
	c := &commit{state: st.latest.state, change: st.latest.change}
	c.state.Requests = st.keyed.listed
	c.needsReminder = c.state.Alarm.Time != 0 && c.state.Alarm != st.committed.Alarm || len(c.state.Outbox.Posts) > 0

	if st.hasState {
		c.writes = afterFailure || st.requiredAt > st.saved || !sameRoom(&c.state, &st.committed)
	} else {
		c.writes = st.keepsUnwanted || !unwanted
		c.omitsRoom = !c.writes
	}
	return c
}

func sameRoom(a, b *store.State) bool {
	return bytes.Equal(a.Content, b.Content) && a.Name == b.Name && a.Alarm == b.Alarm &&
		a.Kind == b.Kind && a.Outbox.Equal(b.Outbox) && a.Senders.Equal(b.Senders) &&
		slices.Equal(a.Connected, b.Connected) && (a.Connected == nil) == (b.Connected == nil)
}

// recordCommit marks the changes of a successful commit as saved. If the commit has written a state, it also remembers that state, sets
// WrittenAt for a change of kind Use, and clears unsavedDo if no later change of kind Do exists.
func (st *storedRoom) recordCommit(c *commit) {
	if c.writes {
		st.committed = c.state
		st.hasState = true
		if st.usedAt > st.saved {
			st.WrittenAt = time.Now()
		}
		if st.doAt <= c.change { // a commit without a write does not show that the backend still has the room
			st.unsavedDo.Store(false)
		}
	}
	st.saved = c.change
}

func (st *storedRoom) RecordMessage(client ClientKey, seq uint64) bool {
	if seq == 0 {
		return true
	}
	if st.handled.has(client, seq) {
		return false
	}
	st.handled.add(client, seq)
	st.Changed(MustWrite)
	failed := st.HasFailed(client, seq)
	st.checkpointDue = st.checkpointDue || failed // otherwise further panics could push the message out of the list, and repeat forever
	return !failed
}

// LastHandled yields each remembered client with the sequence number of its last handled message, in no particular order.
func (st *storedRoom) LastHandled(yield func(client ClientKey, seq uint64) bool) {
	for client, last := range st.handled.last {
		if !yield(client, last.seq) {
			return
		}
	}
}

func (st *storedRoom) HasFailed(client ClientKey, seq uint64) bool {
	return slices.Contains(st.latest.state.Failed, client.message(seq))
}

func (st *storedRoom) RecordFailure(client ClientKey, seq uint64) {
	if seq == 0 {
		return
	}
	failed := slices.DeleteFunc(slices.Clone(st.latest.state.Failed), func(m store.Message) bool { return m == client.message(seq) })
	st.amend().Failed = append(failed[max(0, len(failed)+1-MaxFailedMessages):], client.message(seq))
}

// RecordAlarmFailure puts the next try of a failed alarm into the last checkpoint and forces its commit, so that the next backend of an
// abandoned room makes that try.
func (st *storedRoom) RecordAlarmFailure(next store.Alarm) { st.amend().Alarm = next }

// RecordDroppedPost removes a post from the last checkpoint and forces its commit, so that the next backend of an abandoned room does not
// send the post. keep gets the checkpoint's dead letters, and returns those to store.
func (st *storedRoom) RecordDroppedPost(number wire.PostNumber, keep func([]wire.DeadLetter) []wire.DeadLetter) {
	outbox := &st.amend().Outbox
	outbox.Posts = slices.DeleteFunc(slices.Clone(outbox.Posts), func(p store.Post) bool { return p.Number == number })
	outbox.DeadLetters = keep(outbox.DeadLetters)
	if !outbox.NeedsSender() {
		outbox.Name = ""
	}
}

// amend returns the newest checkpoint's state for the caller to modify, and forces its commit. That state is what an abandoned room leaves
// to its next backend.
func (st *storedRoom) amend() *store.State {
	st.Changed(MustWrite)
	st.amended = true
	return &st.latest.state
}

// FindKey returns the entry of the request with the given idempotency key, whether it is committed or not, or nil if there is none.
func (st *storedRoom) FindKey(key [16]byte) *store.Request { return st.keyed.find(key) }

// HasSpaceForServerKey reports whether the room can remember another idempotency key of the app's servers.
func (st *storedRoom) HasSpaceForServerKey() bool { return st.keyed.hasSpaceForServer() }

// AddKey adds a request with an Idempotency-Key to the next commit. It also requires a checkpoint before the next handler, so that a
// failure of that handler cannot undo the key.
func (st *storedRoom) AddKey(entry store.Request) {
	st.keyed.added = append(st.keyed.added, entry)
	st.checkpointDue = true
	st.Changed(MustWrite)
}

// RemoveKey removes a committed idempotency key from the room's list, and makes the next commit write the room without it.
func (st *storedRoom) RemoveKey(key [16]byte) {
	st.keyed.remove(key)
	st.Changed(MustWrite)
}
