package room

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the room's two timeouts: how long its sessions wait for a backend, and when it tries a rejected path again.

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// holdStart returns the start of a new hold. A path to a peer stays ready while its backend is detached, so the sessions may
// have waited long before that backend is gone. They still get one grace period, in which the room can be placed again.
// The table may report the backend's end after the link has, so the start of a running hold can move back.
func (r *Room) holdStart() time.Time {
	if r.path == nil && r.pause.held && r.backendEnded() {
		if earliest := time.Now().Add(-max(r.env.Config.Hold-r.env.Config.Grace, 0)); earliest.After(r.pause.since) {
			return earliest
		}
		return r.pause.since
	}
	return time.Now()
}

func (r *Room) expireHold() {
	r.env.Stats.HoldsExpired.Add(1)
	if !r.env.Lease.Held() {
		r.closeSessions(refusalNoLease)
		return
	}
	r.registry.NoteRejection(r.App)
	if r.env.MayLog("hold", r.App.String()) {
		r.AfterUnlock(func() {
			r.env.Log.Warn("disconnecting clients: no backend was reachable within --hold; check 'trunkline backends' for absent or draining backends",
				"app", r.App.String(), "hold", r.env.Config.Hold)
		})
	}
	r.closeSessions(Refusal(wire.CodeNoBackend))
}

func (r *Room) endHold() {
	if len(r.sessions) > 0 {
		r.env.Stats.ObserveHold(time.Since(r.heldSince))
	}
	r.heldSince = time.Time{}
}

// BackOff delays the next attempt to open a path, with exponential backoff. A change of the room's row cancels the delay.
func (r *Room) BackOff() {
	if time.Since(r.retryAt) > maxBackoff {
		r.backoff = minBackoff
	} else {
		r.backoff = min(2*r.backoff, maxBackoff)
	}
	r.retryAt = time.Now().Add(r.backoff)
}

// resetTimer schedules an Update for when the backoff or Config.Hold expires, whichever comes first.
func (r *Room) resetTimer() {
	if r.timer != nil {
		r.timer.Stop()
		r.timer = nil
	}
	var next time.Time
	if !r.heldSince.IsZero() {
		next = r.heldSince.Add(r.env.Config.Hold)
	}
	if r.subscribed && r.backingOff && (next.IsZero() || r.retryAt.Before(next)) {
		next = r.retryAt
	}
	if !next.IsZero() {
		r.timer = time.AfterFunc(time.Until(next), func() {
			r.env.Go(func(context.Context) { r.Update(nil) })
		})
	}
}
