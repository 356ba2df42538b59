package quicport

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

const roundTrip = 100 * time.Millisecond

// meteredSocket is a node's socket that counts its bytes, and can drop the packets of handshakes.
type meteredSocket struct {
	net.PacketConn
	dropsHandshakes atomic.Bool
	in, out         atomic.Int64
}

func (s *meteredSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	const longHeader = 0x80
	for {
		n, from, err := s.PacketConn.ReadFrom(b)
		if err != nil || !s.dropsHandshakes.Load() || b[0]&longHeader == 0 {
			s.in.Add(int64(n))
			return n, from, err
		}
	}
}

func (s *meteredSocket) WriteTo(b []byte, to net.Addr) (int, error) {
	s.out.Add(int64(len(b)))
	return s.PacketConn.WriteTo(b, to)
}

// distantNode is a Port in fake time with one handler, one roundTrip away from its client.
type distantNode struct {
	*Port
	socket *meteredSocket
	dial   func() *quic.Conn
}

// withDistantNode runs test in fake time. The node accepts only the given curves, if there are any.
func withDistantNode(t *testing.T, test func(t *testing.T, start func(Handler) distantNode), curves ...tls.CurveID) {
	secure, _ := testnet.TLS()
	secure.CurvePreferences = curves
	memnet.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		network.SetAll(memnet.Path{Delay: roundTrip / 2})
		far, err := network.Host("node", "10.0.0.1").ListenPacket(":443")
		testenv.Check(t, err)
		near, err := network.Host("client", "10.0.0.2").ListenPacket(":0")
		testenv.Check(t, err)
		t.Cleanup(func() { _ = near.Close() })

		test(t, func(h Handler) distantNode {
			port, err := New(Default(), Deps{TLS: secure, ServeNative: func(context.Context, *Stream) {}, Handlers: map[string]Handler{"h3": h}})
			testenv.Check(t, err)
			socket := &meteredSocket{PacketConn: far}
			testenv.Serve(t, func(ctx context.Context) error { return port.Serve(ctx, socket) })
			return distantNode{port, socket, func() *quic.Conn {
				conn, err := clientTransport(t, near).Dial(t.Context(), far.LocalAddr(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, nil)
				testenv.Check(t, err)
				return conn
			}}
		})
	})
}

// A handler starts for any ClientHello, whose address may be forged.
func TestHandlerOfAnUnfinishedHandshakeStaysWithinItsLimits(t *testing.T) {
	withDistantNode(t, func(t *testing.T, start func(Handler) distantNode) {
		var running, gotStream atomic.Bool
		n := start(func(ctx context.Context, c *quic.Conn) {
			running.Store(true)
			defer running.Store(false)
			if s, err := c.OpenUniStream(); err == nil {
				go func() { _, _ = s.Write(make([]byte, 100_000)) }()
			}
			_, err := c.AcceptStream(ctx)
			gotStream.Store(err == nil)
		})
		time.AfterFunc(roundTrip, func() { n.socket.dropsHandshakes.Store(true) }) // the client's Finished never arrives
		stream, err := n.dial().OpenStream()
		testenv.Check(t, err)
		time.Sleep(roundTrip)
		_, _ = stream.Write([]byte("too early"))

		time.Sleep(time.Second)
		if !running.Load() || n.handshakes.count() != 1 || !n.handshakes.atLimit(unvalidatedAddr, 3) {
			t.Errorf("the handler runs: %v, with %d slots; want one slot of the unvalidated addresses", running.Load(), n.handshakes.count())
		}

		time.Sleep(n.cfg.Handshake)
		if running.Load() || n.handshakes.count() != 0 || n.count.StreamTimeouts.Load() != 0 {
			t.Errorf("the handler runs: %v, with %d slots and %d stream timeouts", running.Load(), n.handshakes.count(), n.count.StreamTimeouts.Load())
		}
		if gotStream.Load() {
			t.Error("the handler got a stream")
		}
		const lastPacket = 1500 // quic-go checks the limit before each packet
		if in, out := n.socket.in.Load(), n.socket.out.Load(); out > 3*in+lastPacket {
			t.Errorf("the node sent %d bytes for %d", out, in)
		}
	})
}

// HTTP/3 gives up if the ClientHello allows it no control stream. That connection must not stay open without a handshake slot.
func TestConnectionEndsWithItsHandler(t *testing.T) {
	withDistantNode(t, func(t *testing.T, start func(Handler) distantNode) {
		conn := start(func(_ context.Context, c *quic.Conn) { <-c.HandshakeComplete() }).dial()
		time.Sleep(2 * roundTrip)
		if conn.Context().Err() == nil {
			t.Error("the connection is open")
		}
	})
}

func TestProtocolIsKnownAfterAHelloRetryRequest(t *testing.T) {
	withDistantNode(t, func(t *testing.T, start func(Handler) distantNode) {
		var served atomic.Bool
		conn := start(func(ctx context.Context, c *quic.Conn) {
			served.Store(true)
			_, _ = c.AcceptStream(ctx)
		}).dial()
		if retried := conn.ConnectionState().TLS.HelloRetryRequest; !retried || !served.Load() {
			t.Errorf("HelloRetryRequest: %v, served: %v", retried, served.Load())
		}
	}, tls.CurveP521) // a default client of Go offers this curve, but sends no key share for it
}
