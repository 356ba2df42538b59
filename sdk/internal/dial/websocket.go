package dial

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/websocket"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	subprotocol = "trunkline.v1"
	// maxWSRead is the maximum size of an incoming WebSocket frame in bytes.
	maxWSRead = 1 << 20
)

// wsTransport is a WebSocket with the native subprotocol.
type wsTransport struct {
	tcpTransport
	closeError func(code wire.Code, reason string) error
	r          io.Reader
	remaining  int64 // unread payload bytes of the current frame

	mu  sync.Mutex // serializes writes of messages and pongs
	out []byte
}

// connectWebSocket connects to the node at u, whose path is the prefix of a proxy. If nothing is served under that path, it
// connects to the root, so that an address may also end in a path that is no prefix, such as "/connect/APP".
func (d *Dialer) connectWebSocket(ctx context.Context, u *url.URL, options websocket.Options) (Transport, error) {
	options.Protocol = subprotocol
	root := &url.URL{Scheme: u.Scheme, User: u.User, Host: u.Host, Path: "/"}
	conn, err := websocket.Dial(ctx, root.JoinPath(u.EscapedPath(), "connect", d.App), options)
	if errors.Is(err, websocket.StatusError(http.StatusNotFound)) && strings.Trim(u.Path, "/") != "" {
		conn, err = websocket.Dial(ctx, root.JoinPath("connect", d.App), options)
	}
	if status, refused := errors.AsType[websocket.StatusError](err); refused {
		err = d.CloseError(wire.CodeOfStatus(int(status)), status.Error())
	}
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", u, err)
	}
	if conn.Protocol != subprotocol {
		conn.Conn.Close()
		return nil, fmt.Errorf("connect to %s: server does not support subprotocol %s; check that the address belongs to a Trunkline node", u, subprotocol)
	}
	return &wsTransport{tcpTransport: tcpTransport{conn.Conn}, closeError: d.CloseError, r: bufio.NewReader(conn.Reader)}, nil
}

// Receive appends the payload of binary messages to b, ignoring message boundaries. It also responds to control frames.
func (t *wsTransport) Receive(b []byte) ([]byte, error) {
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
		return t.closeError(wire.Code(binary.BigEndian.Uint16(payload)), string(payload[2:]))
	}
	return nil
}

// Send sends b as one or more WebSocket messages. It never splits a native frame across messages.
func (t *wsTransport) Send(b []byte) error {
	for len(b) > 0 {
		n := 0
		for n < len(b) {
			size := 4 + int(binary.BigEndian.Uint32(b[n:]))
			if string(b[n:min(n+len(wire.Magic), len(b))]) == wire.Magic {
				size = wire.HelloSize
			}
			if n > 0 && n+size > maxWrite {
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
