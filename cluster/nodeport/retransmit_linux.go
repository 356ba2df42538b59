package nodeport

import (
	"net"

	"golang.org/x/sys/unix"
)

// retransmitOften makes the kernel repeat a lost packet six times without backoff, while fewer than four packets are in flight.
// Heartbeats and renewals are such thin streams. With backoff, brief network failures can silence them for longer than a lease.
func retransmitOften(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { // the connection also works without the option
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
	})
}
