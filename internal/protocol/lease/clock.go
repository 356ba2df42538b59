package lease

import (
	"sync/atomic"
	"time"
)

// jumpThreshold is the smallest jump of the wall clock that counts as a possible suspension.
const jumpThreshold = 10 * time.Millisecond

var system = newClock(timeSuspended)

// Now is like time.Now, but also advances while the machine is suspended. Use its results only for durations and deadlines.
func Now() time.Time {
	now := time.Now()
	if d := system.suspendedAt(now); d != 0 {
		return now.Add(d)
	}
	return now
}

// Suspended returns how long the machine has been suspended since this process started.
func Suspended() time.Duration { return system.suspendedAt(time.Now()) }

// clock measures how long the machine has been suspended, which Go's monotonic clock misses. That takes system calls, which are too slow
// for every message. A suspension also makes the wall clock jump ahead of the monotonic clock, so clock measures only after such a jump.
type clock struct {
	start   time.Time
	measure func() time.Duration
	atStart time.Duration
	last    atomic.Pointer[measurement]
}

type measurement struct{ wallLead, suspended time.Duration }

func newClock(measure func() time.Duration) *clock {
	c := &clock{start: time.Now(), measure: measure, atStart: measure()}
	c.last.Store(new(measurement))
	return c
}

func (c *clock) suspendedAt(now time.Time) time.Duration {
	return c.suspendedFor(time.Duration(now.UnixNano()-c.start.UnixNano()) - now.Sub(c.start))
}

// suspendedFor returns how long the machine has been suspended since the process started. It measures that anew only if the wall clock's
// lead over the monotonic clock has jumped since the last measurement, and otherwise returns the last result.
func (c *clock) suspendedFor(wallLead time.Duration) time.Duration {
	last := c.last.Load()
	if (wallLead - last.wallLead).Abs() < jumpThreshold {
		return last.suspended
	}

	next := &measurement{wallLead, last.suspended}
	if suspended := c.measure() - c.atStart; suspended-last.suspended >= jumpThreshold {
		next.suspended = suspended
	}
	c.last.CompareAndSwap(last, next)
	return next.suspended
}
