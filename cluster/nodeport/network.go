package nodeport

import (
	"context"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
)

// Network creates the sockets between nodes. Tests replace it with a simulated network.
type Network interface {
	Listen(addr string) (net.Listener, error)
	ListenPacket(addr string) (net.PacketConn, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// These settings of TCP keepalive detect a dead peer within about 25 s. Raft, calls and links have shorter timeouts of their own.
const (
	keepAliveIdle     = 10 * time.Second
	keepAliveInterval = 5 * time.Second
	keepAliveCount    = 3
)

// OS returns the network of the operating system, whose TCP connections have keepalive turned on.
func OS() Network {
	alive := net.KeepAliveConfig{Enable: true, Idle: keepAliveIdle, Interval: keepAliveInterval, Count: keepAliveCount}
	return osNetwork{net.ListenConfig{KeepAliveConfig: alive}, net.Dialer{KeepAliveConfig: alive, Control: fakenet.RejectFakeTime}}
}

type osNetwork struct {
	listen net.ListenConfig
	dial   net.Dialer
}

func (m osNetwork) Listen(addr string) (net.Listener, error) {
	return m.listen.Listen(context.Background(), "tcp", addr)
}

func (m osNetwork) ListenPacket(addr string) (net.PacketConn, error) {
	return m.listen.ListenPacket(context.Background(), "udp", addr)
}

func (m osNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return m.dial.DialContext(ctx, "tcp", addr)
}
