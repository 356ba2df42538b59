package agent

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsflate"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/internal/network/websocket/deflate"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// serverTimeout limits each connect to the server, and each write.
	serverTimeout = 10 * time.Second
	// maxServerMessage is the largest message that the server may send. The SDK's own limit has one more byte, for wire.BinaryMarker.
	maxServerMessage = 15 << 20
)

var errServerMessageTooBig = &sdk.CloseError{Code: wire.CodeTooBig, Reason: "The server sent a message above the fixed limit of 15 MiB; split the message"}

// serverConn is the agent's WebSocket connection to its server for one session. One goroutine may read, and any goroutine may write.
//
// A *sdk.CloseError from dialServer or readMessage is a deliberate end. Any other error means a broken connection.
type serverConn struct {
	net.Conn
	response *websocket.Conn      // the result of the handshake; constant
	reader   wsutil.Reader        // owned by the reading goroutine, like the next two
	inflater *deflate.Inflater    // nil unless the server has accepted compression
	deflate  wsflate.MessageState // whether the current message is compressed
	// onKeepAlive is called for each ping and each unsolicited pong of the server. It must be set before the first read.
	onKeepAlive func(kind wire.AgentControl, payload []byte)
	unanswered  atomic.Int32 // pings of the client that await their pong

	replies replyWatch // whether the server still owes a reply on this connection
	// isClosedForGood is set when the server sends a close frame whose code is neither CodeGoingAway nor CodeRestart, which announce a
	// restart. The client then gets that frame's code.
	isClosedForGood atomic.Bool

	unconfirmed atomic.Bool   // a message was written after the last ping
	pingMu      sync.Mutex    // allows one ping at a time
	pongs       chan struct{} // receives the pong for flushPing; closed when the reader has ended
}

func dialServer(ctx context.Context, u *url.URL, options websocket.Options) (*serverConn, error) {
	options.ConnectTimeout = serverTimeout
	conn, err := websocket.Dial(ctx, u, options)
	if status, ok := errors.AsType[websocket.StatusError](err); ok && !isTemporary(status) && !options.ReadRefusal {
		// A lasting refusal ends the session with a close code. With ReadRefusal, the caller needs the server's own response instead.
		reason := fmt.Sprintf("The server rejected the connection with HTTP %d; check the agent's URL and the server's log", int(status))
		return nil, &sdk.CloseError{Code: wire.CodePolicy, Reason: reason}
	}
	if invalid, ok := errors.AsType[websocket.HandshakeError](err); ok {
		return nil, &sdk.CloseError{Code: wire.CodeInternal, Reason: "The server sent an " + invalid.Error()}
	}
	if err != nil {
		return nil, err
	}

	c := &serverConn{Conn: conn.Conn, response: conn, pongs: make(chan struct{}, 1)}
	c.reader = wsutil.Reader{
		Source: bufio.NewReader(conn.Reader), State: ws.StateClientSide, MaxMessageSize: maxServerMessage,
		OnIntermediate: c.handleControl,
	}
	if err := c.acceptExtensions(); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// acceptExtensions makes the connection inflate incoming messages if the server has chosen compression, and returns a close error for
// an extension that was not offered. The agent itself compresses nothing, because its server is nearby.
func (c *serverConn) acceptExtensions() error {
	answer := strings.Join(c.response.Header.Values(deflate.Header), ",")
	if answer == "" {
		return nil
	}
	c.inflater = deflate.ParseAnswer(answer)
	if c.inflater == nil {
		return &sdk.CloseError{Code: wire.CodeInternal, Reason: "The server chose an extension that was not offered, or invalid parameters"}
	}

	c.reader.State |= ws.StateExtended
	c.reader.Extensions = []wsutil.RecvExtension{&c.deflate}
	c.reader.MaxMessageSize = int64(deflate.MaxCompressed(maxServerMessage))
	return nil
}

func isTemporary(status websocket.StatusError) bool {
	return status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout || status == http.StatusTooEarly
}

// writeFrame writes one masked WebSocket frame to the server within serverTimeout. It uses a single Write call, so that concurrent
// frames cannot interleave.
func (c *serverConn) writeFrame(op ws.OpCode, data []byte) error {
	_ = c.SetWriteDeadline(time.Now().Add(serverTimeout))
	_, err := c.Write(ws.MustCompileFrame(ws.MaskFrame(ws.NewFrame(op, true, data))))
	return err
}

// writeKeepAlive writes a ping or a pong to the server, and counts a ping as unanswered.
func (c *serverConn) writeKeepAlive(m message) error {
	if m.op == ws.OpPing {
		c.unanswered.Add(1)
	}
	return c.writeFrame(m.op, m.data)
}

// writeEnd ends the connection to the server in the same way as the client ended its own. If the client sent a close frame, it writes one
// with the same code and reason, if any. Otherwise it closes the sending half of the socket, or the whole socket where that is impossible.
func (c *serverConn) writeEnd(code wire.Code, reason string) error {
	switch {
	case code.Sendable():
		return c.writeFrame(ws.OpClose, ws.NewCloseFrameBody(ws.StatusCode(code), reason))
	case code == wire.CodeNoStatus:
		return c.writeFrame(ws.OpClose, nil)
	}

	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok { // Close could reset the connection and discard messages
		return half.CloseWrite()
	}
	return c.Close()
}

// flushPing is the payload of the ping in confirmWrites. It is random, so that a client's ping cannot confirm a flush.
var flushPing = rand.Text()

// confirmWrites sends a ping, and returns true if the pong arrives before ctx ends, which proves that the server has read all written
// messages. If nothing was written since the last such ping, it returns true at once.
func (c *serverConn) confirmWrites(ctx context.Context) bool {
	c.pingMu.Lock()
	defer c.pingMu.Unlock()
	hasWritten := c.unconfirmed.Swap(false)
	if !hasWritten {
		return true
	}

	_ = c.writeFrame(ws.OpPing, []byte(flushPing)) // the reader detects a broken connection
	select {
	case _, ok := <-c.pongs:
		return ok
	case <-ctx.Done():
		return false
	}
}

// readMessage returns the server's next text or binary message, and replies to any control frames before that message. It returns a
// *sdk.CloseError for a close frame, a message that is too large, or an invalid frame.
func (c *serverConn) readMessage() (m message, err error) {
	header, err := c.reader.NextFrame()
	for err == nil && header.OpCode.IsControl() {
		err = c.handleControl(header, &c.reader)
		if err == nil {
			header, err = c.reader.NextFrame()
		}
	}
	if err == nil {
		m.op = header.OpCode
		m.data, err = c.readContent(header)
	}

	if errors.Is(err, wsutil.ErrMessageTooLarge) || errors.Is(err, deflate.ErrTooBig) {
		return m, errServerMessageTooBig
	}
	if _, malformed := errors.AsType[ws.ProtocolError](err); malformed || errors.Is(err, wsutil.ErrInvalidUTF8) || errors.Is(err, deflate.ErrCorrupt) {
		return m, &sdk.CloseError{Code: wire.CodeInternal, Reason: "The server sent an invalid frame: " + err.Error()}
	}
	return m, err
}

// readContent reads the message that begins with header, inflates it if it is compressed, and returns it. It fails if the message has
// reserved bits set, is too large, or is text with invalid UTF-8.
func (c *serverConn) readContent(header ws.Header) ([]byte, error) {
	data, err := io.ReadAll(&c.reader)
	if err == nil && c.deflate.IsCompressed() {
		var content bytes.Buffer
		err = c.inflater.Inflate(&content, data, maxServerMessage)
		data = content.Bytes()
	}

	switch {
	case err != nil:
		return nil, err
	case header.Rsv != 0:
		return nil, ws.ErrProtocolNonZeroRsv
	case len(data) > maxServerMessage:
		return nil, wsutil.ErrMessageTooLarge
	case header.OpCode == ws.OpText && !utf8.Valid(data):
		return nil, wsutil.ErrInvalidUTF8
	}
	return data, nil
}

// handleControl handles a control frame of the server. It answers a ping, and passes pings and unsolicited pongs to onKeepAlive. Other
// pongs confirm a flush or settle an earlier ping. It echoes a close frame, records whether that is final, and returns it as a
// *sdk.CloseError.
func (c *serverConn) handleControl(header ws.Header, body io.Reader) error {
	data, err := io.ReadAll(body)
	if err != nil {
		return err
	}

	// Errors in writing a reply are ignored, because the unread frames may still have the server's close code.
	switch header.OpCode {
	case ws.OpPing:
		_ = c.writeFrame(ws.OpPong, data)
		c.onKeepAlive(wire.AgentPing, data)
	case ws.OpPong:
		switch {
		case string(data) == flushPing && len(c.pongs) == 0:
			c.pongs <- struct{}{}
		case c.unanswered.Load() > 0: // the client's node has already replied
			c.unanswered.Add(-1)
		default:
			c.onKeepAlive(wire.AgentPong, data)
		}
	case ws.OpClose:
		_ = c.writeFrame(ws.OpClose, data)
		code, reason := parseClose(data)
		c.isClosedForGood.Store(code != wire.CodeGoingAway && code != wire.CodeRestart)
		return &sdk.CloseError{Code: code, Reason: reason}
	}
	return nil
}

func parseClose(payload []byte) (wire.Code, string) {
	if len(payload) < 2 {
		return wire.CodeNoStatus, ""
	}
	status, reason := ws.ParseCloseFrameData(payload)
	return wire.Code(status), reason
}
