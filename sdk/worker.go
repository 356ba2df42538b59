package sdk

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// dispatcher is what a worker needs of its room: a method that handles each event, and one that reports whether the room is still new.
type dispatcher interface {
	dispatch(e *event, payload []byte)
	isNew() bool
}

// worker runs a room's events one at a time, and acknowledges the messages among them. It decides when an event may start and when
// the commits advance, but not what an event does. It has a goroutine of the workerPool only while it has events. That goroutine
// calls all methods but post, postLocked and awaitSpace.
type worker struct {
	*roomEnv
	room dispatcher // never changes

	inbox    inbox        // guarded by mu
	dueTicks atomic.Int32 // the evTick events that are queued; it grows only under mu

	// The goroutine that runs the worker owns the fields below. The tunnel's reader sets previousFinished before the first event.
	previousFinished <-chan struct{} // closed when Gone has returned for the previous room with this ID; nil after that, or without one
	pendingAcks      []pendingAck    // one for each session whose unacked is set
	beforeJoin       *store.State    // the checkpoint of a new room from before the running Join; nil if there is none
	nextOvertake     time.Time       // no tick overtakes other events before this time
}

// post queues an event in the room's inbox, and starts the worker on a goroutine if it is idle. It returns false if the room has stopped.
func (w *worker) post(e event) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.postLocked(e)
}

func (w *worker) postLocked(e event) bool {
	first, queued := w.inbox.add(e, nil)
	if queued && e.kind == evTick {
		w.dueTicks.Add(1)
	}
	if first {
		w.b.workers.start(w)
	}
	return queued
}

func (w *worker) drainInbox() {
	if w.previousFinished != nil {
		// The previous room with this ID may still be leaving. Wait until its handler Gone has returned, so that the two never overlap.
		endStall := w.beginStall(&stallPrevious)
		<-w.previousFinished
		endStall()
		w.previousFinished = nil
	}

	var busySince time.Time
	var att *attachment // outlives w.att, so that output is still flushed after the room detaches
	for {
		w.mu.Lock()
		att = cmp.Or(w.att, att)
		b, ok := w.inbox.take()
		w.mu.Unlock()
		if !ok {
			break
		}
		now := lease.Now()
		if busySince.IsZero() {
			busySince = now
		}
		w.inbox.recycle(w.handleBatch(b, now, busySince))
	}

	others := w.b.workers.busy.Add(-1) > 0
	if att != nil {
		att.flushOutput(others)
	}
}

// handleBatch passes a batch of events to the room one by one, and before each waits for the lease and for commits that lag behind. It
// sends acknowledgements and advances the room's commits at the end, so that the events share them, and also during a long batch.
// A due tick replaces the batch with a reordered one, so handleBatch returns the batch that it has finished.
func (w *worker) handleBatch(b batch, now, busySince time.Time) batch {
	ackedAt := now
	advancedAt := now

	for i := 0; i < len(b.events); i++ {
		if w.dueTicks.Load() > 0 && b.events[i].kind != evTick && !now.Before(w.nextOvertake) {
			w.mu.Lock()
			b = w.inbox.takeBacklog(batch{b.events[i:], b.arena})
			w.mu.Unlock()
			b.reorder(now.Sub(busySince) >= fairAfter)
			i = 0
		}

		e := &b.events[i]
		waited := w.commits.Pause(now, e.message())
		if waited || !w.b.lease.HeldAt(now) {
			w.awaitLease()
		}

		w.prepare(e)
		w.room.dispatch(e, b.arena[e.from:e.to:e.to])
		w.trace.end()

		began := now
		now = lease.Now()
		if e.kind == evTick {
			w.dueTicks.Add(-1)
			w.nextOvertake = now.Add(min(now.Sub(began), time.Second) / tickYield) // the duration may include a pause of the room
		}
		if now.Sub(ackedAt) > flushAfter {
			ackedAt = now
			w.sendAcks()
		}
		if now.Sub(advancedAt) > maxCommitDelay {
			w.commits.Advance()
			now = lease.Now()
			advancedAt = now
		}
	}

	w.sendAcks()
	w.commits.Advance()
	return b
}

// prepare takes a checkpoint, a copy of a stored room's state, if the room's next event needs one, and in that case waits for the lease.
// It does so before and after a request with an Idempotency-Key, because no failed handler may undo such a request. It also does so before
// each join or request of a room that has accepted no one, to tell whether a refusal has changed anything.
func (w *worker) prepare(next *event) {
	switch {
	case w.stored == nil:
		return
	case next.kind == evRequest && (next.request.hasKey() || w.room.isNew()):
		next.request.before = w.stored.TryCheckpoint()
	case next.kind == evOpen && w.room.isNew():
		w.beforeJoin = w.stored.TryCheckpoint()
	case w.stored.CheckpointDue():
		w.stored.TryCheckpoint()
	default:
		return
	}
	w.awaitLease()
}

// beginTask tells the node, if the room is traced, that a function which no client has caused is about to run. The trace records it as the
// handler wire.HandlerDo. beginTask reports whether the room is still active, and so may run the function.
func (w *worker) beginTask() (active bool) {
	w.trace.begin(wire.HandlerDo, clientKey{}, 0)
	return w.inPhase(phaseActive)
}

// awaitLease blocks the room's worker until the backend has a lease or the room is leaving, and returns the room's phase. Meanwhile it
// marks the room as stalled, sends pending acknowledgements and lets commits advance. Any other wait of the worker may outlast the lease
// or the room, so call awaitLease between such a wait and the next handler.
func (w *worker) awaitLease() phase {
	if !w.b.lease.Held() {
		defer w.beginStall(&stallLease)()
	}

	for extended := w.b.lease.Expired(); extended != nil && w.life.ctx.Err() == nil; extended = w.b.lease.Expired() {
		w.sendAcks()
		select {
		case <-extended:
		case <-w.commits.AdvanceWithoutLease():
		case <-w.life.ctx.Done():
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	return w.life.phase
}

// awaitSpace blocks a sender until the tunnel has space. The wait counts as a stall of the room only if the room's worker is busy.
func (w *worker) awaitSpace(space <-chan struct{}) {
	w.mu.Lock()
	running := w.inbox.running
	w.mu.Unlock()
	if running {
		defer w.beginStall(&stallCongestion)()
	}
	<-space
}

// pendingAck is a cumulative acknowledgement that has not been sent: a session, and the number of its last handled message.
type pendingAck struct {
	session *Session
	seq     uint64 // set by sendAcks
}

// oweAck adds a session to those whose handled messages the worker's next call of sendAcks acknowledges.
func (w *worker) oweAck(s *Session) {
	if !s.unacked {
		s.unacked = true
		w.pendingAcks = append(w.pendingAcks, pendingAck{session: s})
	}
}

// sendAcks acknowledges the messages that the room has handled so far, to each session that is owed that. If the room has uncommitted
// changes, the acknowledgements wait for the commit, and are dropped if it does not save them.
func (w *worker) sendAcks() {
	if len(w.pendingAcks) == 0 {
		return
	}

	for i, ack := range w.pendingAcks {
		w.pendingAcks[i].seq = ack.session.lastHandled
		ack.session.unacked = false
	}

	if w.commits.Uncommitted() {
		acks := slices.Clone(w.pendingAcks)
		w.commits.After(func(saved bool) {
			if saved {
				w.acknowledge(acks)
			}
		})
	} else {
		w.acknowledge(w.pendingAcks)
	}

	clear(w.pendingAcks)
	w.pendingAcks = w.pendingAcks[:0]
}

func (w *worker) acknowledge(acks []pendingAck) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, ack := range acks {
		s := ack.session
		if s.att != w.att || w.att == nil || s.left {
			continue
		}

		s.sendLost(ack.seq)
		s.lastAcked.Store(ack.seq)           // store first, so that a duplicate never gets an older acknowledgement
		for _, channel := range s.channels { // any of them may belong to a dead connection
			w.up.Ack(channel, ack.seq)
		}
		w.att.scheduleFlush()
	}
}
