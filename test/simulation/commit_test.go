package simulation

import (
	"context"
	"errors"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file stands for the background commits of the backend SDK. A commit takes time before and after its calls to the bucket,
// and the room's handlers run meanwhile. No room pauses for a stalled store, which would only remove schedules.

// roomCommits is the part of a hostedRoom that concerns its commits.
type roomCommits struct {
	changes int // the number of the last change
	saved   int // the last change that is committed
	writing bool
	waiters []waiter // oldest first

	successors []func() // the handlers of later loads that wait for the commit in flight
}

// checkpoint is a copy of a room between two handlers.
type checkpoint struct {
	state   store.State
	change  int // the last change that state includes
	deletes bool
}

// waiter is an acknowledgement or a response that waits for the commit of a change.
type waiter struct {
	change  int
	channel *channel
	seq     uint64
}

func (r *hostedRoom) uncommitted() bool { return r.changes > r.saved }

func (r *hostedRoom) capture() checkpoint {
	state := store.State{Content: r.content, Alarm: r.alarm, Requests: r.keys, Handled: make([]store.Message, 0, clientCount)}
	for i, seq := range r.handled {
		if seq > 0 {
			state.Handled = append(state.Handled, store.Message{Client: wire.ClientID{byte(i)}, Seq: seq})
		}
	}
	return checkpoint{state: state, change: r.changes, deletes: r.deleting}
}

// save acknowledges what is committed, and starts the next commit. It releases a leaving room that needs none.
func (b *backend) save(r *hostedRoom) {
	if !b.runs(r) {
		return
	}
	for len(r.waiters) > 0 && r.waiters[0].change <= r.saved {
		r.waiters[0].channel.acknowledge(r.waiters[0].seq)
		r.waiters = r.waiters[1:]
	}
	switch {
	case r.writing:
		b.reach("a room waits for its commit in flight")
	case r.uncommitted():
		if !b.awaitsPin(r) {
			b.startCommit(r)
		}
	case r.leaving || r.deleting:
		b.release(r)
	}
}

// startCommit writes a checkpoint, even if the backend loses the room meanwhile.
func (b *backend) startCommit(r *hostedRoom) {
	c := r.capture()
	r.writing = true
	b.lastWriter[r.id] = r
	b.after(b.w.storeDelay(), func() {
		err := b.write(r, c)
		b.after(b.w.storeDelay(), func() { b.finishCommit(r, c, err) })
	})
}

func (w *world) storeDelay() time.Duration { return w.between(0, w.storeLatency) }

func (b *backend) write(r *hostedRoom, c checkpoint) error {
	err := b.openLate(r)
	if err != nil {
		return err
	}
	opened := b.w.rooms[r.id].opened
	if c.deletes {
		err = r.writer.Delete(context.Background())
	} else {
		err = r.writer.Commit(context.Background(), c.state)
	}
	if err == nil {
		b.w.checkCommitted(r, c.state.Content, opened)
	}
	return err
}

func (b *backend) finishCommit(r *hostedRoom, c checkpoint, err error) {
	r.writing = false
	switch {
	case !b.runs(r):
		b.reach("a commit outlives its room")
		for _, enqueue := range r.successors {
			enqueue()
		}
	case err == nil:
		if r.changes > c.change {
			b.reach("a room has changed during its commit")
		}
		r.saved = c.change
		r.committed = c.state.Alarm
		b.save(r)
	case errors.Is(err, store.ErrFenced):
		b.reach("the store fences a backend", uint64(r.id), r.epoch.Index())
		b.release(r)
	case b.w.hasAlarms && b.w.oneIn(3): // as in a shutdown, or after a panic
		b.release(r)
	default:
		b.reach("a commit fails and is retried")
		b.after(time.Second, func() { b.save(r) })
	}
}

// cleaner is the bucket of one load of a room. It deletes later and in order, also after the room is gone.
type cleaner struct {
	bucket
	obsolete []string // oldest first
}

func (c *cleaner) Delete(_ context.Context, _, name string) error {
	c.obsolete = append(c.obsolete, name)
	if len(c.obsolete) == 1 {
		c.after(c.w.between(0, c.w.deletionLag), c.deleteOldest)
	} else {
		c.reach("a deletion waits for an earlier one")
	}
	return nil
}

func (c *cleaner) deleteOldest() {
	if c.bucket.Delete(context.Background(), "", c.obsolete[0]) == nil {
		c.obsolete = c.obsolete[1:]
	}
	if len(c.obsolete) > 0 {
		c.after(c.w.between(0, c.w.deletionLag), c.deleteOldest)
	}
}
