package memnet

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Loopback returns the only host of a new network. Its address is 127.0.0.1.
func Loopback() *Host { return New(1).Host("localhost", "127.0.0.1") }

// testHosts has the fakenet.Host of each *testing.T that Test is running.
var testHosts sync.Map

// Test runs test in fake time, on a [Loopback] host of its own. The functions that take a test open their sockets there. For all other
// tests they open real sockets, so one fixture serves tests in fake time, tests of the system and benchmarks.
func Test(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		testHosts.Store(t, Loopback())
		t.Cleanup(func() {
			time.Sleep(time.Minute) // closed connections linger, and the clock stops when the test ends
			testHosts.Delete(t)
		})
		test(t)
	})
}

// HostOf returns the host of a test that [Test] runs, or nil for the operating system.
func HostOf(t testing.TB) fakenet.Host {
	value, _ := testHosts.Load(t)
	host, _ := value.(fakenet.Host)
	return host
}

// Context returns the test's context, for a node or a backend that runs on the test's host.
func Context(t testing.TB) context.Context { return fakenet.WithHost(t.Context(), HostOf(t)) }

// DialFunc returns a function for the field Dial of a client. It returns nil, the client's default, for the operating system.
func DialFunc(t testing.TB) func(ctx context.Context, network, addr string) (net.Conn, error) {
	host := HostOf(t)
	if host == nil {
		return nil
	}
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return host.Dial(ctx, addr) }
}

// Listen listens on a free port of the test's host, until the test ends.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	ln, err := cmp.Or(HostOf(t), fakenet.OS).Listen("127.0.0.1:0")
	testenv.Check(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

// HalfCloser is a TCP connection or a stream in memory.
type HalfCloser interface {
	net.Conn
	CloseWrite() error
}

// Dial connects to an address on the test's host, until the test ends.
func Dial(t testing.TB, addr string) HalfCloser {
	t.Helper()
	nc, err := cmp.Or(HostOf(t), fakenet.OS).Dial(context.Background(), addr)
	testenv.Check(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return nc.(HalfCloser)
}

// Pair returns both ends of a connection on the test's host, which close when the test ends.
func Pair(t testing.TB) (accepted, dialed HalfCloser) {
	t.Helper()
	ln := Listen(t)
	defer ln.Close()

	dialed = Dial(t, ln.Addr().String())
	nc, err := ln.Accept()
	testenv.Check(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return nc.(HalfCloser), dialed
}

// Reset closes a TCP connection or a stream in memory, so that the peer gets an error instead of the end of the stream.
func Reset(nc net.Conn) {
	switch c := nc.(type) {
	case *net.TCPConn:
		_ = c.SetLinger(0)
	case *conn:
		c.stream.net.mu.Lock()
		c.stream.reset(errReset)
		c.stream.net.mu.Unlock()
	}
	_ = nc.Close()
}

// Unbuffered changes the test's later connections in memory, so that a write ends only when the peer has read it, as with net.Pipe. The
// test then knows how far the other end has read. It has no effect on real sockets.
func Unbuffered(t testing.TB) {
	if host, ok := HostOf(t).(*Host); ok {
		testHosts.Store(t, unbufferedHost{host})
	}
}

type (
	unbufferedHost     struct{ *Host }
	unbufferedListener struct{ net.Listener }
	unbufferedConn     struct{ *conn }
)

func (h unbufferedHost) Listen(addr string) (net.Listener, error) {
	ln, err := h.Host.Listen(addr)
	if err != nil {
		return nil, err
	}
	return unbufferedListener{ln}, nil
}

func (h unbufferedHost) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return unbuffer(h.Host.Dial(ctx, addr))
}

func (l unbufferedListener) Accept() (net.Conn, error) { return unbuffer(l.Listener.Accept()) }

func unbuffer(nc net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return unbufferedConn{nc.(*conn)}, nil
}

// Write takes back the bytes that the peer has not read when it fails.
func (c unbufferedConn) Write(b []byte) (int, error) {
	written, err := c.conn.Write(b)

	n := c.stream.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for err == nil && c.peer.size > 0 {
		var until time.Time
		until, err = c.checkState(c.writeDeadline)
		if err == nil {
			n.wait(&c.changed, until)
		}
	}

	unread := min(c.peer.size, written)
	if unread > 0 {
		c.peer.in = slices.DeleteFunc(c.peer.in, func(p chunk) bool { return !p.fin })
		c.peer.size = 0
	}
	return written - unread, err
}
