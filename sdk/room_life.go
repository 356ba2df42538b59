package sdk

import (
	"cmp"
	"errors"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the steps of a room's life in their order: its start, the loss of its tunnel, its expiry, move or release, and its
// end.

// loadFor runs on the tunnel's reader before the room is loaded for o.
func (r *Room) loadFor(o *tunnel.Session) {
	var join wire.JoinBody
	var head wire.RequestHead
	if err := join.Decode(o.Join); err == nil {
		if err := head.Decode(join.Request); err != nil {
			head.Flags = 0
		}
	}
	anonymous := head.Flags&wire.RequestAnonymous != 0
	if !anonymous && !o.Kind.IsRequest() {
		return
	}
	r.life.byWake = o.Kind.IsRequest() && head.Flags&wire.RequestWake != 0
	r.expiry.unwanted.Store(!r.life.byWake && (anonymous || r.b.handlers.Request == nil))
	r.startExpiry()
}

var errLeft = errors.New("the room has left the backend before it was ready")

// initialize starts the room for an evNew or evLoad event, and reports the result to the node.
func (r *Room) initialize(e *event, data []byte) {
	if !r.inPhase(phaseLoading) {
		return
	}
	err := r.start(e.kind == evLoad, e.user, data)
	if errors.Is(err, errLeft) {
		return
	}
	switch {
	case err == nil:
		r.accept(e.att, e.kind == evLoad)
	case errors.Is(err, commit.ErrNotStored): // the node would repeat an unanswered wake
		r.withUplink(e.att, func(up tunnel.Uplink) {
			up.Accept()
			r.requests.answerWakes()
			r.alarm.reminder.release(up, true, r.alarm.saved.Time)
		})
	case errors.Is(err, commit.ErrEpochBehind): // the node places the room again, with a higher epoch
		r.withUplink(e.att, tunnel.Uplink.Release)
	default:
		code, reason := closeStatus(err, wire.CodeRoomNotFound, "")
		r.b.rejectRoom(r, func() { r.withUplink(e.att, func(up tunnel.Uplink) { up.Refuse(code, reason) }) })
		r.evict()
	}
}

// accept makes a room active whose start has succeeded, unless its tunnel has closed or it was evicted meanwhile.
func (r *Room) accept(att *attachment, loaded bool) {
	accepted := false
	r.withUplink(att, func(up tunnel.Uplink) {
		accepted = r.life.activate()
		if !accepted {
			return
		}
		r.expiry.lastUsed = r.life.acceptedAt // a slow start must not use up ReleaseAfter
		up.Accept()
		r.requests.answerWakes()
		if r.deletion.isAsked() { // another goroutine has called Delete since start has checked
			r.releaseInOrder()
		}
	})
	if !accepted {
		r.callGone()
		return
	}
	r.rejoins.start(loaded, r.b.cfg.RejoinWait)
	r.alarm.start(r.b.handlers.Alarm != nil)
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
	h := &r.b.handlers
	handlerName := "NewRoom"
	handler := wire.HandlerCreate
	if loading {
		handlerName = "Load"
		handler = wire.HandlerLoad
	}
	r.trace.begin(handler, clientKey{}, 0)
	current := r.worker.awaitLease()
	if current != phaseLoading {
		return errLeft
	}
	r.life.unborn = !loading && r.commits.Saved() == nil
	err := r.failures.callWithoutRecovery(handlerName, func() error {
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
	if err != nil || loading && r.commits.Saved() != nil && !r.deletion.isAsked() {
		return err
	}
	current = r.worker.awaitLease()
	if current != phaseLoading {
		r.callGone()
		return errLeft
	}
	if err := r.commitFirst(loading); err != nil {
		r.callGone()
		return r.failStart(err)
	}
	if r.deletion.isDone() {
		r.callGone()
		return &CloseError{Code: wire.CodeRoomNotFound, Reason: deletedReason}
	}
	return nil
}

// restore opens the room in the store, if the backend has one.
func (r *Room) restore(loading bool) error {
	if r.stored == nil && r.life.byWake { // the reminder must stay for a backend that has the store
		r.b.cfg.Log.Error("cannot load a room for its alarm; set BackendConfig.Store", "room", r.id)
		return &CloseError{Code: wire.CodeInternal, Reason: "the backend has no store"}
	}
	if r.stored == nil {
		return nil
	}
	state, err := r.stored.Open(r.life.ctx, r.life.purpose(loading))
	if errors.Is(err, commit.ErrEpochBehind) || errors.Is(err, commit.ErrNotStored) {
		return err
	}
	if err != nil {
		return r.failStart(err)
	}
	r.deletion.wasStored = state.Content != nil
	r.unsavable.start()
	r.rejoins.expect(state)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.name = cmp.Or(state.Name, r.name)
	r.alarm.restore(state.Alarm)
	return nil
}

// commitFirst makes a room's first commit, if the backend has a store.
func (r *Room) commitFirst(loading bool) error {
	if r.stored == nil {
		return nil
	}
	if loading && !r.deletion.isAsked() { // only a creator waits for the first commit
		return r.stored.Start()
	}
	return r.stored.Save()
}

// failStart logs an error of the store, and returns the error for the room's clients.
func (r *Room) failStart(err error) error {
	r.b.cfg.Log.Error("cannot start a stored room", "room", r.id, "err", err)
	return &CloseError{Code: wire.CodeInternal, Reason: "the backend cannot use its store; try again"}
}

// resume moves the room to a new tunnel.
func (r *Room) resume(att *attachment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.useTunnel(att)
	r.channels = nil
	r.alarm.reminder.resume()
}

// suspend detaches the room from a closed tunnel. If the room is not active, suspend evicts it and returns false.
func (r *Room) suspend() (keep bool) {
	r.mu.Lock()
	r.att = nil
	r.requests.dropAll()
	keep = r.life.phase == phaseActive
	r.mu.Unlock()
	if !keep {
		r.evict()
	}
	return keep
}

// startExpiry begins to measure the room's idle time.
func (r *Room) startExpiry() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expiry.start(func() { r.worker.post(event{kind: evUnused}) })
}

// releaseIfUnused runs on the room's worker, so no handler can be about to accept a caller.
func (r *Room) releaseIfUnused() {
	r.mu.Lock()
	use := roomUse{callers: len(r.sessions.open) + len(r.requests.open), alarmKeeps: r.alarm.keepsRoom()}
	if r.stored != nil {
		use.stored = true
		use.writtenAt = r.stored.WrittenAt
	}
	expired := r.expiry.check(use)
	r.mu.Unlock()
	if expired {
		_ = r.Release() // if the tunnel is down, the timer tries again
	}
}

// handleMove saves the room, reports each client's last handled message, and releases the room.
func (r *Room) handleMove(att *attachment) {
	if !r.isActiveOn(att) {
		return
	}
	r.worker.sendAcks()
	if err := r.saveForMove(); err != nil {
		r.b.cfg.Log.Error("cannot save room "+r.id.String()+", so the room does not move", "err", err)
		r.withUplink(att, tunnel.Uplink.SaveFailed)
		if r.commits.Abandoned() { // the room could never commit again
			r.releaseOrEvict()
		}
		return
	}
	if !r.isActiveOn(att) {
		return
	}
	r.withUplink(att, func(up tunnel.Uplink) {
		for client, seq := range r.sessions.lastHandled {
			if seq > 0 {
				up.Handled(tunnel.Handled{User: client.User, Client: client.ID, Seq: seq})
			}
		}
	})
	err := r.Release() // fails only if the tunnel or the room has just ended, which also ends the move
	r.life.moving = err == nil
}

// saveForMove commits a stored room. Without a store it only calls Handlers.Save, which then stores the content itself.
func (r *Room) saveForMove() (err error) {
	if r.stored != nil {
		return r.stored.Save()
	}
	if r.b.handlers.Save != nil {
		_, err = r.callSave()
	}
	return err
}

// Release removes the room from this backend. Save the room's data first. No further Join or Message handlers run, and Gone
// is called once the node confirms the release. When a client connects again, any of the app's backends may load the room.
//
// With BackendConfig.Store, the backend saves the room before it notifies the node. Responses that have begun get up to
// 3 seconds to finish. The room's alarm stays set, and loads the room again.
//
// Release returns [ErrDetached] while the tunnel is down. It returns [ErrGone] if the room is still loading or has already
// left.
func (r *Room) Release() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.life.phase != phaseActive:
		return ErrGone
	case r.att == nil:
		return ErrDetached
	}
	if r.stored != nil || len(r.requests.open) > 0 {
		r.releaseInOrder()
		return nil
	}
	r.life.leave(phaseReleasing)
	r.up.Release()
	if !r.worker.inbox.running {
		r.att.flushOutput(false)
	}
	return nil
}

// releaseInOrder leaves the release to the room's worker. The caller holds r.mu.
func (r *Room) releaseInOrder() {
	r.life.leave(phaseSaving)
	r.worker.postLocked(event{kind: evRelease, att: r.att})
}

// releaseAfterPanic tells the node which handler has failed, and releases the room, because its state may be inconsistent.
func (r *Room) releaseAfterPanic(handler wire.Handler) {
	r.trace.reportFailure(handler)
	r.releaseOrEvict()
}

// releaseOrEvict gives up the room, even while the tunnel is down.
func (r *Room) releaseOrEvict() {
	if err := r.Release(); err != nil && !r.inPhase(phaseSaving) {
		r.b.removeRoom(r)
		r.evict()
	}
}

// beginRelease records that a leaving room serves its sessions no more, until it is gone. An empty room keeps nobody waiting.
func (r *Room) beginRelease() {
	if r.hasSessions() {
		r.beginStall(&stallRelease)
	}
}

// handleRelease notifies the node after the last commit and response, because the node repeats every request that is still open.
func (r *Room) handleRelease(att *attachment) {
	r.beginRelease()
	r.alarm.freeze()
	r.commits.SaveWithRetries()
	r.worker.sendAcks()
	if r.stored == nil && r.deletion.isAsked() {
		r.closeDeleted()
	}
	rests := r.stored != nil && r.stored.KnowsAlarm() && !r.life.moving
	deleted := r.deletion.isDone()
	release := func(up tunnel.Uplink) {
		if deleted && r.att.tun.SupportsAlarms() {
			up.ReportDeletion()
		}
		r.alarm.reminder.release(up, rests, r.alarm.saved.Time)
	}
	finished := r.requests.interrupt(false, true)
	r.commits.DelayRelease()
	if finished {
		r.deletion.closeLateSessions(&r.sessions, &r.requests)
		r.withUplink(att, release)
		return
	}
	timeout := r.b.cfg.FinishWithin
	if r.life.moving || r.commits.Abandoned() {
		timeout = min(timeout, finishTimeout)
	}
	r.b.workers.Go(func() { // a detached handler may need the worker to finish
		r.requests.finishForRelease(timeout, &r.sessions)
		r.withUplink(att, release)
	})
}

// evict ends the room on this backend. It discards the sessions and queues the call to Gone.
func (r *Room) evict() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.life.phase == phaseGone {
		return
	}
	initialized := r.life.phase != phaseLoading
	r.life.leave(phaseGone)
	r.sessions.dropAll()
	r.worker.postLocked(event{kind: evGone, initialized: initialized})
	r.att = nil
	r.requests.dropAll()
	r.expiry.stop()
	r.alarm.stop()
}

// handleGone stops the room, and calls Gone if the room was initialized. It then unblocks any new room with the same ID.
func (r *Room) handleGone(initialized bool) {
	r.alarm.freeze()
	r.commits.Close(r.life.ending(initialized))
	r.rejoins.stop()
	if initialized {
		r.callGone()
	}
	r.mu.Lock()
	r.worker.inbox.stopped = true
	r.mu.Unlock()
	r.b.markFinished(r)
}

func (r *Room) callGone() {
	if r.b.handlers.Gone != nil {
		r.trace.begin(wire.HandlerRelease, clientKey{}, 0)
		p := r.failures.catch("Gone", func() { r.b.handlers.Gone(r) })
		if p != nil {
			p.log(&r.roomEnv, "Gone")
		}
	}
}
