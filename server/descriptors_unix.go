//go:build unix

package server

import (
	"math"
	"syscall"
)

// descriptorLimit returns the process's soft limit on open files and sockets, or math.MaxInt32 if it cannot be read.
func descriptorLimit() uint64 {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return math.MaxInt32
	}
	return r.Cur
}
