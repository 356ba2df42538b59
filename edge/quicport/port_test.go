package quicport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestClientOfAnotherProtocolIsRefused(t *testing.T) {
	n, c := startNode(t, nil), newClient(t)
	c.tls.NextProtos = []string{"chess/3"}
	_, err := c.dial(n)
	const noApplicationProtocol = 0x100 + 120 // QUIC reports TLS alert 120 with an offset of 0x100
	var refused *quic.TransportError
	if !errors.As(err, &refused) || refused.ErrorCode != noApplicationProtocol {
		t.Errorf("the client got %v", err)
	}
}

func TestProtocolDecidesAboutTheHandler(t *testing.T) {
	got := make(chan struct{})
	n := startNode(t, func(_ *Config, d *Deps) {
		d.Handlers = map[string]Handler{"h3": func(ctx context.Context, _ *quic.Conn) {
			close(got)
			<-ctx.Done()
		}}
	})
	c := newClient(t)
	c.connect(n)
	c.tls.NextProtos = []string{"h3"}
	if _, err := c.dial(n); err != nil {
		t.Fatal(err)
	}
	<-got
}

func TestClientWithoutAStreamIsClosed(t *testing.T) {
	t.Parallel()
	n := startNode(t, func(cfg *Config, _ *Deps) { cfg.Handshake = 4 * time.Second })
	conn, err := newClient(t).dial(n)
	if err != nil {
		t.Fatal(err)
	}
	<-conn.Context().Done()
	var closed *quic.ApplicationError
	if err := context.Cause(conn.Context()); !errors.As(err, &closed) || closed.ErrorCode != codeStreamTimeout {
		t.Errorf("the client got %v", err)
	}
	if n.count.StreamTimeouts.Load() != 1 {
		t.Error("the end was not counted")
	}
	for n.handshakes.count() > 0 { // the node may free the handshake slot after the client has seen the close
		time.Sleep(10 * time.Millisecond)
	}
}

func TestFurtherStreamsAreFewAndDisturbNothing(t *testing.T) {
	n, c := startNode(t, nil), newClient(t)
	conn, first := c.connect(n)
	for range 3 {
		s, err := conn.OpenStream()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Write([]byte("nothing reads this")); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := conn.OpenStream(); !errors.As(err, new(*quic.StreamLimitReachedError)) {
		t.Errorf("a fifth stream: %v", err)
	}
	c.echo(first, "still here")
}

// A node must not send an unvalidated address more than three times the bytes received from that address (RFC 9000 §8.1).
// quic-go checks the limit before each packet, so the test lets the last packet exceed the limit.
func TestAmplificationIsAtMostThreefold(t *testing.T) {
	for name, unverified := range map[string]int{"handshake": 1000, "retry": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, func(cfg *Config, _ *Deps) { cfg.UnvalidatedPerSecond = unverified })
			out, sent := sendInitialPackets(t, n)
			got, last, b := 0, 0, make([]byte, 2000)
			_ = out.SetReadDeadline(time.Now().Add(20 * time.Second))
			for {
				size, err := out.Read(b)
				if err != nil {
					break
				}
				got, last = got+size, size
				// The node retransmits until it reaches the limit.
				_ = out.SetReadDeadline(time.Now().Add(2 * time.Second))
			}
			t.Logf("%d bytes for %d", got, sent)
			if got == 0 || got-last >= 3*sent {
				t.Errorf("the node sent %d bytes for %d", got, sent)
			}
			if retried := n.count.Retries.Load() > 0; retried != (unverified == 0) {
				t.Errorf("Retry was sent: %v", retried)
			}
		})
	}
}

func TestUnfinishedHandshakesAreLimited(t *testing.T) {
	t.Parallel()
	// A silent client holds its slot for half of the timeout. The second client must arrive within that time.
	n := startNode(t, func(cfg *Config, _ *Deps) { cfg.MaxHalfOpen, cfg.Handshake = 1, 8*time.Second })
	out, _ := sendInitialPackets(t, n)
	if _, err := out.Read(make([]byte, 2000)); err != nil { // the node has begun the handshake
		t.Fatal(err)
	}
	c := newClient(t)
	_, err := c.dial(n)
	var refused *quic.TransportError
	if !errors.As(err, &refused) || refused.ErrorCode != quic.ConnectionRefused {
		t.Fatalf("the second client got %v", err)
	}
	for n.handshakes.count() > 0 { // wait for the handshakes to time out
		time.Sleep(10 * time.Millisecond)
	}
	c.connect(n)
}

// An attacker who forges a client's source address must not be able to lock that client out.
func TestUnfinishedHandshakesKeepNoClientWithTheSameAddressOut(t *testing.T) {
	n := startNode(t, func(cfg *Config, _ *Deps) { cfg.MaxHalfOpen, cfg.Handshake = 4, time.Minute })
	for range 4 {
		out, _ := sendInitialPackets(t, n)
		if _, err := out.Read(make([]byte, 2000)); err != nil { // the node has started the handshake or sent a Retry
			t.Fatal(err)
		}
	}
	newClient(t).connect(n)
}

func TestUnfinishedHandshakesOfOneAddressKeepNoOtherOut(t *testing.T) {
	n := startNode(t, func(cfg *Config, _ *Deps) {
		cfg.MaxHalfOpen, cfg.UnvalidatedPerSecond, cfg.Handshake = 3, 0, time.Minute
	})
	if _, err := newClient(t).dial(n); err != nil { // the client opens no stream, so its handshake stays unfinished
		t.Fatal(err)
	}
	if _, err := newClient(t).dial(n); err == nil {
		t.Fatal("one address holds all handshake slots")
	}
	elsewhere, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 2)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = elsewhere.Close() })
	c := newClient(t)
	c.transport = clientTransport(t, elsewhere)
	c.connect(n)
}

func TestUnfinishedHandshakesOfOneNetworkKeepNoOtherOut(t *testing.T) {
	h, subscriber := handshakeLimiter{byPrefix: make(map[netip.Prefix]int)}, netip.MustParseAddr("2001:db8::1").As16()
	for i := range 256 {
		subscriber[7] = byte(i)
		for h.tryAcquire(netip.AddrFrom16(subscriber), 2_000) {
		}
	}
	for _, other := range []string{"2001:db8:1::1", "192.0.2.1"} {
		if h.atLimit(netip.MustParseAddr(other), 2_000) {
			t.Errorf("no handshake slot for %s", other)
		}
	}
}

// The clients of a failed node all reconnect at once, so other nodes must accept their address tokens and session tickets.
//
// Proves rule 21.3.
func TestAddressTokenAndSessionTicketWorkAtEveryNode(t *testing.T) {
	careful := func(cfg *Config, _ *Deps) { cfg.UnvalidatedPerSecond = 0 }
	first, second := startNode(t, careful), startNode(t, careful)
	c := newClient(t)
	conn, _ := c.connect(first)
	if first.count.Retries.Load() == 0 || conn.ConnectionState().TLS.DidResume {
		t.Error("the first node skipped address validation for a new client")
	}
	conn, _ = c.connect(second)
	if n := second.count.Retries.Load(); n != 0 {
		t.Errorf("the second node has sent %d Retry packets", n)
	}
	if !conn.ConnectionState().TLS.DidResume {
		t.Error("the second node did not accept the session ticket")
	}
}

// 0-RTT must stay disabled, because an attacker could replay early data.
func TestNodeAcceptsNoEarlyData(t *testing.T) {
	n, c := startNode(t, nil), newClient(t)
	c.connect(n) // the first connection obtains a session ticket
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	conn, err := c.transport.DialEarly(ctx, n.addr, c.tls, c.quic)
	if err != nil {
		t.Fatal(err)
	}
	<-conn.HandshakeComplete()
	if s := conn.ConnectionState(); s.Used0RTT || !s.TLS.DidResume {
		t.Errorf("0-RTT %v, resumed %v", s.Used0RTT, s.TLS.DidResume)
	}
}

func TestClientKeepsItsConnectionOnAnotherNetwork(t *testing.T) {
	n, c := startNode(t, nil), newClient(t)
	conn, stream := c.connect(n)
	served := <-n.streams
	other := testnet.ListenUDP(t)
	path, err := conn.AddPath(clientTransport(t, other))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := errors.Join(path.Probe(ctx), path.Switch()); err != nil {
		t.Fatal(err)
	}
	for served.RemoteAddr().String() != other.LocalAddr().String() {
		c.echo(stream, "from elsewhere")
	}
	if served.Stats().RTT <= 0 {
		t.Error("the round trip is unknown")
	}
}

// narrowSocket drops the packets that exceed an MTU of 1280 with IPv6, like some VPNs.
type narrowSocket struct{ net.PacketConn }

func (s narrowSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := s.PacketConn.ReadFrom(b)
		if err != nil || n <= 1280-40-8 {
			return n, from, err
		}
	}
}

func TestLargestDatagramCrossesANarrowPath(t *testing.T) {
	n, c := startNode(t, nil), newClient(t)
	c.transport = clientTransport(t, narrowSocket{testnet.ListenUDP(t)})
	conn, stream := c.connect(n)
	c.echo(stream, string(make([]byte, 10_000)))
	expectDatagramEcho(t, conn)
}

func TestDatagramsGoBothWays(t *testing.T) {
	n, c := startNode(t, nil), newClient(t)
	conn, _ := c.connect(n)
	expectDatagramEcho(t, conn)
}

func expectDatagramEcho(t *testing.T, conn *quic.Conn) {
	sent := bytes.Repeat([]byte("x"), 1_100) // clients and nodes never send a larger datagram
	if err := conn.SendDatagram(sent); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if got, err := conn.ReceiveDatagram(ctx); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes came back: %v", len(got), err)
	}
}

func TestDatagramsToASlowClientAreDropped(t *testing.T) {
	var dropped atomic.Uint64
	s := &Stream{sending: true, droppedDatagrams: &dropped} // simulates a sender blocked in quic-go
	for i := range byte(sendQueueSize + 3) {
		s.SendDatagram([]byte{i})
	}
	if oldest := s.sendQueue[0][0]; oldest != 3 {
		t.Errorf("datagram %d waits instead of a newer one", oldest)
	}
	if len(s.sendQueue) != sendQueueSize || dropped.Load() != 3 {
		t.Errorf("%d wait, %d were dropped", len(s.sendQueue), dropped.Load())
	}
}

func TestSettingsWithoutALimitAreRefused(t *testing.T) {
	native := func(context.Context, *Stream) {}
	for _, change := range []func(*Config, *Deps){
		func(_ *Config, d *Deps) { d.TLS = nil },
		func(_ *Config, d *Deps) { d.ServeNative = nil },
		func(cfg *Config, _ *Deps) { cfg.MaxHalfOpen = 0 },
		func(cfg *Config, _ *Deps) { cfg.Window = 0 },
	} {
		cfg, d := Default(), Deps{TLS: new(tls.Config), ServeNative: native}
		change(&cfg, &d)
		if _, err := New(cfg, d); err == nil {
			t.Errorf("New accepts %+v", cfg)
		}
	}
}

var _ net.Conn = (*Stream)(nil)

func TestPanicOfAQUICHandlerEndsOnlyItsConnection(t *testing.T) {
	panicked := make(chan any, 1)
	n := startNode(t, func(_ *Config, d *Deps) {
		d.OnPanic = func(p any) { panicked <- p }
		d.Handlers = map[string]Handler{"h3": func(context.Context, *quic.Conn) { panic("bug") }}
	})
	c := newClient(t)
	_, other := c.connect(n)
	c.tls.NextProtos = []string{"h3"}
	if conn, err := c.dial(n); err == nil { // the close may arrive before the dial returns
		<-conn.Context().Done()
	}
	<-panicked
	c.echo(other, "still here")
}
