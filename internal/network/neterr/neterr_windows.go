package neterr

import "golang.org/x/sys/windows"

// The Winsock error numbers.
const (
	AddrInUse          = windows.WSAEADDRINUSE
	AddrNotAvailable   = windows.WSAEADDRNOTAVAIL
	BrokenPipe         = windows.WSAECONNABORTED // what a write returns after the peer has closed
	ConnAborted        = windows.WSAECONNABORTED
	ConnRefused        = windows.WSAECONNREFUSED
	ConnReset          = windows.WSAECONNRESET
	FamilyNotSupported = windows.WSAEAFNOSUPPORT
	NoBuffers          = windows.WSAENOBUFS
	TooManyFiles       = windows.WSAEMFILE
)
