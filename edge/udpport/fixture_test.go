package udpport

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/pion/dtls/v4"
	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/internal/base/panics"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

const testTimeout = 20 * time.Second

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is a running Port on loopback. Its handler echoes the stream and the datagrams.
type node struct {
	*Port
	addr    *net.UDPAddr
	streams chan *Stream
}

func startNode(t *testing.T, change func(*Config)) *node {
	t.Helper()
	secure, _ := testnet.TLS()
	n, cfg := &node{streams: make(chan *Stream, 10)}, Default()
	if change != nil {
		change(&cfg)
	}
	var err error
	n.Port, err = New(cfg, Deps{ServeNative: n.echo, Certificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		pair := &secure.Certificates[0]
		return pair, hello.SupportsCertificate(pair) // a node with several certificates runs the same check
	}})
	if err != nil {
		t.Fatal(err)
	}
	socket := testnet.ListenUDP(t)
	n.addr = socket.LocalAddr().(*net.UDPAddr)
	testenv.Serve(t, func(ctx context.Context) error { return n.Serve(ctx, socket) })
	return n
}

func (n *node) echo(_ context.Context, s *Stream) {
	s.OnDatagram(func(b []byte) Flusher {
		s.SendDatagram(b)
		return s
	})
	n.streams <- s
	_, _ = io.Copy(s, s)
	_ = s.Close()
}

// directConn is a datagramConn that writes each datagram at once.
type directConn struct{ net.Conn }

func (c directConn) queue(b []byte) { _, _ = c.Write(b) }
func (c directConn) flush()         {}
func (c directConn) close()         { _ = c.Close() }

// readInto passes the datagrams of conn to s until conn ends.
func readInto(s *Stream, conn net.Conn) {
	defer panics.RecoverAndClose(s, s.onPanic)
	b := make([]byte, readBufferSize)
	for {
		n, err := conn.Read(b)
		if err != nil {
			s.closeWithError(io.EOF)
			return
		}
		s.handleDatagram(b[:n])
	}
}

// connect performs a DTLS handshake with the node at addr, and returns the client's Stream.
func connect(t *testing.T, addr net.Addr, more ...dtls.ClientOption) (*Stream, error) {
	t.Helper()
	conn, err := dial(t, testnet.ListenUDP(t), addr, more...)
	if err != nil {
		return nil, err
	}
	return startTestStream(t, conn), nil
}

// dial is like connect, but returns the raw datagram connection.
func dial(t *testing.T, socket net.PacketConn, addr net.Addr, more ...dtls.ClientOption) (net.Conn, error) {
	t.Helper()
	options := append([]dtls.ClientOption{
		dtls.WithInsecureSkipVerify(true), dtls.WithServerName("example.com"), dtls.WithSupportedProtocols(Native),
		dtls.WithConnectionID(dtls.OnlySendCIDGenerator(), dtls.CIDPathMigrationRRC),
	}, more...)
	conn, err := dtls.Client(socket, addr, options...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

func startTestStream(t *testing.T, conn net.Conn) *Stream {
	s := startClientStream(conn)
	t.Cleanup(func() { _ = s.Close() })
	_ = s.SetDeadline(time.Now().Add(testTimeout))
	return s
}

// mustEcho sends a message on the stream, and fails the test unless the node echoes the message.
func mustEcho(t *testing.T, s *Stream, message string) {
	t.Helper()
	wrote := make(chan error, 1)
	go func() {
		_, err := s.Write([]byte(message))
		wrote <- err
	}()
	b := make([]byte, len(message))
	if _, err := io.ReadFull(s, b); err != nil || string(b) != message {
		t.Fatalf("a message of %d bytes did not come back: %v", len(message), err)
	}
	if err := <-wrote; err != nil {
		t.Fatal(err)
	}
}

// plainDial requests a connection ID, and returns a datagram connection without DTLS.
func plainDial(t *testing.T, n *node) *plainClient {
	t.Helper()
	nc, err := net.DialUDP("udp", nil, n.addr)
	if err != nil {
		t.Fatal(err)
	}
	c := &plainClient{Conn: nc}
	b := make([]byte, idSize+1)
	_ = nc.SetDeadline(time.Now().Add(testTimeout))
	_, _ = nc.Write(make([]byte, idSize))
	if size, err := nc.Read(b); err != nil || size != idSize {
		t.Fatalf("the node sent %d bytes for an id: %v", size, err)
	}
	_ = nc.SetDeadline(time.Time{})
	c.id = binary.BigEndian.Uint64(b)
	return c
}

type plainClient struct {
	net.Conn
	id uint64
}

func (c *plainClient) Write(p []byte) (int, error) {
	return c.Conn.Write(append(binary.BigEndian.AppendUint64(nil, c.id), p...))
}

func (c *plainClient) Read(p []byte) (int, error) {
	b := make([]byte, readBufferSize)
	n, err := c.Conn.Read(b)
	if err != nil {
		return 0, err
	}
	return copy(p, b[idSize:n]), nil
}
