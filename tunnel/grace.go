package tunnel

import (
	"math"
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has both ends of wire.FeatureGrace, with which a backend asks for a short grace period.

// MinGrace is the shortest grace period that a backend can get.
const MinGrace = 200 * time.Millisecond

// LeaseWithin returns the longest lease that ends before a grace period does, with a margin for clock drift.
func LeaseWithin(grace time.Duration) time.Duration { return grace / 10 * 9 }

// graceMs returns the value of wire.Extras.GraceMs.
func (r *Registration) graceMs() uint32 { return uint32(min(r.Grace.Milliseconds(), math.MaxUint32)) }

// graceOf reverses graceMs, and raises a request that is below the limit.
func graceOf(ms uint32) time.Duration {
	if ms == 0 {
		return 0
	}
	return max(time.Duration(ms)*time.Millisecond, MinGrace)
}

// leaseLimit returns the longest lease that fits the grace period for which the backend asks.
//
// Both ends apply it. A node of an older release grants more, and that lease would outlast the grace period at the backend's next node.
func (r *Registration) leaseLimit() time.Duration {
	if r.Grace == 0 {
		return lease.Forever
	}
	return LeaseWithin(r.Grace.Truncate(time.Millisecond))
}

// SupportsGrace reports whether the node supports wire.FeatureGrace.
func (a *Attachment) SupportsGrace() bool { return a.features&wire.FeatureGrace != 0 }
