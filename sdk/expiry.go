package sdk

import (
	"cmp"
	"sync/atomic"
	"time"
)

const (
	// idleRelease is the time without a request or a commit after which the backend releases a stored room that only requests have
	// loaded. BackendConfig.ReleaseAfter replaces it, if that is set.
	idleRelease = time.Minute
	// minUseCheck is the lower bound for the pause before a room that has callers or pending work is checked for release again.
	minUseCheck = 100 * time.Millisecond
)

// expiry has the idle timer that decides when to release a room that no Leave handler would release: one that only requests use, or one
// whose name an unknown client has made up. Without BackendConfig.ReleaseAfter, it does nothing for a room that was created, or loaded by a
// client with a token.
type expiry struct {
	releaseAfter time.Duration // from BackendConfig, or 0; never changes
	unwanted     atomic.Bool   // the room has accepted no one
	stays        atomic.Bool   // an unwanted room stays for its idle time, because a caller with a token has loaded it

	// These fields measure the room's idle time. Room.mu guards them, so the callers of the methods that use them must hold it.
	timer    *time.Timer // for the next check; nil if the room's release is up to the application
	lastUsed time.Time   // the room's start, or the end of its last session or request
}

// roomUse is a snapshot of the things that keep a room from being released: its callers, its pending work, whether the backend has a store,
// and the time of its last commit.
type roomUse struct {
	callers   int       // its sessions and open requests
	hasWork   bool      // its alarm or the next try of its posts is near, or nothing would wake it
	stored    bool      // the backend has a store
	writtenAt time.Time // its last commit that counts as a use, or zero
}

// start counts the room as used now, and starts its idle timer anew. The timer calls onDue, which must lead to a call of check.
func (e *expiry) start(onDue func()) {
	e.stop()
	e.lastUsed = time.Now()
	e.timer = time.AfterFunc(e.limit(), onDue)
}

// stop ends the idle timer, and so leaves the room's release to the application.
func (e *expiry) stop() {
	stopTimer(e.timer)
	e.timer = nil
}

func (e *expiry) limit() time.Duration { return cmp.Or(e.releaseAfter, idleRelease) }

// markNew marks a room that the store lacks as unwanted, which it is until it accepts a caller. If a caller with a token has loaded the
// room, it still stays for its idle time instead of being released at once.
func (e *expiry) markNew() {
	wasUnwanted := e.unwanted.Swap(true)
	e.stays.Store(!wasUnwanted)
}

func (e *expiry) leavesAtOnce() bool { return e.unwanted.Load() && !e.stays.Load() }

// markWanted clears the flag unwanted once the room has accepted a caller, so that it is no longer released as unwanted.
func (e *expiry) markWanted() { e.unwanted.Store(false) }

// joined marks a room that has accepted a session as wanted. Without BackendConfig.ReleaseAfter, it also ends the idle timer, because the
// session's Leave handler may release the room.
func (e *expiry) joined() {
	e.markWanted()
	if e.releaseAfter == 0 {
		e.stop()
	}
}

// lastRequestEnded restarts the room's idle time at the end of its last open request. It reports whether check must be called at once,
// which is so for an unwanted room that need not stay. Without an idle timer, it does nothing and returns false.
func (e *expiry) lastRequestEnded() (mustCheck bool) {
	if e.timer == nil {
		return false
	}
	e.lastUsed = time.Now()
	return e.leavesAtOnce()
}

// check reports whether the room must be released, because it has no caller and no pending work, and is unwanted or has been idle for too
// long. It also sets the timer for the next check. Without a store, only a room that must leave at once as unwanted expires, and check
// stops the timer of any other.
func (e *expiry) check(use roomUse) (expired bool) {
	unwanted := e.leavesAtOnce()
	if e.timer == nil || !unwanted && !use.stored { // without a store, a release would lose the content
		e.stop()
		return false
	}

	e.timer.Reset(max(e.limit(), minUseCheck))
	if use.callers > 0 {
		return false
	}

	idle := time.Since(e.lastUsed)
	if !unwanted && e.releaseAfter == 0 {
		// Without ReleaseAfter, a commit also counts as a use, so a room that keeps changing stays in memory.
		idle = min(idle, time.Since(use.writtenAt))
	}
	if left := e.limit() - idle; left > 0 && !unwanted {
		e.timer.Reset(left)
		return false
	}

	if use.hasWork {
		e.timer.Reset(min(max(e.limit(), minUseCheck), alarmNear))
		return false
	}
	return true
}
