package server

import "golang.org/x/sys/windows"

// The reasons why a socket cannot be bound. Package syscall has these names on Windows too, but no call returns its values.
const (
	errAddrInUse          = windows.WSAEADDRINUSE
	errAddrNotAvailable   = windows.WSAEADDRNOTAVAIL
	errFamilyNotSupported = windows.WSAEAFNOSUPPORT
)
