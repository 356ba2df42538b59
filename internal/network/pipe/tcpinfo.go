package pipe

import (
	"cmp"
	"syscall"
	"time"
)

// Stats has the totals that the kernel or a transport keeps for a connection. An unknown value is 0.
type Stats struct {
	RTT                     time.Duration // round-trip time; for TCP, the lowest of the last five minutes
	BytesIn, BytesOut       uint64
	PacketsOut, PacketsLost uint64
}

// TCPInfo has the kernel's statistics for a TCP connection.
type TCPInfo struct {
	Stats
	LastDataSent time.Duration // time since this end last sent data, or else since the kernel established the connection
	LastAck      time.Duration // time since the last acknowledgement
	Closing      bool          // the connection is no longer established
}

// Stats returns the connection's totals. It supports TCP on Linux, and connections with a Stats method.
func (c *Conn) Stats() Stats {
	stats := c.transportStats()
	if stats != (Stats{}) {
		stats.RTT += c.simulated.RoundTrip()
	}
	return stats
}

func (c *Conn) transportStats() Stats {
	switch inner := c.Conn.(type) {
	case syscall.Conn:
		info, _ := TCPInfoOf(inner)
		return info.Stats
	case interface{ Stats() Stats }:
		return inner.Stats()
	}
	return Stats{}
}

// RTT returns Stats.RTT, or 0 if it is unknown.
func (c *Conn) RTT() time.Duration { return cmp.Or(c.Stats().RTT, c.simulated.RoundTrip()) }

// PeerHasLeft reports whether the connection has ended, even behind unread input. It supports only TCP on Linux.
func (c *Conn) PeerHasLeft() bool {
	tc, ok := c.Conn.(syscall.Conn)
	if !ok {
		return false
	}
	info, ok := TCPInfoOf(tc)
	return ok && info.Closing
}

// Undelivered returns the number of written bytes that the peer has not acknowledged. Outside Linux, it omits those in the kernel.
func (c *Conn) Undelivered() int { return c.Pending() + c.simulated.InFlight() + c.unackedBytes() }
