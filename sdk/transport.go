package sdk

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/websocket"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	subprotocol = "trunkline.v1"
	// A read buffer has at least minRead free bytes before each read. While reads fill it, it doubles up to busyReadBuffer.
	minRead        = 512
	busyReadBuffer = 32 << 10
	// writeBatch is the target size of a write in bytes. Messages are not split across batches, so a batch can be larger.
	writeBatch = 64 << 10
	// maxWSWrite is the maximum size of an outgoing WebSocket message in bytes. writeAll also uses it as its chunk size.
	maxWSWrite = 4 * wire.MaxFrame
	// maxWSRead is the maximum size of an incoming WebSocket frame in bytes.
	maxWSRead = 1 << 20
)

// transport is a byte stream that carries native frames.
type transport interface {
	// read appends received bytes to b. It fails if no data arrives within readTimeout.
	read(b []byte) ([]byte, error)
	// write writes whole frames. It must not be called concurrently.
	write(b []byte) error
	// extendWriteDeadline restarts the timeout of a blocked write.
	extendWriteDeadline() error
	endpoint
}

// dial connects to addr. If at is valid, it replaces the host and the port, but not the name that TLS verifies.
func (c *Client) dial(ctx context.Context, addr string, at netip.AddrPort) (transport, error) {
	u, err := url.Parse(addr)
	if err != nil {
		return nil, fmt.Errorf("invalid address %q: %w", addr, err)
	}
	tlsConfig, learned := c.tlsConfigFor(u), ""
	if at.IsValid() {
		learned = at.String()
	}
	host := cmp.Or(learned, u.Host)
	switch u.Scheme {
	case "quic":
		return c.dialQUIC(ctx, &url.URL{Scheme: u.Scheme, Host: host}, tlsConfig)
	case "ws", "wss":
		return dialWebSocket(ctx, u, c.cfg.App, websocket.Options{TLS: tlsConfig, Addr: learned, Dial: c.cfg.Dial})
	}
	nc, err := c.cfg.Dial(ctx, "tcp", host)
	if err == nil && u.Scheme == "tls" {
		secure := tls.Client(nc, tlsConfig)
		if err = secure.HandshakeContext(ctx); err != nil {
			nc.Close()
		}
		nc = secure
	}
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	return &tcpTransport{nc}, nil
}

func (c *Client) tlsConfigFor(u *url.URL) *tls.Config {
	tlsConfig := c.tlsConfig.Clone()
	tlsConfig.ServerName = cmp.Or(tlsConfig.ServerName, u.Hostname())
	return tlsConfig
}

// tcpTransport is a TCP connection, with or without TLS.
type tcpTransport struct{ net.Conn }

func (t *tcpTransport) read(b []byte) ([]byte, error) { return readSome(t.Conn, t.Conn, b) }

func readSome(r io.Reader, nc interface{ SetReadDeadline(t time.Time) error }, b []byte) ([]byte, error) {
	if err := nc.SetReadDeadline(time.Now().Add(readTimeout)); err != nil {
		return b, err
	}
	if cap(b)-len(b) < max(minRead, cap(b)/2) {
		b = append(make([]byte, 0, 2*max(cap(b), minRead)), b...)
	}
	n, err := r.Read(b[len(b):cap(b)])
	if n > 0 {
		err = nil
	}
	if b = b[:len(b)+n]; len(b) == cap(b) && cap(b) < busyReadBuffer {
		b = append(make([]byte, 0, 2*cap(b)), b...)
	}
	return b, err
}

func (t *tcpTransport) write(b []byte) error { return writeAll(t.Conn, b) }

// deadlineWriter is a net.Conn or a QUIC stream.
type deadlineWriter interface {
	io.Writer
	SetWriteDeadline(t time.Time) error
}

func extendWriteDeadline(nc deadlineWriter) error {
	return nc.SetWriteDeadline(time.Now().Add(writeTimeout))
}

// writeAll writes b in chunks. Each chunk gets a new deadline, so that a large message does not time out on a slow network.
func writeAll(nc deadlineWriter, b []byte) error {
	for part := range slices.Chunk(b, maxWSWrite) {
		if err := extendWriteDeadline(nc); err != nil {
			return err
		}
		if _, err := nc.Write(part); err != nil {
			return err
		}
	}
	return nil
}

func (t *tcpTransport) extendWriteDeadline() error { return extendWriteDeadline(t.Conn) }

// wsTransport is a WebSocket with the native subprotocol.
type wsTransport struct {
	tcpTransport
	r         io.Reader
	remaining int64 // unread payload bytes of the current frame

	mu  sync.Mutex // serializes writes of messages and pongs
	out []byte
}

// dialWebSocket connects to the node at u, whose path is the prefix of a proxy. If nothing is served under that path, it
// connects to the root, so that an address may also end in a path that is no prefix, such as "/connect/APP".
func dialWebSocket(ctx context.Context, u *url.URL, app string, options websocket.Options) (transport, error) {
	options.Protocol = subprotocol
	root := &url.URL{Scheme: u.Scheme, User: u.User, Host: u.Host, Path: "/"}
	conn, err := websocket.Dial(ctx, root.JoinPath(u.EscapedPath(), "connect", app), options)
	if errors.Is(err, websocket.StatusError(http.StatusNotFound)) && strings.Trim(u.Path, "/") != "" {
		conn, err = websocket.Dial(ctx, root.JoinPath("connect", app), options)
	}
	if status, refused := errors.AsType[websocket.StatusError](err); refused {
		err = &CloseError{Code: wire.CodeOfStatus(int(status)), Reason: status.Error()}
	}
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", u, err)
	}
	if conn.Protocol != subprotocol {
		conn.Conn.Close()
		return nil, fmt.Errorf("connect to %s: server does not support subprotocol %s; check that the address belongs to a Trunkline node", u, subprotocol)
	}
	return &wsTransport{tcpTransport: tcpTransport{conn.Conn}, r: bufio.NewReader(conn.Reader)}, nil
}

// read appends the payload of binary messages to b, ignoring message boundaries. It also responds to control frames.
func (t *wsTransport) read(b []byte) ([]byte, error) {
	for t.remaining == 0 {
		if err := t.SetReadDeadline(time.Now().Add(readTimeout)); err != nil {
			return b, err
		}
		h, err := ws.ReadHeader(t.r)
		if err != nil {
			return b, err
		}
		switch {
		case h.Masked:
			return b, errors.New("read from node: WebSocket frames from a server must not be masked")
		case h.Rsv != 0:
			return b, fmt.Errorf("read from node: WebSocket frame has reserved bits %03b set", h.Rsv)
		case h.OpCode.IsControl():
			if err := t.handleControl(h); err != nil {
				return b, err
			}
		case h.OpCode == ws.OpText:
			return b, errors.New("read from node: got a WebSocket text message, want binary")
		case h.Length > maxWSRead:
			return b, fmt.Errorf("read from node: WebSocket frame of %d bytes exceeds the limit of %d", h.Length, maxWSRead)
		default:
			t.remaining = h.Length
		}
	}
	before := len(b)
	b, err := readSome(io.LimitReader(t.r, t.remaining), t.Conn, b)
	t.remaining -= int64(len(b) - before)
	return b, err
}

func (t *wsTransport) handleControl(h ws.Header) error {
	if h.Length > ws.MaxControlFramePayloadSize {
		return fmt.Errorf("read from node: WebSocket control frame of %d bytes exceeds the limit of %d", h.Length, ws.MaxControlFramePayloadSize)
	}
	payload := make([]byte, h.Length)
	if _, err := io.ReadFull(t.r, payload); err != nil {
		return err
	}
	switch h.OpCode {
	case ws.OpPing:
		return t.writeFrame(ws.OpPong, payload)
	case ws.OpClose:
		_ = t.writeFrame(ws.OpClose, payload[:min(len(payload), 2)])
		if len(payload) < 2 {
			return io.EOF
		}
		return &CloseError{Code: wire.Code(binary.BigEndian.Uint16(payload)), Reason: string(payload[2:])}
	}
	return nil
}

// write sends b as one or more WebSocket messages. It never splits a native frame across messages.
func (t *wsTransport) write(b []byte) error {
	for len(b) > 0 {
		n := 0
		for n < len(b) {
			size := 4 + int(binary.BigEndian.Uint32(b[n:]))
			if string(b[n:min(n+len(wire.Magic), len(b))]) == wire.Magic {
				size = wire.HelloSize
			}
			if n > 0 && n+size > maxWSWrite {
				break
			}
			n += size
		}
		if err := t.writeFrame(ws.OpBinary, b[:n]); err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// writeFrame writes one WebSocket frame. It masks the payload, as RFC 6455 requires of clients.
func (t *wsTransport) writeFrame(op ws.OpCode, payload []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var mask [4]byte
	rand.Read(mask[:])
	t.out = websocket.AppendMasked(t.out[:0], op, payload, mask)
	return writeAll(t.Conn, t.out)
}
