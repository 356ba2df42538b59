package sdk

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// idleRelease is how long a stored room that only requests have loaded stays without a request or a commit, unless
	// BackendConfig.ReleaseAfter is set.
	idleRelease = time.Minute
	// minUseCheck is the shortest pause before a room that cannot be released is checked again.
	minUseCheck = 100 * time.Millisecond
)

// roomUse releases the rooms that no Leave handler would release: those that only requests use, and those that strangers have
// made up. Without BackendConfig.ReleaseAfter, it does nothing for a room that was created, or loaded by a client with a token.
type roomUse struct {
	room     *Room
	unwanted atomic.Bool // the room has admitted no one
	byWake   bool        // a wake loads the room; constant once the worker runs

	// Nobody learns the ID of a room whose creation fails, so the store must not keep it.
	unborn         bool        // NewRoom has begun, but the room is not accepted; owned by the worker
	createCanceled atomic.Bool // the node has given up the creation

	// Guarded by room.mu.
	timer    *time.Timer // nil if the room's release is up to the application
	lastUsed time.Time
}

// watch is called before the room is loaded for o.
func (u *roomUse) watch(o *tunnel.Session) {
	var join wire.JoinBody
	var head wire.RequestHead
	if join.Decode(o.Join) != nil || head.Decode(join.Request) != nil {
		head.Flags = 0
	}
	anonymous := head.Flags&wire.RequestAnonymous != 0
	if !anonymous && !o.Kind.IsRequest() {
		return
	}
	u.byWake = o.Kind.IsRequest() && head.Flags&wire.RequestWake != 0
	u.unwanted.Store(!u.byWake && (anonymous || u.room.b.handlers.Request == nil))
	u.start()
}

// start begins to measure the room's idle time.
func (u *roomUse) start() {
	u.room.mu.Lock()
	defer u.room.mu.Unlock()
	u.stop()
	u.lastUsed = time.Now()
	u.timer = time.AfterFunc(u.limit(), func() { u.room.post(event{kind: evUnused}) })
}

func (u *roomUse) limit() time.Duration { return cmp.Or(u.room.b.cfg.ReleaseAfter, idleRelease) }

func (u *roomUse) admit() { u.unwanted.Store(false) }

// stop leaves the room's release to the application. The caller holds room.mu.
func (u *roomUse) stop() {
	if u.timer != nil {
		u.timer.Stop()
		u.timer = nil
	}
}

// lastRequestEnded is called with room.mu held.
func (u *roomUse) lastRequestEnded() {
	if u.timer == nil {
		return
	}
	if u.lastUsed = time.Now(); u.unwanted.Load() && u.room.phase <= phaseActive {
		u.room.postLocked(event{kind: evUnused})
	}
}

// releaseIfUnused runs on the room's worker, so no handler can be about to admit a caller.
func (u *roomUse) releaseIfUnused() {
	if u.isUnused() {
		_ = u.room.Release() // if the tunnel is down, the timer tries again
	}
}

func (u *roomUse) isUnused() bool {
	r := u.room
	r.mu.Lock()
	defer r.mu.Unlock()
	unwanted := u.unwanted.Load()
	if u.timer == nil || !unwanted && r.stored == nil { // without a store, a release would lose the content
		u.stop()
		return false
	}
	u.timer.Reset(max(u.limit(), minUseCheck))
	if len(r.sessions)+len(r.requests.open) > 0 {
		return false
	}
	idle := time.Since(u.lastUsed)
	if !unwanted && r.b.cfg.ReleaseAfter == 0 {
		idle = min(idle, time.Since(r.stored.WrittenAt))
	}
	if left := u.limit() - idle; left > 0 && !unwanted {
		u.timer.Reset(left)
		return false
	}
	if r.alarm.keepsRoom() {
		u.timer.Reset(min(max(u.limit(), minUseCheck), alarmNear))
		return false
	}
	return true
}
