package server

import "golang.org/x/sys/windows"

// These errors say that a socket cannot be bound because its address is in use, is not on this machine, or has an unsupported family.
// Package syscall has these names on Windows too, but no call returns its values.
const (
	errAddrInUse          = windows.WSAEADDRINUSE
	errAddrNotAvailable   = windows.WSAEADDRNOTAVAIL
	errFamilyNotSupported = windows.WSAEAFNOSUPPORT
)
