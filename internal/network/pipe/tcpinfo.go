package pipe

import (
	"cmp"
	"syscall"
	"time"
)

// Stats has the totals that the kernel or a transport keeps for a connection: its round-trip time, its bytes in both directions, and its
// sent and lost packets. An unknown value is 0.
type Stats struct {
	RTT                     time.Duration // round-trip time; for TCP, the lowest of the last five minutes
	BytesIn, BytesOut       uint64
	PacketsOut, PacketsLost uint64
}

// TCPInfo has the kernel's statistics for a TCP connection: its Stats, the times since its last sent data and its last acknowledgement, and
// whether it is closing.
type TCPInfo struct {
	Stats
	LastDataSent time.Duration // time since this end last sent data, or else since the kernel established the connection
	LastAck      time.Duration // time since the last acknowledgement
	Closing      bool          // the connection is no longer established
}

// Stats returns the connection's round-trip time, including any simulated delay, and its totals of bytes and packets. It supports TCP on
// Linux, and connections with a Stats method, and otherwise returns the zero value.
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

// RTT returns the connection's round-trip time from Stats. If that is unknown, it returns the simulated one, or else 0.
func (c *Conn) RTT() time.Duration { return cmp.Or(c.Stats().RTT, c.simulated.RoundTrip()) }

// PeerHasLeft reports whether the TCP connection is no longer established, even if some of its input is still unread. It is always false
// except for TCP on Linux.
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
