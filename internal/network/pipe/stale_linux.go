package pipe

import (
	"time"

	"golang.org/x/sys/unix"
)

// sendQueue asks the kernel for the connection's unsent bytes, its bytes in flight and its round trip, and counts the Conn's own pending
// bytes as unsent too. It returns the zero value if the kernel has sent all that it has accepted, or if c is not a TCP connection.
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
		// Take the longer of the smoothed round trip and the time since the last ACK. The former does not rise while the peer is silent.
		q.roundTrip = max(time.Duration(info.Rtt)*time.Microsecond, time.Duration(info.Last_ack_recv)*time.Millisecond)
	})
	return q
}
