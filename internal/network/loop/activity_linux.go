package loop

import "time"

const (
	// collectFor is the least time from the start of a loop's turn to that of its next, while many sockets are active.
	collectFor = 500 * time.Microsecond
	// Many sockets are active if minActive different ones have had events within one activityPeriod, which is two sockets for each collectFor.
	// A few clients that each wait for a reply never count as many, because waiting for more of their input would only slow them down.
	activityPeriod = 20 * collectFor
	minActive      = 40
)

// activityMeter counts the different sockets that have had events in each activityPeriod. If the previous period had at least minActive, a
// loop lets their input gather before its next turn.
type activityMeter struct {
	period  uint32
	start   time.Time
	sockets int
	hasMany bool // refers to the period before the current one
}

func (m *activityMeter) advance(now time.Time) {
	if age := now.Sub(m.start); age >= activityPeriod {
		*m = activityMeter{period: m.period + 1, start: now, hasMany: m.sockets >= minActive && age < 2*activityPeriod}
	}
}

// count counts a socket as active, at most once in each period. lastPeriod is the socket's record of when it was last counted.
func (m *activityMeter) count(lastPeriod *uint32) {
	if *lastPeriod != m.period {
		*lastPeriod = m.period
		m.sockets++
	}
}
