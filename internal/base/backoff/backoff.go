// Package backoff computes pauses that double after each failure, up to a limit.
//
// The caller supplies the figures and does the waiting. The package has no clock, and starts no goroutines.
package backoff

import (
	"math/rand/v2"
	"time"
)

// Next returns the pause that follows previous. It is twice as long, but at least first and at most limit.
// A previous pause of 0 therefore starts a new series.
func Next(previous, first, limit time.Duration) time.Duration {
	return min(max(2*previous, first), limit)
}

// Doubled returns first, doubled the given number of times, but at most limit. It suits a caller that counts its failures.
func Doubled(first time.Duration, times int, limit time.Duration) time.Duration {
	pause := first
	for i := 0; i < times && pause < limit; i++ {
		pause *= 2
	}
	return min(pause, limit)
}

// Jitter returns a random time from half of pause up to pause, so that callers that have failed together do not retry together.
// It panics if pause is below 2 ns.
func Jitter(pause time.Duration) time.Duration {
	return pause/2 + rand.N(pause/2)
}

// Pause holds the length and the end of the latest pause in a series, for a caller that compares times instead of sleeping. The zero value
// is a pause that is already over.
type Pause struct {
	Length time.Duration // 0 before the first pause of a series
	End    time.Time
}

// StartNext begins the next pause of the series at the time now. It is twice as long as the last, but at least first and at most limit.
func (p *Pause) StartNext(now time.Time, first, limit time.Duration) {
	p.Length = Next(p.Length, first, limit)
	p.End = now.Add(p.Length)
}

// IsOver reports whether the pause has ended by the time now.
func (p Pause) IsOver(now time.Time) bool { return !now.Before(p.End) }
