package quicport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is a running Port on loopback. Its native handler echoes the stream and the datagrams.
type node struct {
	*Port
	addr    *net.UDPAddr
	streams chan *Stream
}

func startNode(t *testing.T, change func(*Config, *Deps)) *node {
	t.Helper()
	n := &node{streams: make(chan *Stream, 10)}
	cfg := Default()
	cfg.TokenKey, cfg.ResetKey = [32]byte{1}, [32]byte{2}
	secure, _ := testnet.TLS() // every node gets the same certificate
	secure.SetSessionTicketKeys([][32]byte{{3}})
	d := Deps{TLS: secure, ServeNative: n.echo}
	if change != nil {
		change(&cfg, &d)
	}
	var err error
	if n.Port, err = New(cfg, d); err != nil {
		t.Fatal(err)
	}
	socket := testnet.ListenUDP(t)
	n.addr = socket.LocalAddr().(*net.UDPAddr)
	testenv.Serve(t, func(ctx context.Context) error { return n.Serve(ctx, socket) })
	return n
}

func (n *node) echo(ctx context.Context, s *Stream) {
	n.streams <- s
	go func() {
		for {
			b, err := s.ReceiveDatagram(ctx)
			if err != nil {
				return
			}
			s.SendDatagram(b)
		}
	}()
	_, _ = io.Copy(s, s)
	_ = s.Close()
}

// client is a QUIC client that caches address tokens and session tickets, as an SDK does.
type client struct {
	t         *testing.T
	transport *quic.Transport
	tls       *tls.Config
	quic      *quic.Config
}

func newClient(t *testing.T) *client {
	c := &client{t: t, transport: clientTransport(t, testnet.ListenUDP(t))}
	c.tls = &tls.Config{InsecureSkipVerify: true, ServerName: "edge", NextProtos: []string{Native}, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	c.quic = &quic.Config{EnableDatagrams: true, TokenStore: quic.NewLRUTokenStore(1, 1)}
	return c
}

func clientTransport(t *testing.T, socket net.PacketConn) *quic.Transport {
	tr := &quic.Transport{Conn: socket, ConnectionIDLength: 4}
	t.Cleanup(func() { _ = tr.Close() })
	return tr
}

func (c *client) dial(n *node) (*quic.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return c.transport.Dial(ctx, n.addr, c.tls, c.quic)
}

// connect dials the node, opens a stream, and waits for the node to echo one message.
func (c *client) connect(n *node) (*quic.Conn, *quic.Stream) {
	c.t.Helper()
	conn, err := c.dial(n)
	if err != nil {
		c.t.Fatal(err)
	}
	stream, err := conn.OpenStream()
	if err != nil {
		c.t.Fatal(err)
	}
	c.echo(stream, "hello")
	return conn, stream
}

func (c *client) echo(stream *quic.Stream, message string) {
	c.t.Helper()
	_ = stream.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := stream.Write([]byte(message)); err != nil {
		c.t.Fatal(err)
	}
	b := make([]byte, len(message))
	if _, err := io.ReadFull(stream, b); err != nil || string(b) != message {
		c.t.Fatalf("got %q back for %q: %v", b, message, err)
	}
}

// sendInitialPackets starts a handshake that never completes. It returns the client's socket and the number of bytes sent.
func sendInitialPackets(t *testing.T, n *node) (*net.UDPConn, int) {
	t.Helper()
	trap, out := testnet.ListenUDP(t), testnet.ListenUDP(t)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	tr := clientTransport(t, testnet.ListenUDP(t))
	go func() {
		defer close(done)
		_, _ = tr.Dial(ctx, trap.LocalAddr(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{Native}}, nil)
	}()
	defer func() { cancel(); <-done }()
	sent, b := 0, make([]byte, 2000)
	for range 2 { // a ClientHello with a post-quantum key fills two packets
		size, _, err := trap.ReadFrom(b)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := out.WriteTo(b[:size], n.addr); err != nil {
			t.Fatal(err)
		}
		sent += size
	}
	return out, sent
}
