//go:build !linux

package pipe

// unacked returns 0, because counting unacknowledged bytes is implemented only on Linux.
func (c *Conn) unacked() int { return 0 }

func (c *Conn) limitUnsent() {}
