//go:build !linux

package loop

import (
	"net"
	"time"
)

// Group is an empty stub for systems other than Linux. It runs no event loop, and takes over no connection.
type Group struct{}

// NewGroup returns a Group without loops.
func NewGroup(Config) *Group { return &Group{} }

func (*Group) Adopt(*net.TCPConn) *Socket { return nil }
func (*Group) Delay() time.Duration       { return 0 }
func (*Group) Close()                     {}

// Socket is a stub for systems other than Linux, so that callers compile. No Group ever returns one.
type Socket struct{ *net.TCPConn }

func (*Socket) TakeInput() bool             { return false }
func (*Socket) ExpectInput()                {}
func (*Socket) Park(func()) bool            { return false }
func (*Socket) LeaveLoop()                  {}
func (*Socket) FlushAfterTurn(Flusher, int) {}
