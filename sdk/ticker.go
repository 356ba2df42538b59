package sdk

import (
	"context"
	"time"
)

// ticker holds the interval, the timer and the times of the last and next tick for one call of Room.Every. The room's worker owns it, and
// has at most one of its ticks in the inbox.
type ticker struct {
	ctx      context.Context // ends when the ticks must stop
	interval time.Duration   // positive
	timer    *time.Timer     // queues the next tick; nil if a test steps the ticks
	last     time.Time       // the start of the last tick, or the call of Every
	due      time.Time       // of the next tick; a whole number of intervals after the call of Every
	meter    *tickMeter      // belongs to the room's activity
}

// begin stores now as the start of the latest tick. It returns the time since the previous tick's start, and how late this tick is.
func (t *ticker) begin(now time.Time) (elapsed, late time.Duration) {
	elapsed = now.Sub(t.last)
	t.last = now
	return elapsed, now.Sub(t.due)
}

// planNext advances t.due by whole intervals to the first time after now, and returns the time until then. It starts no timer.
func (t *ticker) planNext(now time.Time) time.Duration {
	wait := t.interval - now.Sub(t.due)%t.interval
	t.due = now.Add(wait)
	return wait
}
