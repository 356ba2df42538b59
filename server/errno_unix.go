//go:build unix

package server

import "syscall"

// The reasons why a socket cannot be bound.
const (
	errAddrInUse          = syscall.EADDRINUSE
	errAddrNotAvailable   = syscall.EADDRNOTAVAIL
	errFamilyNotSupported = syscall.EAFNOSUPPORT
)
