package pipe

import (
	"net"
	"time"
)

// TCPInfo holds the kernel's statistics for a TCP connection.
type TCPInfo struct {
	LastAck time.Duration // time since the last acknowledgement
	RTT     time.Duration // smoothed round-trip time
}

// RTT returns the smoothed round-trip time, or 0 if it is unknown. It supports TCP and connections with an RTT method.
func (c *Conn) RTT() time.Duration {
	switch inner := c.Conn.(type) {
	case *net.TCPConn:
		info, _ := TCPInfoOf(inner)
		return info.RTT
	case interface{ RTT() time.Duration }:
		return inner.RTT()
	}
	return 0
}
