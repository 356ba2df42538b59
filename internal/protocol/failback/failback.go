// Package failback has the rule for returning to a preferred place after a failover: wait until that place has stayed healthy,
// and double the wait after a setback. A place that flaps therefore causes fewer and fewer moves.
//
// Rooms follow the rule to their home, backends and clients to a nearer node, and the leader to its preferred region.
// Each of them has its own figures, and decides what counts as healthy and what as a setback.
//
// The package has no I/O and no clock, and starts no goroutines. Its types are not safe for concurrent use.
package failback

import (
	"cmp"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
)

// Wait is the time for which a place must have been healthy before the next return to it. It doubles with each setback, up to a limit.
type Wait struct {
	First time.Duration // the length before any setback
	Max   time.Duration // the greatest length

	setbacks   int       // since the last return that has lasted
	returnedAt time.Time // zero unless a return is in effect
}

// Length returns First, doubled for each setback, but at most Max.
func (w *Wait) Length() time.Duration { return backoff.Doubled(w.First, w.setbacks, w.Max) }

// SetBack counts one failed return, which doubles the wait up to Max.
func (w *Wait) SetBack() { w.setbacks++ }

// Returned records the time of a successful return to the preferred place. The return is in effect until Lost is called.
func (w *Wait) Returned(now time.Time) { w.returnedAt = now }

// HasReturned reports whether a return to the preferred place is in effect: Returned was called, and Lost was not called since.
func (w *Wait) HasReturned() bool { return !w.returnedAt.IsZero() }

// Lost records that the preferred place was lost again after a return. If the return has held for less than the duration lasting, the
// wait before the next return doubles, and otherwise it is reset to First. Without a return in effect, Lost does nothing.
func (w *Wait) Lost(now time.Time, lasting time.Duration) {
	if !w.HasReturned() {
		return
	}

	if now.Sub(w.returnedAt) < lasting {
		w.SetBack()
	} else {
		w.setbacks = 0
	}
	w.returnedAt = time.Time{}
}

// HealthySince maps each healthy place to the time since which it has been healthy without a break. A nil map has no healthy place.
type HealthySince[Place comparable] map[Place]time.Time

// Observe records which places are healthy now. A place that was healthy before keeps its start time, a new one gets the current time,
// and all other places are forgotten.
func (h *HealthySince[Place]) Observe(healthy []Place, now time.Time) {
	before := *h
	*h = make(HealthySince[Place], len(healthy))
	for _, place := range healthy {
		(*h)[place] = cmp.Or(before[place], now)
	}
}

// IsSteady reports whether place has been healthy for the whole wait.
func (h HealthySince[Place]) IsSteady(place Place, wait *Wait, now time.Time) bool {
	since, isHealthy := h[place]
	return isHealthy && now.Sub(since) >= wait.Length()
}
