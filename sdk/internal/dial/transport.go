package dial

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/network/ipv6"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// readTimeout is the longest time that a transport waits for any data. The client's watch for silence usually gives up sooner.
	readTimeout = 40 * time.Second
	// writeTimeout is the time after which a blocked write fails.
	writeTimeout = 10 * time.Second
	// A read buffer has at least minRead free bytes before each read. While reads fill it, it doubles up to busyReadBuffer.
	minRead        = 512
	busyReadBuffer = 32 << 10
	// maxWrite is the maximum size of one write to a socket, and of an outgoing WebSocket message, in bytes.
	maxWrite = 4 * wire.MaxFrame
)

// Transport is a byte stream that carries a client's native frames. One goroutine may receive while another one sends.
type Transport interface {
	// Receive waits for bytes from the node, and returns b with them appended. It fails if no data arrives within readTimeout.
	Receive(b []byte) ([]byte, error)
	// Send writes b, which must consist of whole frames, to the node. It fails if a write blocks for writeTimeout.
	Send(b []byte) error
	// ExtendWriteDeadline restarts the timeout of a blocked Send.
	ExtendWriteDeadline() error
	// Datagrams returns the interface for sending and receiving the transport's datagrams, or nil if the transport has none.
	Datagrams() Datagrams
	// DetectsSilence reports whether the transport closes itself when its node stops responding.
	DetectsSilence() bool
	Endpoint
}

// Datagrams is the interface for sending and receiving single frames as unreliable datagrams, beside a transport's stream.
type Datagrams interface {
	// SendDatagram queues a frame without blocking, and drops it if the queue is full. It returns false only if the frame is too large.
	SendDatagram(f *wire.Frame) bool
	// ReceiveDatagram blocks until a datagram arrives, and returns its bytes. It returns an error once the connection closes.
	ReceiveDatagram() ([]byte, error)
}

// Dialer opens the transports of one client, over TCP, TLS, WebSocket or QUIC. It holds the app's ID and the settings for those protocols,
// which do not change after the first dial.
type Dialer struct {
	App        string      // the app's ID, for the path of a WebSocket
	TLS        *tls.Config // never nil; each connection uses a copy
	TCP        func(ctx context.Context, network, addr string) (net.Conn, error)
	QUICTokens quic.TokenStore // address validation tokens; may be nil
	// CloseError builds the SDK's public error for a WebSocket that was refused or closed with a code.
	CloseError func(code wire.Code, reason string) error
}

// NewTokenStore returns a small cache of QUIC's address validation tokens, for Dialer.QUICTokens.
func NewTokenStore() quic.TokenStore { return quic.NewLRUTokenStore(8, 2) }

// TLSOrDefault returns given, or if that is nil, a new configuration that trusts roots, requires TLS 1.2 or later, and caches sessions.
func TLSOrDefault(given *tls.Config, roots *x509.CertPool) *tls.Config {
	if given != nil {
		return given
	}
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12, ClientSessionCache: tls.NewLRUClientSessionCache(0)}
}

// TLSFor returns a copy of the dialer's TLS configuration, whose server name defaults to the host of the node's URL u.
func (d *Dialer) TLSFor(u *url.URL) *tls.Config {
	tlsConfig := d.TLS.Clone()
	tlsConfig.ServerName = cmp.Or(tlsConfig.ServerName, ipv6.WithoutZone(u.Hostname()))
	return tlsConfig
}

// Connect opens a transport to the node at the URL addr, whose scheme selects the protocol. If the IP address at is valid, Connect uses it
// in place of addr's host and port, and TLS still verifies the name in addr.
func (d *Dialer) Connect(ctx context.Context, addr string, at netip.AddrPort) (Transport, error) {
	u, err := url.Parse(addr)
	if err != nil {
		return nil, fmt.Errorf("invalid address %q: %w", addr, err)
	}

	tlsConfig := d.TLSFor(u)
	learned := ""
	if at.IsValid() {
		learned = at.String()
	}
	host := cmp.Or(learned, u.Host)

	switch u.Scheme {
	case "quic":
		return d.connectQUIC(ctx, &url.URL{Scheme: u.Scheme, Host: host}, tlsConfig)
	case "ws", "wss":
		return d.connectWebSocket(ctx, u, websocket.Options{TLS: tlsConfig, Addr: learned, Dial: d.TCP})
	}

	nc, err := d.TCP(ctx, "tcp", host)
	if err == nil && u.Scheme == "tls" {
		nc, err = handshakeTLS(ctx, nc, tlsConfig)
	}
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	return OverConn(nc), nil
}

// handshakeTLS runs a client's TLS handshake on nc, and returns the TLS connection. If the handshake fails, it closes nc.
func handshakeTLS(ctx context.Context, nc net.Conn, tlsConfig *tls.Config) (net.Conn, error) {
	secure := tls.Client(nc, tlsConfig)
	if err := secure.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, err
	}
	return secure, nil
}

// tcpTransport is a client's Transport over a TCP connection, with or without TLS. It has no datagrams, and does not detect silence.
type tcpTransport struct{ net.Conn }

// OverConn wraps nc in a Transport that reads and writes frames as they are, without further framing.
func OverConn(nc net.Conn) Transport { return &tcpTransport{nc} }

func (t *tcpTransport) Receive(b []byte) ([]byte, error) { return receive(t.Conn, b) }
func (t *tcpTransport) Send(b []byte) error              { return writeAll(t.Conn, b) }
func (t *tcpTransport) ExtendWriteDeadline() error       { return extendWriteDeadline(t.Conn) }
func (t *tcpTransport) Datagrams() Datagrams             { return nil }
func (t *tcpTransport) DetectsSilence() bool             { return false }

// socket is what a net.Conn and a QUIC stream have in common: reads and writes with deadlines.
type socket interface {
	io.ReadWriter
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}

// receive reads once from s, with a new deadline of readTimeout, and appends the bytes to b.
func receive(s socket, b []byte) ([]byte, error) {
	if err := extendReadDeadline(s); err != nil {
		return b, err
	}
	return appendRead(b, s)
}

// appendRead reads once from r, and appends the bytes to b. It grows b if that has little space before the read, or is full after it and
// smaller than busyReadBuffer. It returns an error only if it has read no bytes.
func appendRead(b []byte, r io.Reader) ([]byte, error) {
	if cap(b)-len(b) < max(minRead, cap(b)/2) {
		b = append(make([]byte, 0, 2*max(cap(b), minRead)), b...)
	}
	n, err := r.Read(b[len(b):cap(b)])
	if n > 0 {
		err = nil
	}
	b = b[:len(b)+n]
	if len(b) == cap(b) && cap(b) < busyReadBuffer {
		b = append(make([]byte, 0, 2*cap(b)), b...)
	}
	return b, err
}

func extendReadDeadline(s socket) error {
	return s.SetReadDeadline(time.Now().Add(readTimeout))
}

func extendWriteDeadline(s socket) error {
	return s.SetWriteDeadline(time.Now().Add(writeTimeout))
}

// writeAll writes b in chunks of up to maxWrite bytes. Each gets a new deadline, so that a large message survives a slow network.
func writeAll(s socket, b []byte) error {
	for part := range slices.Chunk(b, maxWrite) {
		if err := extendWriteDeadline(s); err != nil {
			return err
		}
		if _, err := s.Write(part); err != nil {
			return err
		}
	}
	return nil
}
