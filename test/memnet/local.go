package memnet

import (
	"cmp"
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fakenet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Loopback returns the only host of a new network. Its address is 127.0.0.1.
func Loopback() *Host { return New(1).Host("localhost", "127.0.0.1") }

// testHosts has the *Host of each *testing.T that Test is running.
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
