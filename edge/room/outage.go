package room

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file times the outages of a room. The type outage decides, and the methods of Room below it gather its facts and carry
// out its decisions. They run in Room.Update, and never for a single message.

// WaitNoticeDelay is how long a room must have waited for its backend before its clients learn why. A new reason has the same delay.
const WaitNoticeDelay = 500 * time.Millisecond

// Hold is the report that Registry.OnHold gets at the start or the end of a wait for a room's backend. A session that leaves during the
// wait gets a separate end report.
type Hold struct {
	App      wire.AppID
	Room     wire.RoomID
	Sessions []entrance.SessionInfo // the waiting sessions of this node
	Since    time.Time
	Epoch    wire.Epoch // the epoch that served the sessions until Since
	Until    time.Time  // zero at the start
	Next     wire.Epoch // the epoch that serves them from Until, which may equal Epoch; 0 if they have ended instead

	// EpochEnded is true if the room has left Epoch. It is set only at the end of the whole room's wait, which may have no sessions left.
	EpochEnded bool
}

// An outage is a time in which a room does not serve its clients. It has three consequences:
//
//   - The hold closes the sessions and requests that have had no ready path for Config.Hold. CheckHold decides on it between the
//     steps of reconcile, because it must expire before the room opens another path.
//   - The pause is what Registry.OnHold reports. Unlike the hold, it also covers moves on command, the grace period on another
//     node, and the time in which the next backend loads the room.
//   - The notice tells the clients why they wait.
//
// Observe decides on the last two after reconcile has finished, so a path that is replaced within one Update causes neither.
// The zero value is a room without an outage. The room's lock guards all fields.
type outage struct {
	heldSince time.Time // start of the hold; zero while the room has a ready path, or has neither sessions nor requests

	pausedSince time.Time  // start of the pause; zero while the sessions are served, or there are none
	servedBy    wire.Epoch // the last epoch that has served the sessions; 0 if none has since the room was empty
	reported    bool       // the start of the running pause has been reported

	told      wire.WaitReason // the reason that the clients have learned
	noticeAt  time.Time       // when the clients are to learn another reason; zero unless a notice is pending
	noticeDue bool            // noticeAt has passed, and Notify has yet to be called; noticeAt is then zero

	timer   *time.Timer // nil while there is no deadline
	timerAt time.Time   // the deadline for which the timer is set; zero if there is none, or after Fired
}

// holdState is what CheckHold needs to know of a room: whether its clients wait for a ready path, whether its backend has ended, and the
// limit of the hold and the grace period.
type holdState struct {
	held         bool // the room has sessions or requests, and no ready path
	backendEnded bool // the room has no path, and the backend of its last one is gone for good
	limit, grace time.Duration
}

// holdAction is the result of CheckHold: whether to close the waiting clients, and whether their wait has ended.
type holdAction struct {
	expire bool          // close the sessions and requests
	ended  bool          // a hold is over
	lasted time.Duration // the length of that hold
}

// CheckHold times the hold, in which the room's clients wait for a ready path. It starts the hold when they begin to wait, and tells the
// caller to close them once the hold has reached its limit. When they no longer wait, it ends the hold and returns its duration.
func (o *outage) CheckHold(state holdState, now time.Time) holdAction {
	if !state.held {
		if !o.IsHolding() {
			return holdAction{}
		}
		lasted := now.Sub(o.heldSince)
		o.heldSince = time.Time{}
		return holdAction{ended: true, lasted: lasted}
	}

	if start := o.holdStart(state, now); !o.IsHolding() || start.Before(o.heldSince) {
		o.heldSince = start
	}
	return holdAction{expire: now.Sub(o.heldSince) >= state.limit}
}

// holdStart returns the time from which the clients' wait for a ready path counts against Config.Hold. That is now, unless the backend has
// ended during a reported pause. Then it is the start of that pause, but late enough to leave the sessions one grace period, in which the
// room can be placed again. A path to a peer stays ready while its backend is detached, so the sessions may have waited long by then.
//
// The table may report the backend's end after the link has, so the start of a running hold can move back.
func (o *outage) holdStart(state holdState, now time.Time) time.Time {
	if !state.backendEnded || !o.reported {
		return now
	}
	if earliest := now.Add(-max(state.limit-state.grace, 0)); earliest.After(o.pausedSince) {
		return earliest
	}
	return o.pausedSince
}

// IsHolding reports whether the room's sessions or requests are waiting for a ready path, so that Config.Hold is running out for them.
func (o *outage) IsHolding() bool { return !o.heldSince.IsZero() }

// IsPaused reports whether the room is in a pause, in which no backend serves its sessions.
func (o *outage) IsPaused() bool { return !o.pausedSince.IsZero() }

// Told returns the reason for the room's wait that its clients were last told, or wire.NotWaiting.
func (o *outage) Told() wire.WaitReason { return o.told }

// outageState is what Observe needs to know of a room: whether a backend serves and has accepted its sessions, its epoch and row, and any
// known reason to wait. The room's first session represents all of its sessions.
type outageState struct {
	hasSessions  bool
	served       bool // the session's messages reach a backend that has accepted it
	accepted     bool // the current backend has accepted the session
	everAccepted bool // some backend has accepted the session
	backendAcks  bool // the backend of the latest path accepts sessions explicitly

	epoch wire.Epoch      // of the latest path
	cause wire.WaitReason // the reason to wait that the node's lease or the path gives, if any

	// These fields are filled in only during a pause, and at its start and end.
	row    Row  // from the table
	noLink bool // the room has no path, and the row names another node
}

func (s *outageState) isPaused() bool { return s.hasSessions && !s.served }

type pauseReport uint8

const (
	reportNothing pauseReport = iota
	reportStart
	reportEnd
)

// outageAction is the result of Observe: what to report to Registry.OnHold, and whether to tell the clients why they wait.
type outageAction struct {
	report pauseReport
	hold   Hold // what to report, without the room and its sessions
	notify bool // tell the clients the new value of Told
}

// Observe starts the room's pause when no backend serves its sessions, and ends it when one does or they have left. It also schedules or
// cancels the notice that tells the clients why they wait. It returns what the caller must report, and whether to notify the clients now.
// They learn of the end of a wait at once, and of a reason after WaitNoticeDelay.
func (o *outage) Observe(state outageState, now time.Time) (action outageAction) {
	if state.isPaused() {
		action = o.continuePause(state, now)
	} else {
		action = o.endPause(state, now)
	}

	reason := o.waitReason(state)
	switch {
	case reason == o.told || reason == wire.NotWaiting:
		action.notify = o.tell(reason)
	case o.noticeAt.IsZero() && !o.noticeDue:
		o.noticeAt = now.Add(WaitNoticeDelay)
	}
	return action
}

func (o *outage) continuePause(state outageState, now time.Time) outageAction {
	if !o.IsPaused() {
		o.pausedSince = now
	}

	awaitsItsJoin := o.servedBy == 0 || state.backendAcks && !state.everAccepted
	if o.reported || awaitsItsJoin {
		return outageAction{}
	}
	o.reported = true
	return outageAction{report: reportStart, hold: o.Describe(time.Time{}, state.epoch)}
}

// endPause ends the pause once the sessions are served again or have all left, and remembers the epoch that now serves them. It returns a
// report of that end if the start was reported, or if the room has left the epoch that served it before.
func (o *outage) endPause(state outageState, now time.Time) (action outageAction) {
	if o.IsPaused() && o.servedBy != 0 {
		end := o.Describe(now, state.epoch)
		end.EpochEnded = !state.row.Placed() || state.row.Epoch != o.servedBy
		if o.reported || end.EpochEnded {
			action = outageAction{report: reportEnd, hold: end}
		}
	}

	o.pausedSince = time.Time{}
	o.reported = false
	o.servedBy = 0
	if state.hasSessions {
		o.servedBy = state.epoch
	}
	return action
}

// Describe returns the report of the room's current pause for Registry.OnHold: its start, the epoch before it, and the given end and epoch.
func (o *outage) Describe(until time.Time, next wire.Epoch) Hold {
	return Hold{Since: o.pausedSince, Epoch: o.servedBy, Until: until, Next: next}
}

// waitReason returns why the room's sessions wait, or wire.NotWaiting. A cause that the lease or the path gives comes first. Otherwise a
// paused room has no backend, is moving, has no link to its owner node, or is still loading.
func (o *outage) waitReason(state outageState) wire.WaitReason {
	switch {
	case !state.hasSessions:
		return wire.NotWaiting
	case state.cause != wire.NotWaiting:
		return state.cause
	case !o.IsPaused():
		return wire.NotWaiting
	case !state.row.Placed():
		return wire.WaitNoBackend
	case o.servedBy != 0 && state.row.Epoch != o.servedBy:
		return wire.WaitMoving
	case state.noLink:
		return wire.WaitNoLink
	case state.accepted: // the owner node slows this one session down
		return wire.NotWaiting
	case !state.everAccepted:
		return wire.WaitLoading
	}
	return wire.WaitNoBackend
}

// tell records reason as the one that the clients know for their wait, clears the pending notice, and reports whether the reason is new.
func (o *outage) tell(reason wire.WaitReason) (isNew bool) {
	isNew = reason != o.told
	o.told = reason
	o.noticeAt = time.Time{}
	o.noticeDue = false
	return isNew
}

// timerTarget is the interface through which an outage's timer calls its room when it fires, in the timer's own goroutine.
type timerTarget interface{ timerFired() }

// SetTimer sets the outage's timer to call target at the earliest of three deadlines: the end of the hold, the notice to the clients, and
// retryAt, which may be zero. Without any deadline, it stops the timer.
func (o *outage) SetTimer(holdLimit time.Duration, retryAt time.Time, target timerTarget) {
	next := earlier(o.noticeAt, retryAt)
	if o.IsHolding() {
		next = earlier(next, o.heldSince.Add(holdLimit))
	}
	if !next.IsZero() && next.Equal(o.timerAt) {
		return
	}

	if o.timer != nil {
		o.timer.Stop()
		o.timer = nil
	}
	o.timerAt = next
	if !next.IsZero() {
		o.timer = time.AfterFunc(time.Until(next), target.timerFired)
	}
}

// earlier returns the earlier of two deadlines. The zero time means none.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Fired records that the outage's timer has fired, so the caller must call SetTimer again. It reports whether the notice that tells the
// clients why they wait is now due, in which case the caller must also call Notify.
func (o *outage) Fired(now time.Time) (mustNotify bool) {
	o.timerAt = time.Time{}
	if o.noticeAt.IsZero() || now.Before(o.noticeAt) {
		return false
	}
	o.noticeAt = time.Time{}
	o.noticeDue = true
	return true
}

// Notify records the current reason for the room's wait as Told, and reports whether it is new, so that the caller must send it to the
// clients. It returns false if no notice is due, as when Observe has canceled it meanwhile.
func (o *outage) Notify(state outageState) (notify bool) {
	if !o.noticeDue {
		return false
	}
	return o.tell(o.waitReason(state))
}

// limitHold is the step of reconcile that closes the room's sessions and requests once they have had no ready path for Config.Hold, and
// reports whether it has closed them. If their wait has ended in time, it records the duration in the metrics.
func (r *Room) limitHold(pathReady bool) (expired bool) {
	held := len(r.sessions)+len(r.requests) > 0 && !pathReady
	if !held && !r.outage.IsHolding() { // avoids reading the clock in the usual Update
		return false
	}

	state := holdState{held: held, backendEnded: r.path == nil && r.backendEnded(), limit: r.env.Config.Hold, grace: r.env.Config.Grace}
	action := r.outage.CheckHold(state, time.Now())
	if action.ended && len(r.sessions) > 0 {
		r.env.Stats.ObserveHold(action.lasted)
	}
	if action.expire {
		r.expireHold()
	}
	return action.expire
}

func (r *Room) expireHold() {
	r.env.Stats.HoldsExpired.Add(1)
	if !r.env.Lease.Held() {
		r.closeSessions(refusalNoLease)
		return
	}

	r.registry.Waiters.NoteRejection(r.App)
	mayLog := r.env.MayLog("hold", r.App.String())
	if mayLog {
		r.AfterUnlock(func() {
			r.env.Log.Warn("disconnecting clients: no backend was reachable within --hold; check 'trunkline backends' for absent or draining backends",
				"app", r.App.String(), "hold", r.env.Config.Hold)
		})
	}
	r.closeSessions(Refusal(wire.CodeNoBackend))
}

// observeOutage reports the start or end of the room's wait for a backend to Registry.OnHold, and tells the clients of a change.
// It runs at the end of every Update.
func (r *Room) observeOutage() {
	action := r.outage.Observe(r.outageState(), time.Now())
	if action.report != reportNothing {
		changed := r.markHeld(action.report == reportStart) // an end omits the sessions that have joined during the pause
		r.reportHold(action.hold, changed...)
	}
	if action.notify {
		r.tellWait()
	}
}

func (r *Room) outageState() outageState {
	state := outageState{hasSessions: len(r.sessions) > 0, epoch: r.row.Epoch, backendAcks: r.row.acks()}
	if state.hasSessions {
		first := r.sessions[0]
		state.served = r.isServed(first)
		state.accepted = first.accepted
		state.everAccepted = first.everAccepted
		state.cause = r.causeOfWait()
	}
	if state.isPaused() || r.outage.IsPaused() {
		state.row = r.registry.Row(r.Key)
		state.noLink = r.path == nil && state.row.Node != r.env.Node
	}
	return state
}

func (r *Room) isServed(s *Session) bool {
	return !r.outage.IsHolding() && s.channel != nil && s.channel.Downlink() != nil && (s.accepted || !r.row.acks())
}

func (r *Room) causeOfWait() wire.WaitReason {
	permitted := r.checkPermit()
	switch {
	case !permitted:
		return wire.WaitNoQuorum
	case r.path != nil:
		return r.path.WaitReason()
	}
	return wire.NotWaiting
}

// setTimer sets the room's timer for its next deadline: the end of the hold, a notice to the clients, or the end of a backoff. The last
// counts only while the room is looking for a backend.
func (r *Room) setTimer() {
	var retryAt time.Time
	if r.subscribed {
		retryAt = r.backoff.RetryAt()
	}
	r.outage.SetTimer(r.env.Config.Hold, retryAt, r)
}

// timerFired reconciles the room in a new goroutine when one of its deadlines has passed, and tells the clients why they wait if that
// notice is due. The notices of many rooms are due at once, so each waits for an overload slot. The room's other deadlines are not delayed
// by that wait. It implements timerTarget.
func (r *Room) timerFired() {
	r.env.Go(func(context.Context) {
		r.Lock()
		mustNotify := r.outage.Fired(time.Now())
		if !mustNotify {
			r.updateAndUnlock(nil)
			return
		}

		r.setTimer()
		r.Unlock()

		r.env.Slots.Pass()
		r.Update(func() {
			notify := r.outage.Notify(r.outageState())
			if notify {
				r.tellWait()
			}
		})
	})
}

// markHeld marks all of the room's sessions as waiting for a backend, or as not waiting, and returns the clients whose mark has changed.
func (r *Room) markHeld(held bool) (changed []entrance.Out) {
	for _, s := range r.sessions {
		if s.held != held {
			s.held = held
			changed = append(changed, s.out)
		}
	}
	return changed
}

// reportLeave tells Registry.OnHold that the wait of one session has ended, because the session leaves while it waits for a backend.
func (r *Room) reportLeave(s *Session) {
	var next wire.Epoch
	if r.isServed(s) { // the room's pause lasts until its first session is served
		next = r.row.Epoch
	}
	r.reportHold(r.outage.Describe(time.Now(), next), s.out)
}

// reportHold calls Registry.OnHold, if set, with the report of a wait, to which it adds the room and the given clients. The call happens
// after the room is unlocked, because a client's Info makes a system call.
func (r *Room) reportHold(hold Hold, clients ...entrance.Out) {
	if r.registry.OnHold == nil {
		return
	}
	hold.App = r.App
	hold.Room = r.ID
	r.AfterUnlock(func() {
		for _, out := range clients {
			hold.Sessions = append(hold.Sessions, out.Info())
		}
		r.registry.OnHold(hold)
	})
}

func (r *Room) tellWait() {
	for _, s := range r.sessions {
		r.tellWaitTo(s.out)
	}
}

func (r *Room) tellWaitTo(out entrance.Out) {
	queued := out.ReportWait(r.outage.Told())
	if queued {
		r.FlushLater(out)
	}
}

// ToldWait returns the reason to wait that this node's clients have learned. It returns wire.NotWaiting if they know none, or r is nil.
// The caller must not hold the room's lock.
func (r *Room) ToldWait() wire.WaitReason {
	if r == nil {
		return wire.NotWaiting
	}
	r.Lock()
	defer r.Unlock()
	return r.outage.Told()
}
