package agent

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// serverTimeout limits each handshake with the server, and each write.
	serverTimeout = 10 * time.Second
	// maxServerMessage is the SDK's message limit, minus one byte for wire.BinaryMarker.
	maxServerMessage = 15<<20 - 1
)

// serverConn is a WebSocket connection to the server. One goroutine may read, and any goroutine may write.
//
// A *sdk.CloseError from dialServer or readMessage ends the session. After any other error, the agent reconnects.
type serverConn struct {
	net.Conn
	reader wsutil.Reader

	unconfirmed atomic.Bool   // a message was written after the last ping
	pingMu      sync.Mutex    // allows one ping at a time
	pongs       chan struct{} // closed when the reader has ended
}

func dialServer(ctx context.Context, url string, header http.Header) (*serverConn, error) {
	conn, buffered, _, err := ws.Dialer{Header: ws.HandshakeHeaderHTTP(header), Timeout: serverTimeout}.Dial(ctx, url)
	if status, ok := errors.AsType[ws.StatusError](err); ok && status < 500 && status != http.StatusTooManyRequests {
		reason := fmt.Sprintf("The server rejected the connection with HTTP %d; check the agent's URL and the server's log", int(status))
		return nil, &sdk.CloseError{Code: wire.CodePolicy, Reason: reason}
	}
	if err != nil {
		return nil, err
	}
	if buffered == nil {
		buffered = bufio.NewReader(conn)
	}
	c := &serverConn{Conn: conn, pongs: make(chan struct{}, 1)}
	c.reader = wsutil.Reader{
		Source: buffered, State: ws.StateClientSide, CheckUTF8: true, MaxMessageSize: maxServerMessage, OnIntermediate: c.handleControl,
	}
	return c, nil
}

// writeFrame uses a single Write call, so that concurrent frames cannot interleave.
func (c *serverConn) writeFrame(op ws.OpCode, data []byte) error {
	_ = c.SetWriteDeadline(time.Now().Add(serverTimeout))
	_, err := c.Write(ws.MustCompileFrame(ws.MaskFrame(ws.NewFrame(op, true, data))))
	return err
}

const flushPing = "flush"

// confirmWrites pings the server, and reports whether the server has read all written messages before ctx ends.
func (c *serverConn) confirmWrites(ctx context.Context) bool {
	c.pingMu.Lock()
	defer c.pingMu.Unlock()
	if !c.unconfirmed.Swap(false) {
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

// readMessage returns the next text or binary message, and replies to any control frames before that message.
func (c *serverConn) readMessage() (m message, err error) {
	header, err := c.reader.NextFrame()
	for err == nil && header.OpCode.IsControl() {
		if err = c.handleControl(header, &c.reader); err == nil {
			header, err = c.reader.NextFrame()
		}
	}
	if err == nil {
		m.op = header.OpCode
		m.data, err = io.ReadAll(&c.reader)
	}
	if errors.Is(err, wsutil.ErrMessageTooLarge) {
		return m, &sdk.CloseError{Code: wire.CodeTooBig, Reason: "The server sent a message of 15 MiB or more; split the message"}
	}
	if _, malformed := errors.AsType[ws.ProtocolError](err); malformed || errors.Is(err, wsutil.ErrInvalidUTF8) {
		return m, &sdk.CloseError{Code: wire.CodeInternal, Reason: "The server sent an invalid frame: " + err.Error()}
	}
	return m, err
}

// handleControl replies to a ping or a close frame. It ignores write errors, because unread frames may still hold the
// server's close code.
func (c *serverConn) handleControl(header ws.Header, body io.Reader) error {
	data, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	switch header.OpCode {
	case ws.OpPing:
		_ = c.writeFrame(ws.OpPong, data)
	case ws.OpPong:
		if string(data) == flushPing && len(c.pongs) == 0 {
			c.pongs <- struct{}{}
		}
	case ws.OpClose:
		_ = c.writeFrame(ws.OpClose, data)
		status, reason := ws.ParseCloseFrameData(data)
		code := cmp.Or(wire.Code(status), wire.CodeNormal)
		if code == wire.CodeGoingAway || code == wire.CodeRestart {
			return fmt.Errorf("server is shutting down (close code %d)", code)
		}
		return &sdk.CloseError{Code: code, Reason: reason}
	}
	return nil
}
