//go:build unix

package server

import (
	"math"
	"syscall"
)

// descriptorLimit returns the maximum number of open files and sockets.
func descriptorLimit() uint64 {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return math.MaxInt32
	}
	return r.Cur
}
