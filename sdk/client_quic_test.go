package sdk

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

type quicNode struct {
	t      *testing.T
	socket *faultySocket
	ln     *quic.Listener
	conn   *quic.Conn
	stream *quic.Stream
	in     frameReader
}

// faultySocket simulates loss and delay.
type faultySocket struct {
	net.PacketConn
	dropCount atomic.Int32 // number of incoming packets to drop
	delay     atomic.Int64 // delay of outgoing packets, as a time.Duration
}

func (s *faultySocket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := s.PacketConn.ReadFrom(b)
		if err != nil || s.dropCount.Load() == 0 {
			return n, from, err
		}
		s.dropCount.Add(-1)
	}
}

func (s *faultySocket) WriteTo(b []byte, to net.Addr) (int, error) {
	if delay := time.Duration(s.delay.Load()); delay > 0 {
		b := bytes.Clone(b)
		time.AfterFunc(delay, func() { _, _ = s.PacketConn.WriteTo(b, to) })
		return len(b), nil
	}
	return s.PacketConn.WriteTo(b, to)
}

func newQUICNode(t *testing.T) *quicNode {
	t.Helper()
	server, _ := testnet.TLS()
	server.NextProtos = []string{"trunkline/1"}
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	socket := &faultySocket{PacketConn: udp}
	ln, err := quic.Listen(socket, server, &quic.Config{EnableDatagrams: true})
	if err != nil {
		t.Fatal(err)
	}
	n := &quicNode{t: t, socket: socket, ln: ln}
	t.Cleanup(func() {
		if n.conn != nil {
			_ = n.conn.CloseWithError(0, "")
		}
		_ = ln.Close()
		_ = socket.Close()
	})
	return n
}

// accept completes the handshake with the next client.
func (n *quicNode) accept(ctx context.Context) {
	n.t.Helper()
	var err error
	if n.conn, err = n.ln.Accept(ctx); err != nil {
		n.t.Fatal(err)
	}
	if n.stream, err = n.conn.AcceptStream(ctx); err != nil {
		n.t.Fatal(err)
	}
	n.in = frameReader{t: dial.OverConn(quicConn{n.stream, n.conn})}
	if _, err := n.in.readHello(); err != nil {
		n.t.Fatal(err)
	}
	if f := n.readFrame(); f.Type != wire.Connect {
		n.t.Fatalf("the client begins with %v", f.Type)
	}
	hello, _ := wire.OurHello().Negotiate(wire.OurHello())
	body := wire.ConnectedBody{Room: 5, Next: 1, Down: 1}
	_ = n.in.t.Send(wire.AppendFrame(wire.AppendHello(nil, hello), &wire.Frame{Type: wire.Connected, Payload: body.Append(nil)}))
}

func (n *quicNode) readFrame() (f wire.Frame) {
	n.t.Helper()
	if err := n.in.readFrame(&f); err != nil {
		n.t.Fatal(err)
	}
	return f
}

func TestUnreliableMessagesOnQUICAreDatagrams(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n, j := newQUICNode(t), newEventLog()
	c, _ := runClient(t, j, ClientConfig{Addrs: []string{"quic://" + n.ln.Addr().String()}, TLS: &tls.Config{InsecureSkipVerify: true}})
	n.accept(ctx)
	j.expect(t, "connected 5 resumed false")
	if err := c.SendUnreliable([]byte("here")); err != nil {
		t.Fatal(err)
	}
	var b []byte
	for len(b) == 0 { // empty datagrams are pings
		var err error
		if b, err = n.conn.ReceiveDatagram(ctx); err != nil {
			t.Fatal(err)
		}
	}
	want := wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: 1, Payload: []byte("here")})
	if string(b) != string(want) {
		t.Errorf("the datagram is %x, want %x", b, want)
	}
	if err := c.SendUnreliable(make([]byte, wire.MaxDatagram)); err != nil { // with its header, this message is too large for a datagram
		t.Fatal(err)
	}
	if f := n.readFrame(); f.Flags != wire.Unreliable || f.Seq != 2 || len(f.Payload) != wire.MaxDatagram {
		t.Errorf("unexpected stream frame %v %v %d", f.Type, f.Flags, f.Seq)
	}
	for _, d := range []struct {
		seq  uint64
		text string
	}{{2, "two"}, {1, "late"}, {3, "three"}} {
		f := wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: d.seq, Payload: []byte(d.text)}
		if err := n.conn.SendDatagram(wire.AppendFrame(nil, &f)); err != nil {
			t.Fatal(err)
		}
	}
	j.expect(t, "message two", "message three")
}

// A healthy node stops reading while a room moves. The client must stay connected.
func TestQUICClientStaysWhileItsNodeDoesNotRead(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n, j := newQUICNode(t), newEventLog()
	c, _ := runClient(t, j, ClientConfig{Addrs: []string{"quic://" + n.ln.Addr().String()}, TLS: &tls.Config{InsecureSkipVerify: true}})
	n.accept(ctx)
	j.expect(t, "connected 5 resumed false")
	for begun := time.Now(); time.Since(begun) < dial.QUICSilenceTimeout+500*time.Millisecond; time.Sleep(20 * time.Millisecond) {
		if err := c.Send(make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
	}
	if err := context.Cause(n.conn.Context()); err != nil {
		t.Errorf("the client has left: %v", err)
	}
}

// The client must not mistake packet loss for an address change, because the number of migrations is limited.
func TestQUICClientKeepsItsSocketWhenPacketsAreLost(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	n, j := newQUICNode(t), newEventLog()
	n.socket.delay.Store(int64(200 * time.Millisecond))
	c, _ := runClient(t, j, ClientConfig{Addrs: []string{"quic://" + n.ln.Addr().String()}, TLS: &tls.Config{InsecureSkipVerify: true}})
	n.accept(ctx)
	j.expect(t, "connected 5 resumed false")
	talk := func(rounds int) {
		for range rounds {
			if err := c.Send([]byte("hello")); err != nil {
				t.Fatal(err)
			}
			n.readFrame()
			b, err := n.conn.ReceiveDatagram(ctx) // the client pings after the message is acknowledged
			if err != nil || len(b) > 0 {
				t.Fatal(b, err)
			}
		}
	}
	talk(3)
	before := n.conn.RemoteAddr().String()
	n.socket.dropCount.Store(5)
	talk(2)
	if after := n.conn.RemoteAddr().String(); after != before {
		t.Errorf("the client has moved from %s to %s", before, after)
	}
}
