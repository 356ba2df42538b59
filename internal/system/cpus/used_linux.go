package cpus

import (
	"time"

	"golang.org/x/sys/unix"
)

// Used returns the processor time of all threads so far. It returns 0 on systems without a Quota.
func Used() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // every kernel has this clock
	return time.Duration(used.Nano())
}
