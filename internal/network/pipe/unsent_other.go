//go:build !linux

package pipe

import "net"

// LimitUnsent does nothing, because it is implemented only on Linux.
func LimitUnsent(net.Conn, int) {}

// Unsent returns 0, because it is implemented only on Linux.
func (c *Conn) Unsent() int { return 0 }
