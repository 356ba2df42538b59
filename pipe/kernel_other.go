//go:build !linux

package pipe

// unacked returns 0, because only Linux reports unacknowledged bytes.
func (c *Conn) unacked() int { return 0 }

func (c *Conn) limitUnsent() {}
