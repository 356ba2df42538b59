package sdk

import (
	"cmp"
	"errors"
	"slices"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has a room's worker: the goroutine that takes the events from the inbox, runs their handlers and acknowledges them.

// post queues an event and starts a worker if the room is idle. It returns false if the room has stopped.
func (r *Room) post(e event) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.postLocked(e)
}

func (r *Room) postLocked(e event) bool {
	first, queued := r.inbox.add(e, nil)
	if first {
		r.b.workers.start(r)
	}
	return queued
}

func (r *Room) drainInbox() {
	if r.previousFinished != nil {
		endStall := r.beginStall(&stallPrevious)
		<-r.previousFinished
		endStall()
		r.previousFinished = nil
	}
	var att *attachment // outlives r.att, so that output is still flushed after the room detaches
	for {
		r.mu.Lock()
		att = cmp.Or(r.att, att)
		b, ok := r.inbox.take()
		r.mu.Unlock()
		if !ok {
			break
		}
		r.handleBatch(b)
		r.inbox.recycle(b)
	}
	others := r.b.workers.busy.Add(-1) > 0
	if att != nil {
		att.flushOutput(others)
	}
}

// handleBatch runs the handlers of some events, which then share their acknowledgements and their commit.
func (r *Room) handleBatch(b batch) {
	now := lease.Now()
	ackedAt := now
	advancedAt := now
	for i := range b.events {
		e := &b.events[i]
		waited := r.commits.Pause(now, e.message())
		if waited || !r.b.lease.HeldAt(now) {
			r.awaitLease()
		}
		r.prepare(e)
		if payload := b.arena[e.from:e.to:e.to]; r.unsavable.watches(e, r.acceptedAt) {
			r.unsavable.watch(e, payload)
		} else {
			r.handleEvent(e, payload)
		}
		r.trace.end()
		now = lease.Now()
		if now.Sub(ackedAt) > flushAfter {
			ackedAt = now
			r.sendAcks()
		}
		if now.Sub(advancedAt) > maxCommitDelay {
			r.commits.Advance()
			now = lease.Now()
			advancedAt = now
		}
	}
	r.sendAcks()
	r.commits.Advance()
}

// prepare takes a checkpoint if the next event follows a keyed request, which no failed handler may undo, or is one.
func (r *Room) prepare(next *event) {
	switch {
	case r.stored == nil:
		return
	case next.kind == evRequest && next.request.hasKey():
		next.request.before = r.stored.TryCheckpoint()
	case r.stored.CheckpointDue():
		r.stored.TryCheckpoint()
	default:
		return
	}
	r.awaitLease()
}

// awaitLease blocks the room's worker until the backend has a lease or the room is leaving, and returns the room's phase. Any wait
// may outlast the lease or the room, so a call must separate each wait from the next handler.
func (r *Room) awaitLease() phase {
	if !r.b.lease.Held() {
		defer r.beginStall(&stallLease)()
	}
	for extended := r.b.lease.Expired(); extended != nil && r.ctx.Err() == nil; extended = r.b.lease.Expired() {
		r.sendAcks()
		select {
		case <-extended:
		case <-r.commits.AdvanceWithoutLease():
		case <-r.ctx.Done():
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phase
}

func (r *Room) hasLease() bool { return r.b.lease.Held() }

// regainLease is like awaitLease, but neither acknowledges nor commits meanwhile.
func (r *Room) regainLease() {
	defer r.beginStall(&stallLease)()
	r.b.lease.Wait(r.ctx.Done())
}

// beginStall records that the room stands still, until end is called. The caller must not hold r.mu.
func (r *Room) beginStall(cause *stallCause) (end func()) { return r.b.stalls.begin(r, cause) }

// handleEvent has nothing to do for evSave, because each batch ends with a call of Commits.Advance.
func (r *Room) handleEvent(e *event, payload []byte) {
	switch e.kind {
	case evNew:
		r.initialize(e, payload)
	case evLoad:
		r.initialize(e, nil)
	case evOpen:
		e.session.handleOpen(e)
	case evData, evUnreliable:
		if r.b.messagesStopped.Load() {
			e.session.withhold(e, payload)
		} else {
			e.session.handleMessage(e, payload)
		}
	case evClose:
		e.session.handleClose(e)
	case evExpireSession:
		e.session.remove(func() bool { return e.session.binds != e.seq })
	case evRepeat:
		e.session.resend(e)
	case evRequest:
		e.request.run()
	case evUnused:
		r.releaseIfUnused()
	case evAlarm:
		r.alarm.update()
	case evDo:
		e.done <- r.handleDo(e.do)
	case evMove:
		r.handleMove(e.att)
	case evTask:
		e.do()
	case evRelease:
		r.handleRelease(e.att)
	case evCommit:
		r.requests.commitDetached(e.done)
	case evGone:
		r.handleGone(e.initialized)
	}
}

func (r *Room) handleDo(f func()) error {
	r.sendAcks() // the caller may close the tunnel as soon as Do returns
	active := r.beginTask()
	if !active {
		return ErrGone
	}
	r.commits.Changed(commit.Do)
	err := r.failures.call("Do", nil, func() error { f(); return nil })
	if errors.Is(err, errPanic) {
		r.releaseAfterPanic(wire.HandlerDo)
		return ErrGone
	}
	return err
}

// beginTask announces a function that no client has caused, and reports whether the room may still run it.
func (r *Room) beginTask() (active bool) {
	r.trace.begin(wire.HandlerDo, clientKey{}, 0)
	return r.inPhase(phaseActive)
}

func (r *Room) callRejoined() {
	r.failures.callTimer("Rejoined", wire.HandlerRejoined, func() { r.b.handlers.Rejoined(r) })
}

// returnCredit returns the flow control credit for an n-byte message to the node, even if the room has ended.
func (r *Room) returnCredit(att *attachment, n int) {
	r.mu.Lock()
	up := r.up
	same := r.uplinkAtt == att
	r.mu.Unlock()
	if same {
		up.Consumed(n)
		att.scheduleFlush()
	}
}

// callSave runs Handlers.Save. A room without a store stays, even after a panic.
func (r *Room) callSave() (content []byte, err error) {
	r.trace.begin(wire.HandlerSave, clientKey{}, 0)
	err = r.failures.callWithoutRecovery(handlerSave, func() (err error) {
		content, err = r.b.handlers.Save(r)
		return err
	})
	if r.stored == nil {
		return content, err
	}
	if errors.Is(err, errPanic) {
		r.reportUnsavable()
	} else if err == nil {
		err = r.unsavable.checkContent(content)
	}
	if err != nil {
		r.unsavable.saveFailed()
	}
	return content, err
}

// reportUnsavable is called when the room has been abandoned because it cannot be saved.
func (r *Room) reportUnsavable() {
	r.trace.reportFailure(wire.HandlerSave)
	r.unsavable.gaveUp()
}

// pendingAck is a cumulative acknowledgement that has not been sent.
type pendingAck struct {
	session *Session
	seq     uint64 // set by sendAcks
}

// sendAcks acknowledges the messages that the room has handled so far. In a stored room, that happens after their commit.
func (r *Room) sendAcks() {
	if len(r.pendingAcks) == 0 {
		return
	}
	for i, ack := range r.pendingAcks {
		r.pendingAcks[i].seq = ack.session.lastHandled
		ack.session.unacked = false
	}
	if r.commits.Uncommitted() {
		acks := slices.Clone(r.pendingAcks)
		r.commits.After(func(saved bool) {
			if saved {
				r.acknowledge(acks)
			}
		})
	} else {
		r.acknowledge(r.pendingAcks)
	}
	clear(r.pendingAcks)
	r.pendingAcks = r.pendingAcks[:0]
}

func (r *Room) acknowledge(acks []pendingAck) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ack := range acks {
		s := ack.session
		if s.att != r.att || r.att == nil || s.left {
			continue
		}
		s.sendLost(ack.seq)
		s.lastAcked.Store(ack.seq)           // store first, so that a duplicate never gets an older acknowledgement
		for _, channel := range s.channels { // any of them may belong to a dead connection
			r.up.Ack(channel, ack.seq)
		}
		r.att.scheduleFlush()
	}
}
