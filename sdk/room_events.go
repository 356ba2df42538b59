package sdk

import (
	"cmp"
	"errors"
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// post queues an event and starts a worker if the room is idle. It returns false if the room has stopped.
func (r *Room) post(e event) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.postLocked(e)
}

func (r *Room) postLocked(e event) bool {
	first, queued := r.inbox.add(e, nil)
	if first {
		r.b.startWorker(r)
	}
	return queued
}

// startWorker hands r to a worker, which runs handlers until the inbox is empty.
func (b *Backend) startWorker(r *Room) {
	b.busyRooms.Add(1)
	select {
	case b.handoff <- r:
	default:
		b.wg.Go(func() { b.runWorker(r) })
	}
}

const maxIdleWorkers = 64

// runWorker drains r's inbox and then waits for another room. Reusing the goroutine avoids growing a new stack for each
// room.
func (b *Backend) runWorker(r *Room) {
	for {
		r.drainInbox()
		if b.idleWorkers.Add(1) > maxIdleWorkers {
			b.idleWorkers.Add(-1)
			return
		}
		select {
		case r = <-b.handoff:
			b.idleWorkers.Add(-1)
		case <-b.stopped:
			return
		}
	}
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
	if others := r.b.busyRooms.Add(-1) > 0; att != nil {
		att.flushOutput(others)
	}
}

// handleBatch runs the handlers of some events, which then share their acknowledgements and their commit.
func (r *Room) handleBatch(b batch) {
	now := lease.Now()
	ackedAt, advancedAt := now, now
	for i := range b.events {
		e := &b.events[i]
		waited := r.commits.Pause(now, e.message())
		if waited || !r.b.lease.HeldAt(now) {
			r.awaitLease()
		}
		r.prepare(e)
		if payload := b.arena[e.from:e.to:e.to]; r.unsavable.watches(e) {
			r.unsavable.watch(e, payload)
		} else {
			r.handleEvent(e, payload)
		}
		r.trace.end()
		if now = lease.Now(); now.Sub(ackedAt) > flushAfter {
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
		r.use.releaseIfUnused()
	case evAlarm:
		r.alarm.update()
	case evDo:
		e.done <- r.handleDo(e.do)
	case evMove:
		r.handleMove(e.att)
	case evTask:
		e.do()
	case evSave: // the batch ends with a call of Commits.Advance
	case evRelease:
		r.handleRelease(e.att)
	case evCommit:
		r.commitDetached(e.done)
	case evGone:
		r.handleGone(e.initialized)
	}
}

// handleRelease notifies the node after the last commit and response, because the node repeats every request that is still open.
func (r *Room) handleRelease(att *attachment) {
	r.beginRelease()
	r.alarm.freeze()
	r.commits.SaveWithRetries()
	r.sendAcks()
	if r.stored == nil && r.deleting.Load() {
		r.closeDeleted()
	}
	rests := r.stored != nil && r.stored.KnowsAlarm() && !r.moving
	deleted := r.isDeleted()
	release := func(up tunnel.Uplink) {
		if deleted && r.att.tun.SupportsAlarms() {
			up.ReportDeletion()
		}
		r.alarm.reminder.release(up, rests)
	}
	finished := r.requests.interrupt(false, true)
	r.commits.DelayRelease()
	if finished {
		r.closeLateSessions()
		r.withUplink(att, release)
		return
	}
	timeout := r.b.cfg.FinishWithin
	if r.moving || r.commits.Abandoned() {
		timeout = min(timeout, finishTimeout)
	}
	r.b.wg.Go(func() { // a detached handler may need the worker to finish
		r.requests.finishForRelease(timeout)
		r.withUplink(att, release)
	})
}

// initialize starts the room for an evNew or evLoad event, and reports the result to the node.
func (r *Room) initialize(e *event, data []byte) {
	if !r.inPhase(phaseLoading) {
		return
	}
	switch err := r.start(e.kind == evLoad, e.user, data); {
	case err == nil:
		accepted := false
		r.withUplink(e.att, func(up tunnel.Uplink) {
			if accepted = r.phase == phaseLoading; accepted {
				r.phase = phaseActive
				r.acceptedAt = time.Now()
				r.use.lastUsed = r.acceptedAt // a slow start must not use up ReleaseAfter
				up.Accept()
				r.requests.answerWakes()
				if r.deleting.Load() { // another goroutine has called Delete since start has checked
					r.releaseInOrder()
				}
			}
		})
		if accepted {
			r.use.unborn = false
			r.rejoins.start(e.kind == evLoad)
			r.alarm.start()
		} else { // the tunnel has closed, or the room was evicted meanwhile
			r.callGone()
		}
	case errors.Is(err, errLeft):
	case errors.Is(err, commit.ErrNotStored): // the node would repeat an unanswered wake
		r.withUplink(e.att, func(up tunnel.Uplink) {
			up.Accept()
			r.requests.answerWakes()
			r.alarm.reminder.release(up, true)
		})
	case errors.Is(err, commit.ErrEpochBehind): // the node places the room again, with a higher epoch
		r.withUplink(e.att, tunnel.Uplink.Release)
	default:
		code, reason := closeStatus(err, wire.CodeRoomNotFound, "")
		r.b.rejectRoom(r, e.att, code, reason)
		r.evict()
	}
}

// closeStatus returns the code and reason of a CloseError in err, or else the given ones.
func closeStatus(err error, code wire.Code, reason string) (wire.Code, string) {
	if chosen, ok := errors.AsType[*CloseError](err); ok {
		return chosen.Code, chosen.Reason
	}
	if mayPass(err) {
		return wire.CodeInternal, ""
	}
	return code, reason
}

// start runs Load or NewRoom, after the room's earlier backends are fenced and before its first commit.
func (r *Room) start(loading bool, user string, data []byte) error {
	if err := r.restore(loading); err != nil {
		return err
	}
	h, handlerName, handler := &r.b.handlers, "NewRoom", wire.HandlerCreate
	if loading {
		handlerName, handler = "Load", wire.HandlerLoad
	}
	r.trace.begin(handler, clientKey{}, 0)
	if r.awaitLease() != phaseLoading {
		return errLeft
	}
	r.use.unborn = !loading && r.commits.Saved() == nil
	err := r.guard().callWithoutRecovery(handlerName, func() error {
		switch {
		case loading && h.Load != nil:
			return h.Load(r)
		case h.NewRoom != nil:
			return h.NewRoom(r, user, data)
		}
		return nil
	})
	if _, intended := errors.AsType[*CloseError](err); err != nil && !intended && mayPass(err) { // any other error rejects the room
		r.trace.reportFailure(handler)
	}
	if err != nil || loading && r.commits.Saved() != nil && !r.deleting.Load() {
		return err
	}
	if r.awaitLease() != phaseLoading {
		r.callGone()
		return errLeft
	}
	firstCommit := r.commits.Save
	if loading && !r.deleting.Load() { // only a creator waits for the first commit
		firstCommit = r.commits.Start
	}
	if err := firstCommit(); err != nil {
		r.callGone()
		return r.failStart(err)
	}
	if r.isDeleted() {
		r.callGone()
		return &CloseError{Code: wire.CodeRoomNotFound, Reason: deletedReason}
	}
	return nil
}

// restore opens the room in the store, if the backend has one.
func (r *Room) restore(loading bool) error {
	if r.stored == nil && r.use.byWake { // the reminder must stay for a backend that has the store
		r.b.cfg.Log.Error("cannot load a room for its alarm; set BackendConfig.Store", "room", r.id)
		return &CloseError{Code: wire.CodeInternal, Reason: "the backend has no store"}
	}
	if r.stored == nil {
		return nil
	}
	purpose := commit.ToCreate
	if r.use.byWake {
		purpose = commit.ToWake
	} else if loading {
		purpose = commit.ToLoad
	}
	state, err := r.stored.Open(r.ctx, purpose)
	if errors.Is(err, commit.ErrEpochBehind) || errors.Is(err, commit.ErrNotStored) {
		return err
	}
	if err != nil {
		return r.failStart(err)
	}
	r.wasStored = state.Content != nil
	r.unsavable.start()
	r.rejoins.expect(state)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.name = cmp.Or(state.Name, r.name)
	r.alarm.current = state.Alarm
	r.alarm.saved = state.Alarm
	return nil
}

// failStart logs an error of the store, and returns the error for the room's clients.
func (r *Room) failStart(err error) error {
	r.b.cfg.Log.Error("cannot start a stored room", "room", r.id, "err", err)
	return &CloseError{Code: wire.CodeInternal, Reason: "the backend cannot use its store; try again"}
}

func (r *Room) handleDo(f func()) error {
	r.sendAcks() // the caller may close the tunnel as soon as Do returns
	r.trace.begin(wire.HandlerDo, clientKey{}, 0)
	if !r.inPhase(phaseActive) {
		return ErrGone
	}
	r.commits.BeginDo()
	err := r.guard().call("Do", nil, func() error { f(); return nil })
	if errors.Is(err, errPanic) {
		r.releaseAfterPanic(wire.HandlerDo)
		return ErrGone
	}
	return err
}

// returnCredit returns the flow control credit for an n-byte message to the node, even if the room has ended.
func (r *Room) returnCredit(att *attachment, n int) {
	r.mu.Lock()
	up, same := r.up, r.uplinkAtt == att
	r.mu.Unlock()
	if same {
		up.Consumed(n)
		att.scheduleFlush()
	}
}

// handleGone stops the room, and calls Gone if the room was initialized. It then unblocks any new room with the same ID.
func (r *Room) handleGone(initialized bool) {
	r.alarm.freeze()
	switch {
	case r.use.unborn || r.use.createCanceled.Load():
		r.commits.Close(commit.Discard)
	case initialized:
		r.commits.Close(commit.KeepChanges)
	default:
		r.commits.Close(commit.KeepLastCommit)
	}
	r.rejoins.stop()
	if initialized {
		r.callGone()
	}
	r.mu.Lock()
	r.inbox.stopped = true
	r.mu.Unlock()
	r.b.markFinished(r)
}

func (r *Room) callGone() {
	if r.b.handlers.Gone != nil {
		r.trace.begin(wire.HandlerRelease, clientKey{}, 0)
		if p := r.guard().catch("Gone", func() { r.b.handlers.Gone(r) }); p != nil {
			p.log(r, "Gone")
		}
	}
}

// callSave runs Handlers.Save. A room without a store stays, even after a panic.
func (r *Room) callSave() (content []byte, err error) {
	r.trace.begin(wire.HandlerSave, clientKey{}, 0)
	err = r.guard().callWithoutRecovery(handlerSave, func() (err error) {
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

var errLeft = errors.New("the room has left the backend before it was ready")
