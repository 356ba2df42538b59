package cpus

import (
	"time"

	"golang.org/x/sys/unix"
)

// Used returns the processor time that all threads of this process have used so far. On systems other than Linux, it returns 0.
func Used() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // every kernel has this clock
	return time.Duration(used.Nano())
}
