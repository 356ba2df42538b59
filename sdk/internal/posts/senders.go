package posts

import (
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// Beyond maxSenders, a room forgets the senders whose last post has arrived over senderMemory ago.
	maxSenders   = 4096
	senderMemory = 10 * time.Minute
	// maxClockLead is how far ahead of the target's clock a post's time may be and still count as its arrival. A later time is capped.
	maxClockLead = time.Minute
)

// Senders records the last post that a room has received from each other room, and so recognizes duplicates. It is a part of the room's
// checkpoints, and has no clock. The zero value is empty.
type Senders struct {
	horizon int64          // no forgotten sender's post was made or has arrived later; 0 if none is forgotten
	list    []store.Sender // oldest arrival first
	shared  bool           // a checkpoint shares the array of list, so a change must copy it first
}

// Restore replaces the list of senders, and the horizon (the last arrival of a forgotten sender's post), with what the store has.
func (l *Senders) Restore(stored store.Senders) {
	*l = Senders{horizon: stored.Horizon, list: stored.List, shared: true}
}

// State returns, for a checkpoint, the list of senders with their last posts, and the horizon (the last arrival of a forgotten sender's
// post). The result shares the list, so the next change copies it first.
func (l *Senders) State() store.Senders {
	l.shared = true
	return store.Senders{Horizon: l.horizon, List: l.list}
}

// index returns a sender's position in the list, or -1. It searches from the end, where the sender of the current batch is.
func (l *Senders) index(sender wire.RoomID) int {
	for i := len(l.list) - 1; i >= 0; i-- {
		if l.list[i].Room == sender {
			return i
		}
	}
	return -1
}

// Check reports whether a post is new, and must reach the handler. Otherwise it returns the outcome for the answer: PostTooOld if the
// sender may have been forgotten since the post, the stored outcome for the sender's last post, and PostHandled for an earlier one. Only
// the last outcome is kept, because a sender continues only after it has learned of a failure.
func (l *Senders) Check(sender wire.RoomID, post *wire.BatchedPost) (isNew bool, outcome wire.PostOutcome) {
	i := l.index(sender)
	switch {
	case i < 0 && l.horizon != 0 && post.Time <= l.horizon:
		return false, wire.PostTooOld
	case i < 0 || post.Number.After(l.list[i].Last):
		return true, wire.PostHandled
	case post.Number == l.list[i].Last:
		return false, l.list[i].Outcome
	}
	return false, wire.PostHandled
}

// Record stores a post's number and outcome as the last of its sender, so that Check recognizes a duplicate. It makes that sender the most
// recent one. Beyond maxSenders, it forgets the oldest senders, but none whose last post has arrived within senderMemory.
func (l *Senders) Record(sender wire.RoomID, post *wire.BatchedPost, outcome wire.PostOutcome, now time.Time) {
	l.renew(store.Sender{Room: sender, Last: post.Number, Outcome: outcome}, post, now)
}

// Expect marks the sender of a post as the most recent one without recording the post, because the post will be sent again. It adds an
// unknown sender with the number before the post's. If the sender were forgotten meanwhile, Check could refuse that post as too old.
func (l *Senders) Expect(sender wire.RoomID, post *wire.BatchedPost, now time.Time) {
	entry := store.Sender{Room: sender, Last: wire.PostNumber{Epoch: post.Number.Epoch, Counter: post.Number.Counter - 1}}
	if i := l.index(sender); i >= 0 {
		entry = l.list[i]
	}
	l.renew(entry, post, now)
}

// renew puts a sender's entry at the end of the list with a new arrival time, in place of any earlier entry, and forgets old senders beyond
// maxSenders. If the sender's clock is ahead, the post's own time counts as the arrival, up to maxClockLead, so that Check refuses a
// duplicate as too old once the sender is forgotten.
func (l *Senders) renew(entry store.Sender, post *wire.BatchedPost, now time.Time) {
	if l.shared {
		l.list = slices.Clone(l.list)
		l.shared = false
	}
	if i := l.index(entry.Room); i >= 0 {
		l.list = slices.Delete(l.list, i, i+1)
	}

	entry.Arrival = min(max(now.UnixMilli(), post.Time), now.Add(maxClockLead).UnixMilli())
	l.list = append(l.list, entry)
	l.Forget(maxSenders, now)
}

// Forget drops the oldest senders until keep are left, and raises the horizon to their last arrival, so that Check refuses their earlier
// posts. It never drops a sender whose last post has arrived within senderMemory.
func (l *Senders) Forget(keep int, now time.Time) {
	for len(l.list) > keep && now.Sub(time.UnixMilli(l.list[0].Arrival)) > senderMemory {
		l.horizon = max(l.horizon, l.list[0].Arrival)
		l.list = l.list[1:]
	}
}
