package netsim

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
)

const (
	maxInFlight   = 16 << 20        // Write blocks while more than this many bytes are in flight
	writeOverhead = 128             // bytes that each write counts in addition, so that tiny ones are bounded too
	lingerTimeout = 5 * time.Second // time allowed to deliver a closed connection's remaining data
)

// Network is the interface through which a node listens and dials, so that a simulation can wrap its sockets.
type Network interface {
	Listen(addr string) (net.Listener, error)
	ListenPacket(addr string) (net.PacketConn, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// From is a Network that dials from a given IP address, so that a listener can tell its loopback peers apart. They would
// otherwise all connect from 127.0.0.1.
type From struct {
	Network
	IP net.IP
}

// Dial opens a TCP connection from f.IP.
func (f From) Dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: f.IP}, Control: fakenet.RejectFakeTime}
	return d.DialContext(ctx, "tcp", addr)
}

// Delayed is a Network whose connections and packet sockets delay outgoing data by half the round-trip time to its destination. Incoming
// data is not delayed.
type Delayed struct {
	Network
	// RTT returns the round-trip time to an IP address.
	RTT func(ip string) time.Duration
}

func (d Delayed) oneWayDelay(to net.Addr) time.Duration {
	host, _, _ := net.SplitHostPort(to.String())
	return d.RTT(host) / 2
}

// Dial connects to addr and waits one round-trip time to simulate the handshake. The returned connection delays its writes.
func (d Delayed) Dial(ctx context.Context, addr string) (net.Conn, error) {
	nc, err := d.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	oneWay := d.oneWayDelay(nc.RemoteAddr())
	if !chans.Sleep(ctx, 2*oneWay) {
		_ = nc.Close()
		return nil, ctx.Err()
	}
	return delayWrites(nc, oneWay), nil
}

// Listen listens on addr. Writes on accepted connections are delayed.
func (d Delayed) Listen(addr string) (net.Listener, error) {
	ln, err := d.Network.Listen(addr)
	if err != nil {
		return nil, err
	}
	return listener{ln, d}, nil
}

// ListenPacket returns a socket that delays outgoing packets.
func (d Delayed) ListenPacket(addr string) (net.PacketConn, error) {
	pc, err := d.Network.ListenPacket(addr)
	if err != nil {
		return nil, err
	}
	return packetConn{pc, d}, nil
}

type listener struct {
	net.Listener
	network Delayed
}

func (l listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return delayWrites(nc, l.network.oneWayDelay(nc.RemoteAddr())), nil
}

type packetConn struct {
	net.PacketConn
	network Delayed
}

// WriteTo reports success at once, and sends a copy of the packet after half the round-trip time. If that fails, the packet is lost.
func (p packetConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	b = bytes.Clone(b)
	time.AfterFunc(p.network.oneWayDelay(addr), func() { _, _ = p.PacketConn.WriteTo(b, addr) })
	return len(b), nil
}

// delayedConn is a net.Conn whose writes reach the wrapped connection in order after a simulated delay, through a Link. It limits the bytes
// in flight, and does not delay reads.
type delayedConn struct {
	net.Conn
	link *Link
	path func() Path

	mu       sync.Mutex
	changed  sync.Cond
	inFlight int
	err      error
}

func delayWrites(nc net.Conn, oneWay time.Duration) net.Conn {
	if oneWay <= 0 {
		return nc
	}
	return newDelayedConn(nc, func() Path { return Path{Delay: oneWay} })
}

func newDelayedConn(nc net.Conn, path func() Path) *delayedConn {
	c := &delayedConn{Conn: nc, link: NewLink(rand.Uint64()), path: path}
	c.changed.L = &c.mu
	return c
}

// send calls deliver after the current delay of the simulated network, and after all earlier deliveries. It returns without waiting.
func (c *delayedConn) send(deliver func()) {
	c.link.SetPath(c.path())
	c.link.sendReliably(deliver)
}

func (c *delayedConn) bytesInFlight() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.inFlight
}

func (c *delayedConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.inFlight > maxInFlight && c.err == nil {
		c.changed.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}

	b = bytes.Clone(b)
	size := len(b) + writeOverhead
	c.inFlight += size
	c.send(func() {
		_, err := c.Conn.Write(b)
		c.completeWrite(size, err)
	})
	return len(b), nil
}

// completeWrite subtracts n from the bytes in flight and wakes blocked writers. A non-nil err makes all later writes fail.
func (c *delayedConn) completeWrite(n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inFlight -= n
	c.err = cmp.Or(c.err, err)
	c.changed.Broadcast()
}

// Close interrupts reads and fails further writes immediately, and returns without waiting. The socket closes after the data in flight has
// been delivered, for which the peer has the path's delays plus lingerTimeout.
func (c *delayedConn) Close() error {
	c.completeWrite(0, net.ErrClosed)
	c.interrupt()
	c.send(func() { _ = c.Conn.Close() })
	return nil
}

// interrupt sets the socket's deadlines so that reads fail at once, and the peer has only the path's longest delay plus lingerTimeout to
// take the data in flight.
func (c *delayedConn) interrupt() {
	p := c.path()
	_ = c.Conn.SetWriteDeadline(time.Now().Add(p.Delay + p.Jitter + p.resendDelay() + lingerTimeout))
	_ = c.Conn.SetReadDeadline(time.Unix(1, 0))
}

// CloseWrite half-closes the connection after the data in flight has been delivered. It returns without waiting for that.
func (c *delayedConn) CloseWrite() error {
	c.send(func() { _ = closeWrite(c.Conn) })
	return nil
}

// closeWrite half-closes nc, or closes it fully if it cannot do that.
func closeWrite(nc net.Conn) error {
	if half, ok := nc.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nc.Close()
}

// SetDeadline sets only the read deadline, because a write deadline would also discard data in flight.
func (c *delayedConn) SetDeadline(t time.Time) error { return c.Conn.SetReadDeadline(t) }

func (c *delayedConn) SetWriteDeadline(time.Time) error { return nil }
