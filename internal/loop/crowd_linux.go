package loop

import "time"

const (
	// collectFor is the least time from the start of one turn to that of the next, while the crowd is large.
	collectFor = 500 * time.Microsecond
	// A crowd is large if minCrowd different sockets have had events within one crowdPeriod, which makes two for each turn. A few clients
	// that each wait for a reply never count as one, because waiting for more of their input would only slow them down.
	crowdPeriod = 20 * collectFor
	minCrowd    = 40
)

// crowdMeter decides whether it pays to collect input before a turn.
type crowdMeter struct {
	period  uint32
	start   time.Time
	sockets int
	isLarge bool // refers to the period before the current one
}

func (m *crowdMeter) advance(now time.Time) {
	if age := now.Sub(m.start); age >= crowdPeriod {
		*m = crowdMeter{period: m.period + 1, start: now, isLarge: m.sockets >= minCrowd && age < 2*crowdPeriod}
	}
}

// count notes an event of the socket that owns lastPeriod.
func (m *crowdMeter) count(lastPeriod *uint32) {
	if *lastPeriod != m.period {
		*lastPeriod = m.period
		m.sockets++
	}
}
