//go:build !linux

package pipe

// unackedBytes returns 0, because counting unacknowledged bytes is implemented only on Linux.
func (c *Conn) unackedBytes() int { return 0 }

func (c *Conn) limitUnsent() {}
