// Package nearer decides when an SDK returns to a nearer node: which nodes it probes, and how long one must have been ready.
// sdk/js/backend/network/nearer.js has the same rules.
//
// [Survey] (survey.go) holds the results of one connection's probes, and [NewWait] (nearer.go) creates the wait before a return.
//
// The package has no I/O and no clock, and starts no goroutines. Its types are not safe for concurrent use.
package nearer

import (
	"math/rand/v2"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/failback"
)

const (
	// Near is the smallest gain in round trip that is worth a move to another node. An SDK within Near of its node need not probe.
	Near = 10 * time.Millisecond
	// Interval is the time between two rounds of probes, and the timeout of a probe.
	Interval = 2 * time.Second

	// An SDK returns to a nearer node once that node has been ready for steadyTime plus a random part of spread. The random part keeps the
	// SDKs from returning all at once.
	steadyTime = 7 * time.Second
	spread     = 4 * time.Second
	// Each setback, which is a return to a nearer node that fails or does not last, doubles steadyTime, up to maxSteadyTime.
	maxSteadyTime = 32 * steadyTime
	// LastingTime is how long the connection must last after a return to a nearer node. If it ends sooner, the next return waits longer.
	LastingTime = 2 * time.Minute
)

// Nearer reports whether the round trip a is so much shorter than b that a move is worthwhile: by more than Near and a fifth of b.
func Nearer(a, b time.Duration) bool { return b-a > max(Near, b/5) }

// FirstDelay returns the time from a connection's start to its first round of probes, between half an Interval and one and a half. It is
// random, because many SDKs lose a node at the same moment.
func FirstDelay() time.Duration { return Interval/2 + rand.N(Interval) }

// NewWait returns the backoff for how long a nearer node must be ready before a return, which grows from steadyTime to maxSteadyTime. It
// keeps an SDK from following a node that flaps, and the SDK keeps it across its connections.
func NewWait() failback.Wait { return failback.Wait{First: steadyTime, Max: maxSteadyTime} }

// DrawWait returns the time for which a node must have been ready before the next return, including the random part.
func DrawWait(wait *failback.Wait) time.Duration { return wait.Length() + rand.N(spread) }
