package pipe

import (
	"time"

	"golang.org/x/sys/unix"
)

// sendQueue returns the zero value if the kernel has sent all that it has accepted, or if c is not a TCP connection.
func (c *Conn) sendQueue() (q sendQueue) {
	if c.Unsent() == 0 {
		return q
	}

	_ = c.raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil || info.Notsent_bytes == 0 {
			return
		}

		q.unsent = int(info.Notsent_bytes) + c.Pending()
		q.inFlight = int(info.Unacked) * int(info.Snd_mss)
		// The smoothed round trip does not rise while the peer is silent, so the time since its last ACK counts too.
		q.roundTrip = max(time.Duration(info.Rtt)*time.Microsecond, time.Duration(info.Last_ack_recv)*time.Millisecond)
	})
	return q
}
