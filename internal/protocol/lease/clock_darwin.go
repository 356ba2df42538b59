package lease

import "golang.org/x/sys/unix"

const clockAwake, clockAlways = unix.CLOCK_UPTIME_RAW, unix.CLOCK_MONOTONIC_RAW
