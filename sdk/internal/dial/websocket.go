package dial

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	subprotocol = "trunkline.v1"
	// maxWSRead is the maximum size of an incoming WebSocket frame in bytes.
	maxWSRead = 1 << 20
)

// wsTransport is a client's Transport over a WebSocket with the native subprotocol, whose binary messages carry the frames.
type wsTransport struct {
	tcpTransport // the connection below stream
	stream       *websocket.Stream
	closeError   func(code wire.Code, reason string) error // builds the error for a close frame with a code
}

// timedConn gives each read and write of a WebSocket its own deadline, so that pings count as input and pongs have time to leave.
type timedConn struct {
	net.Conn
	r *bufio.Reader // yields what has followed the handshake, and then the input of Conn
}

func (c *timedConn) Read(p []byte) (int, error) {
	if err := extendReadDeadline(c.Conn); err != nil {
		return 0, err
	}
	n, err := c.r.Read(p)
	if n > 0 { // the next read repeats the error, and these bytes may contain a close frame with a better reason
		return n, nil
	}
	return 0, err
}

func (c *timedConn) Write(p []byte) (int, error) {
	if err := writeAll(c.Conn, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// connectWebSocket opens a WebSocket to /connect/APP below the path of u, which is the prefix of a proxy. After status 404 it tries the
// root instead, so that an address may also end in a path that is no prefix, such as "/connect/APP". It turns a refusal's HTTP status into
// a close error, and fails if the server does not accept the native subprotocol.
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
	return d.overWebSocket(conn.Conn, conn.Reader), nil
}

// overWebSocket returns the Transport for the upgraded connection nc, whose input r yields. That transport gives each read and write a
// deadline, checks incoming frames with checkFrame, and answers pings while it reads.
func (d *Dialer) overWebSocket(nc net.Conn, r io.Reader) Transport {
	timed := &timedConn{nc, bufio.NewReader(r)}
	stream := websocket.NewStream(timed, timed, ws.StateClientSide)
	stream.CheckFrame = checkFrame
	stream.PongInRead = true
	return &wsTransport{tcpTransport{nc}, stream, d.CloseError}
}

func checkFrame(h ws.Header) error {
	switch {
	case h.Masked:
		return errors.New("read from node: WebSocket frames from a server must not be masked")
	case h.Rsv != 0:
		return fmt.Errorf("read from node: WebSocket frame has reserved bits %03b set", h.Rsv)
	case h.OpCode.IsControl() && h.Length > ws.MaxControlFramePayloadSize:
		return fmt.Errorf("read from node: WebSocket control frame of %d bytes exceeds the limit of %d", h.Length, ws.MaxControlFramePayloadSize)
	case h.OpCode == ws.OpText:
		return errors.New("read from node: got a WebSocket text message, want binary")
	case h.Length > maxWSRead:
		return fmt.Errorf("read from node: WebSocket frame of %d bytes exceeds the limit of %d", h.Length, maxWSRead)
	}
	return nil
}

// Receive appends the payload of binary messages to b, ignoring message boundaries. It also responds to control frames. After a close frame
// with a code, it returns an error with that code and the reason. After any other end, it returns io.EOF, or io.ErrUnexpectedEOF if the
// input was truncated.
func (t *wsTransport) Receive(b []byte) ([]byte, error) {
	b, err := appendRead(b, t.stream)
	if err != io.EOF {
		return b, err
	}
	if t.stream.Truncated() {
		return b, io.ErrUnexpectedEOF
	}

	payload, ok := t.stream.CloseFrame()
	if !ok {
		return b, io.EOF
	}
	_ = t.stream.WriteFrame(ws.OpClose, payload[:min(len(payload), 2)])
	if len(payload) < 2 {
		return b, io.EOF
	}
	return b, t.closeError(wire.Code(binary.BigEndian.Uint16(payload)), string(payload[2:]))
}

// Send packs the native frames in b into binary WebSocket messages of up to maxWrite bytes, and sends those. It never splits a frame.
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

		if err := t.stream.WriteFrame(ws.OpBinary, b[:n]); err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}
