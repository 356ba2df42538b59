// Package homing decides when an SDK returns to a nearer node: which nodes it probes, and how long one must have been ready.
// sdk/js/backend/network/homing.js has the same rules.
//
// [Survey] (survey.go) has the results of one connection's probes, and [Backoff] (homing.go) the wait before the next return.
//
// The package has no I/O and no clock, and starts no goroutines. Its types are not safe for concurrent use.
package homing

import (
	"math/rand/v2"
	"time"
)

const (
	// Near is the smallest gain that is worth a move. An SDK whose round trip is no longer than this has no reason to probe.
	Near = 10 * time.Millisecond
	// Interval is the time between two rounds of probes, and the timeout of a probe.
	Interval = 2 * time.Second

	// A node must have been ready for steadyTime and a random part of spread, so that SDKs do not return all at once.
	steadyTime = 7 * time.Second
	spread     = 4 * time.Second
	// A return that lasts for less than lastingTime doubles steadyTime, up to maxDoublings times.
	lastingTime  = 2 * time.Minute
	maxDoublings = 5
)

// Nearer reports whether the round trip a is so much shorter than b that a move pays.
func Nearer(a, b time.Duration) bool { return b-a > max(Near, b/5) }

// FirstDelay returns the time from a connection's start to its first round. It is random, because SDKs lose a node together.
func FirstDelay() time.Duration { return Interval/2 + rand.N(Interval) }

// Backoff keeps an SDK from following a node that flaps. It outlives the SDK's connections. The zero value is ready for use.
type Backoff struct {
	doublings  int       // of steadyTime, since the last return that has lasted; at most maxDoublings
	returnedAt time.Time // zero unless the current connection is the result of a return
}

// Wait draws the time for which a node must have been ready before the next return.
func (b *Backoff) Wait() time.Duration { return steadyTime<<b.doublings + rand.N(spread) }

// Returned records a successful return.
func (b *Backoff) Returned(now time.Time) { b.returnedAt = now }

// Failed records a return that the node has refused.
func (b *Backoff) Failed() { b.doublings = min(b.doublings+1, maxDoublings) }

// Lost records that the connection has ended for another reason than a return.
func (b *Backoff) Lost(now time.Time) {
	if b.returnedAt.IsZero() {
		return
	}
	if now.Sub(b.returnedAt) < lastingTime {
		b.Failed()
	} else {
		b.doublings = 0
	}
	b.returnedAt = time.Time{}
}
