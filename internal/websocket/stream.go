package websocket

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/pipe"
)

// maxFrame is the largest payload of an outgoing frame, in bytes. Some proxies buffer whole frames.
const maxFrame = 64 << 10

// Stream is one end of a stream. It may lie between a pipe.Conn and a pipe.Reader, because a Read that has failed with a
// timeout can be repeated.
type Stream struct {
	net.Conn
	side ws.State

	// The reading goroutine owns these fields.
	r       io.Reader
	state   ws.State  // side, and whether a message is unfinished
	head    []byte    // the received part of the next header
	frame   ws.Header // the current frame
	done    int64     // bytes of its payload that have been read
	control []byte    // the payload of a control frame
	err     error     // what has ended the stream

	ping atomic.Pointer[[]byte] // the latest ping that has no answer yet

	mu        sync.Mutex // serializes writes
	sentClose bool
}

// NewStream returns the stream on an upgraded connection. It reads from r, which yields what has followed the handshake and then the
// input of nc. side is ws.StateServerSide or ws.StateClientSide.
func NewStream(nc net.Conn, r io.Reader, side ws.State) *Stream {
	return &Stream{Conn: nc, r: r, side: side, state: side}
}

// NetConn returns the connection underneath, for pipe.Base.
func (c *Stream) NetConn() net.Conn { return c.Conn }

// Read returns io.EOF after a close frame.
func (c *Stream) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		if c.err != nil {
			return 0, c.err
		}
		n, err = c.r.Read(p)
		n = c.decode(p[:n])
	}
	return n, err
}

// decode moves the stream's bytes in b to the front, and returns their number.
func (c *Stream) decode(b []byte) (n int) {
	for rest := b; len(rest) > 0 && c.err == nil; {
		if c.done == c.frame.Length {
			c.head, rest = append(c.head, rest[0]), rest[1:]
			if len(c.head) < headerSize(c.head) {
				continue
			}
			if c.err = c.beginFrame(); c.err != nil {
				break
			}
		}
		part := rest[:min(int64(len(rest)), c.frame.Length-c.done)]
		if c.frame.Masked {
			ws.Cipher(part, c.frame.Mask, int(c.done%4))
		}
		c.done, rest = c.done+int64(len(part)), rest[len(part):]
		if !c.frame.OpCode.IsControl() {
			n += copy(b[n:], part)
		} else if c.control = append(c.control, part...); c.done == c.frame.Length {
			c.handleControl()
		}
	}
	return n
}

// headerSize returns the size of the header that begins with b, as far as b shows it.
func headerSize(b []byte) int {
	if len(b) < 2 {
		return 2
	}
	size := 2 + int(b[1]>>7)*4
	switch b[1] & 0x7f {
	case 126:
		size += 2
	case 127:
		size += 8
	}
	return size
}

func (c *Stream) beginFrame() error {
	h, err := ws.ReadHeader(bytes.NewReader(c.head))
	if err == nil {
		err = ws.CheckHeader(h, c.state)
	}
	if err == nil && h.OpCode == ws.OpText {
		err = errors.New("got text, want binary")
	}
	if err != nil {
		return fmt.Errorf("read WebSocket frame: %w", err)
	}
	if !h.OpCode.IsControl() {
		if c.state = c.side; !h.Fin {
			c.state = c.side.Set(ws.StateFragmented)
		}
	}
	c.frame, c.done, c.head, c.control = h, 0, c.head[:0], nil
	return nil
}

func (c *Stream) handleControl() {
	switch payload := c.control; {
	case c.frame.OpCode == ws.OpClose:
		c.err = io.EOF
	case c.frame.OpCode == ws.OpPing && c.ping.Swap(&payload) == nil:
		// A failed write closes the socket, which waits for the callback of a pipe.Reader. So the reader must not write.
		go func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			_ = c.send(c.appendFrame(pipe.TakeBuffer(ws.MaxHeaderSize), ws.OpPong, *c.ping.Swap(nil))) // the next Read fails too
		}()
	}
}

// Write sends p with one write to the connection.
func (c *Stream) Write(p []byte) (int, error) {
	b := pipe.TakeBuffer(len(p) + (len(p)/maxFrame+1)*ws.MaxHeaderSize)
	for part := range slices.Chunk(p, maxFrame) {
		b = c.appendFrame(b, ws.OpBinary, part)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.send(b); err != nil {
		return 0, err
	}
	return len(p), nil
}

// CloseWrite sends a close frame, and shuts down TLS.
func (c *Stream) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.send(c.appendFrame(pipe.TakeBuffer(ws.MaxHeaderSize), ws.OpClose, ws.NewCloseFrameBody(ws.StatusNormalClosure, "")))
	c.sentClose = true
	if secured, ok := c.Conn.(*tls.Conn); ok && err == nil {
		return secured.CloseWrite()
	}
	return err
}

func (c *Stream) appendFrame(b []byte, op ws.OpCode, payload []byte) []byte {
	if c.side.ServerSide() {
		return append(AppendHeader(b, op, len(payload)), payload...)
	}
	var mask [4]byte
	rand.Read(mask[:])
	return AppendMasked(b, op, payload, mask)
}

// send writes frames and recycles their buffer. The caller holds c.mu.
func (c *Stream) send(frames []byte) (err error) {
	defer pipe.ReturnBuffer(frames)
	switch base := pipe.Base(c.Conn); {
	case c.sentClose:
		err = net.ErrClosed
	case base != nil && c.Conn != net.Conn(base):
		_, err = base.WriteLayered(c.Conn, frames)
	default:
		_, err = c.Conn.Write(frames)
	}
	return err
}
