//go:build !windows

package neterr

import "syscall"

// The POSIX error numbers.
const (
	AddrInUse          = syscall.EADDRINUSE
	AddrNotAvailable   = syscall.EADDRNOTAVAIL
	BrokenPipe         = syscall.EPIPE
	ConnAborted        = syscall.ECONNABORTED
	ConnRefused        = syscall.ECONNREFUSED
	ConnReset          = syscall.ECONNRESET
	FamilyNotSupported = syscall.EAFNOSUPPORT
	NoBuffers          = syscall.ENOBUFS
	TooManyFiles       = syscall.EMFILE
)
