//go:build linux || darwin

package lease

import (
	"time"

	"golang.org/x/sys/unix"
)

// timeSuspended returns how long the machine has been suspended since it booted: the lead of a clock that always runs over one that stops
// in a suspension. A pause between the readings of the two makes the result too small, so it uses the largest of three tries.
func timeSuspended() (suspended time.Duration) {
	for range 3 {
		var always, awake unix.Timespec
		if unix.ClockGettime(clockAlways, &always) == nil && unix.ClockGettime(clockAwake, &awake) == nil {
			suspended = max(suspended, time.Duration(always.Nano()-awake.Nano()))
		}
	}
	return suspended
}
