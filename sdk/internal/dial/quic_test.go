package dial

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

const testTimeout = 20 * time.Second

type quicNode struct {
	socket *faultySocket
	ln     *quic.Listener
	conn   *quic.Conn
	stream *quic.Stream
}

// faultySocket drops all traffic while down is set.
type faultySocket struct {
	net.PacketConn
	down atomic.Bool
	size atomic.Int64 // if set, larger incoming packets are dropped
	lost chan []byte  // has the first outgoing packet that was dropped
}

func (s *faultySocket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := s.PacketConn.ReadFrom(b)
		fits := s.size.Load() == 0 || int64(n) <= s.size.Load()
		if err != nil || fits && !s.down.Load() {
			return n, from, err
		}
	}
}

func (s *faultySocket) WriteTo(b []byte, to net.Addr) (int, error) {
	if s.down.Load() {
		chans.TrySend(s.lost, bytes.Clone(b))
		return len(b), nil
	}
	return s.PacketConn.WriteTo(b, to)
}

func newQUICNode(t *testing.T) *quicNode {
	t.Helper()
	server, _ := testnet.TLS()
	server.NextProtos = []string{quicProtocol}
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &quicNode{socket: &faultySocket{PacketConn: udp, lost: make(chan []byte, 1)}}
	n.ln, err = quic.Listen(n.socket, server, &quic.Config{EnableDatagrams: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if n.conn != nil {
			_ = n.conn.CloseWithError(0, "")
		}
		_ = n.ln.Close()
		_ = n.socket.Close()
	})
	return n
}

func TestQUICClientSendsTheLargestDatagramOnANarrowPath(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n := newQUICNode(t)
	n.socket.size.Store(1280 - 40 - 8) // without the headers of IPv6 and UDP
	dialled, err := new(Dialer).connectQUIC(ctx, &url.URL{Host: n.ln.Addr().String()}, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()
	if n.conn, err = n.ln.Accept(ctx); err != nil {
		t.Fatal(err)
	}
	if err := dialled.(*quicTransport).conn.SendDatagram(make([]byte, wire.MaxDatagram)); err != nil {
		t.Fatal(err)
	}
	if got, err := n.conn.ReceiveDatagram(ctx); len(got) != wire.MaxDatagram {
		t.Errorf("%d bytes arrived: %v", len(got), err)
	}
}

// Each try to migrate takes one of the few connection IDs that the node has issued. A failed try must release its ID.
func TestQUICClientMigratesAfterFailedAttempts(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n := newQUICNode(t)
	u := &url.URL{Scheme: "quic", Host: n.ln.Addr().String()}
	dialled, err := new(Dialer).connectQUIC(ctx, u, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()
	if n.conn, err = n.ln.Accept(ctx); err != nil {
		t.Fatal(err)
	}
	client := dialled.(*quicTransport)
	for range 3 {
		n.socket.down.Store(true)
		if client.migrate() == nil {
			t.Fatal("migration succeeded although the node is down")
		}
		n.socket.down.Store(false)
		for before := client.packetsReceived(); client.packetsReceived() == before; time.Sleep(10 * time.Millisecond) { // wait until the node responds again
			if err := client.conn.SendDatagram(nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := client.migrate(); err != nil {
		t.Errorf("the client cannot move: %v", err)
	}
}

// The client must detect a dead node even if it sends only datagrams, or nothing at all.
//
// Proves rule 10.4.
func TestQUICClientLeavesADeadNodeWithoutAReliableMessage(t *testing.T) {
	t.Parallel()
	position := func(flags wire.Flags) []byte {
		return wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Flags: flags, Seq: 1})
	}
	for name, use := range map[string]func(*quicTransport){
		"sends datagrams": func(c *quicTransport) {
			c.SendDatagram(&wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: 1})
		},
		"gets datagrams": func(c *quicTransport) { _, _ = c.ReceiveDatagram() },
		"gets messages":  func(c *quicTransport) { _, _ = c.Receive(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			n := newQUICNode(t)
			dialled, err := new(Dialer).connectQUIC(ctx, &url.URL{Host: n.ln.Addr().String()}, &tls.Config{InsecureSkipVerify: true})
			if err != nil {
				t.Fatal(err)
			}
			defer dialled.Close()
			c := dialled.(*quicTransport)
			_, _ = c.stream.Write([]byte{0}) // opens the stream without triggering the liveness check
			if n.conn, err = n.ln.Accept(ctx); err != nil {
				t.Fatal(err)
			}
			if n.stream, err = n.conn.AcceptStream(ctx); err != nil {
				t.Fatal(err)
			}
			_ = n.conn.SendDatagram(position(wire.Unreliable))
			_ = writeAll(n.stream, position(0))
			if _, err := c.stream.Peek(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			_ = n.socket.Close()
			use(c)
			select {
			case <-c.conn.Context().Done():
			case <-ctx.Done():
				t.Error("client did not disconnect")
			}
		})
	}
}

// The client must detect a node that died just before the client's last write, even if a late packet from that node arrives.
// A transport sends no heartbeats, so only the check after that write can end the connection.
func TestQUICClientLeavesANodeThatDiesBeforeItsLastMessage(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n := newQUICNode(t)
	dialled, err := new(Dialer).connectQUIC(ctx, &url.URL{Host: n.ln.Addr().String()}, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()
	if n.conn, err = n.ln.Accept(ctx); err != nil {
		t.Fatal(err)
	}
	c := dialled.(*quicTransport)
	_ = n.conn.SendDatagram(nil)
	if _, err := c.conn.ReceiveDatagram(ctx); err != nil { // the handshake is over at both ends
		t.Fatal(err)
	}
	n.socket.down.Store(true)
	_ = n.conn.SendDatagram(nil)
	late := <-n.socket.lost
	if err := c.Send([]byte("are you there?")); err != nil {
		t.Fatal(err)
	}
	if _, err := n.socket.PacketConn.WriteTo(late, n.conn.RemoteAddr()); err != nil {
		t.Fatal(err)
	}
	select {
	case <-c.conn.Context().Done():
	case <-ctx.Done():
		t.Fatal("client did not disconnect")
	}
	if _, err := c.Receive(nil); !errors.Is(err, ErrUnresponsive) {
		t.Errorf("the connection ended with %v", err)
	}
}

// Each short outage triggers a try to migrate, which opens a socket. A client that has reached maxSockets must still wait
// for the full timeout before it disconnects.
func TestQUICClientWithoutFurtherSocketsStillWaitsForItsNode(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n := newQUICNode(t)
	dialled, err := new(Dialer).connectQUIC(ctx, &url.URL{Host: n.ln.Addr().String()}, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer dialled.Close()
	if n.conn, err = n.ln.Accept(ctx); err != nil {
		t.Fatal(err)
	}
	c := dialled.(*quicTransport)
	for err == nil {
		_, err = c.openSocket()
	}
	_ = n.socket.Close()
	start := time.Now()
	c.requestPing()
	select {
	case <-c.conn.Context().Done():
	case <-ctx.Done():
		t.Fatal("client did not disconnect")
	}
	if took := time.Since(start); took < QUICSilenceTimeout {
		t.Errorf("the client left after %v", took)
	}
}

func TestTLSVerifiesAnAddressWithoutItsZone(t *testing.T) {
	d := Dialer{TLS: new(tls.Config)}
	if name := d.TLSFor(&url.URL{Host: "[fe80::1%eth0]:443"}).ServerName; name != "fe80::1" {
		t.Errorf("the server name is %q", name)
	}
}
