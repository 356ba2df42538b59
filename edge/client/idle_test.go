package client

import (
	"context"
	"net/netip"
	"runtime"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// idleRouter allocates nothing per session, so it does not distort memory measurements.
type idleRouter struct {
	entrance.Router
	joined chan struct{}
}

type idleSession struct{}

func (idleSession) Down([]byte) error                     { return nil }
func (idleSession) TakeUnflushed() entrance.Flusher       { return nil }
func (idleSession) QueueDatagram([]byte) entrance.Flusher { return nil }
func (idleSession) Flush()                                {}
func (idleSession) Received(uint64)                       {}
func (idleSession) AckNow(uint64)                         {}
func (idleSession) IsMovable() bool                       { return false }
func (idleSession) RoomID() wire.RoomID                   { return 0 }
func (idleSession) AwaitAgent() bool                      { return false }
func (idleSession) PassClose([]byte) bool                 { return false }
func (idleSession) RoundTripChanged(uint32)               {}
func (idleSession) Sweep()                                {}
func (idleSession) Leave(bool)                            {}

func (r *idleRouter) Join(_ context.Context, q entrance.JoinRequest) (entrance.Session, *entrance.Refusal) {
	q.Out.Registered()
	q.Out.Flush()
	r.joined <- struct{}{}
	return idleSession{}, nil
}

func (*idleRouter) Create(context.Context, entrance.CreateRequest) (wire.RoomID, *entrance.Refusal) {
	return 1, nil
}

func memoryInUse() uint64 {
	for range 4 {
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc + m.StackInuse
}

// This test catches a doubling. BenchmarkIdleConnections reports the figure.
func TestIdleConnectionsAreSmall(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector has memory of its own")
	}
	const limit = 8 << 10
	if per := bytesPerIdleConnection(t, 800); per > limit {
		t.Errorf("%.0f bytes per idle connection, want at most %d", per, limit)
	}
}

func BenchmarkIdleConnections(b *testing.B) {
	b.ReportMetric(bytesPerIdleConnection(b, 2000), "B/conn")
	b.ReportMetric(0, "ns/op")
}

// bytesPerIdleConnection opens n connections as bare file descriptors, so all measured memory belongs to the server.
func bytesPerIdleConnection(t testing.TB, n int) float64 {
	router := &idleRouter{joined: make(chan struct{}, n)}
	w := newFixture(t, func(c *Config, d *Deps, _ *fakeRouter) { d.Router = router; c.ConnsPerIP = 0 })
	hello := []byte("GET /connect/" + testApp.String() + " HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
		"Origin: x\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
	hello = appendMasked(hello, 0x82, []byte(`{"stateId":"abc","token":"`+goodToken+`"}`))
	addr := tcpSockaddr(t, w)
	join := func() {
		fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		if err != nil {
			testenv.SkipOrFail(t, "too few descriptors: %v", err)
		}
		t.Cleanup(func() { _ = syscall.Close(fd) })
		if err := syscall.Connect(fd, addr); err != nil {
			t.Fatal(err)
		}
		if _, err := syscall.Write(fd, hello); err != nil {
			t.Fatal(err)
		}
		testenv.Receive(t, router.joined, "not joined")
	}
	for range 50 {
		join()
	}
	before := memoryInUse()
	for range n {
		join()
	}
	testenv.WaitFor(t, "handshakes end", func() bool { return w.Metric("client_half_open") == 0 && w.srv.wheel.len() == n+50 })
	return (float64(memoryInUse()) - float64(before)) / float64(n)
}

func tcpSockaddr(t testing.TB, w *fixture) *syscall.SockaddrInet4 {
	t.Helper()
	ap, err := netip.ParseAddrPort(w.HTTP.String())
	if err != nil {
		t.Fatal(err)
	}
	return &syscall.SockaddrInet4{Port: int(ap.Port()), Addr: ap.Addr().As4()}
}
