//go:build !linux

package loop

import (
	"net"
	"time"
)

// Group adopts no connection on this system.
type Group struct{}

// NewGroup returns a Group without loops.
func NewGroup(Config) *Group { return &Group{} }

func (*Group) Adopt(*net.TCPConn) *Socket { return nil }
func (*Group) Delay() time.Duration       { return 0 }
func (*Group) Close()                     {}

// Socket never exists on this system.
type Socket struct{ *net.TCPConn }

func (*Socket) TakeInput() bool             { return false }
func (*Socket) ExpectInput()                {}
func (*Socket) Park(func()) bool            { return false }
func (*Socket) LeaveLoop()                  {}
func (*Socket) FlushAfterTurn(Flusher, int) {}
