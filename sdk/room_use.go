package sdk

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// idleRelease is how long a stored room that only requests have loaded stays without a request or a commit.
const idleRelease = time.Minute

// roomUse releases the rooms that no Leave handler would release: those that only requests use, and those that strangers have
// made up. It does nothing for a room that was created, or loaded by a client with a token.
type roomUse struct {
	room     *Room
	unwanted atomic.Bool // the room has admitted no one

	// Guarded by room.mu.
	timer    *time.Timer // nil if the room's release is up to the application
	lastUsed time.Time
}

// watch is called before the room is loaded for o.
func (u *roomUse) watch(o *tunnel.Session) {
	var join wire.JoinBody
	var head wire.RequestHead
	anonymous := join.Decode(o.Join) == nil && head.Decode(join.Request) == nil && head.Flags&wire.RequestAnonymous != 0
	if !anonymous && !o.IsRequest {
		return
	}
	u.room.mu.Lock()
	defer u.room.mu.Unlock()
	u.unwanted.Store(anonymous || o.IsRequest && u.room.b.handlers.Request == nil)
	u.lastUsed = time.Now()
	u.timer = time.AfterFunc(idleRelease, func() { u.room.post(event{kind: evUnused}) })
}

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
	if len(r.sessions)+len(r.requests.open) > 0 {
		u.timer.Reset(idleRelease)
		return false
	}
	if !unwanted {
		if left := idleRelease - min(time.Since(u.lastUsed), time.Since(r.stored.writtenAt)); left > 0 {
			u.timer.Reset(left)
			return false
		}
	}
	u.timer.Reset(idleRelease)
	return true
}
