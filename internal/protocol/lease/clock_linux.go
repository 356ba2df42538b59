package lease

import "golang.org/x/sys/unix"

const clockAwake, clockAlways = unix.CLOCK_MONOTONIC, unix.CLOCK_BOOTTIME
