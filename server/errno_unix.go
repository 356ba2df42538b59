//go:build unix

package server

import "syscall"

// These errors say that a socket cannot be bound because its address is in use, is not on this machine, or has an unsupported family.
const (
	errAddrInUse          = syscall.EADDRINUSE
	errAddrNotAvailable   = syscall.EADDRNOTAVAIL
	errFamilyNotSupported = syscall.EAFNOSUPPORT
)
