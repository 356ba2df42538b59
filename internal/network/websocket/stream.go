package websocket

import (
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

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
)

// maxFrame is the largest payload of an outgoing frame, in bytes. Some proxies buffer whole frames.
const maxFrame = 64 << 10

// Stream is a net.Conn that carries a byte stream in the binary frames of a WebSocket, for either side. It may lie between a pipe.Conn and
// a pipe.Reader, because a Read that has failed with a timeout can be repeated.
type Stream struct {
	net.Conn
	side ws.State // ws.StateServerSide or ws.StateClientSide

	// CheckFrame, if set before the first Read, replaces the checks of each frame's header. Its error ends the stream, and Read
	// returns it as it is. It must limit the size of control frames.
	CheckFrame func(h ws.Header) error
	// PongInRead, if set before the first Read, makes Read itself answer each ping. It must be false below a pipe.Reader.
	PongInRead bool

	// These fields hold the input and the progress of parsing its frames. The reading goroutine owns them.
	r       io.Reader
	state   ws.State  // side, and whether a message is unfinished
	head    []byte    // the received part of the next header
	frame   ws.Header // the current frame, or the last one if done equals its length
	done    int64     // bytes of its payload that have been read
	control []byte    // the received part of its payload, if it is a control frame
	err     error     // what has ended the stream; nil until then

	ping atomic.Pointer[[]byte] // the latest ping that has no answer yet; while it is set, a goroutine is about to answer

	mu        sync.Mutex // serializes writes
	sentClose bool       // CloseWrite was called; guarded by mu
}

// NewStream returns the stream on an upgraded connection. It reads from r, which yields what has followed the handshake and then the
// input of nc. side is ws.StateServerSide or ws.StateClientSide.
func NewStream(nc net.Conn, r io.Reader, side ws.State) *Stream {
	return &Stream{Conn: nc, r: r, side: side, state: side}
}

// NetConn returns the connection underneath, for pipe.Base.
func (c *Stream) NetConn() net.Conn { return c.Conn }

// Read fills p with the payloads of the received data frames, and handles control frames itself. It returns io.EOF after a close frame.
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

// CloseFrame returns the payload of the close frame that has ended the stream, if one has. Only the reading goroutine may call it.
func (c *Stream) CloseFrame() (payload []byte, ok bool) {
	if c.frame.OpCode != ws.OpClose || c.done < c.frame.Length {
		return nil, false
	}
	return c.control, true
}

// Truncated reports whether the input so far ends within a header or a control frame. Only the reading goroutine may call it.
func (c *Stream) Truncated() bool {
	return len(c.head) > 0 || len(c.control) > 0 && c.done < c.frame.Length
}

// decode parses the received frames in b. It moves their data payloads to the front of b, and returns the number of those bytes.
func (c *Stream) decode(b []byte) (n int) {
	for rest := b; len(rest) > 0 && c.err == nil; {
		if c.done == c.frame.Length {
			c.head = append(c.head, rest[0])
			rest = rest[1:]
			if len(c.head) < headerSize(c.head) {
				continue
			}
			c.err = c.beginFrame()
			if c.err != nil {
				break
			}
		}

		part := rest[:min(int64(len(rest)), c.frame.Length-c.done)]
		if c.frame.Masked {
			ws.Cipher(part, c.frame.Mask, int(c.done%4))
		}
		c.done += int64(len(part))
		rest = rest[len(part):]

		if !c.frame.OpCode.IsControl() {
			n += copy(b[n:], part)
			continue
		}
		c.control = append(c.control, part...)
		if c.done == c.frame.Length {
			c.err = c.handleControl()
		}
	}
	return n
}

// beginFrame parses and checks the complete header in c.head, and makes it the current frame, of which nothing has been read yet.
func (c *Stream) beginFrame() error {
	h, err := c.checkedHeader()
	if err != nil {
		return err
	}

	if !h.OpCode.IsControl() {
		c.state = c.side
		if !h.Fin {
			c.state = c.side.Set(ws.StateFragmented)
		}
	}

	c.frame = h
	c.done = 0
	c.head = c.head[:0]
	c.control = nil
	return nil
}

func (c *Stream) checkedHeader() (ws.Header, error) {
	h, err := parseHeader(c.head)
	if c.CheckFrame != nil {
		if err != nil {
			return h, err
		}
		return h, c.CheckFrame(h)
	}

	if err == nil {
		err = ws.CheckHeader(h, c.state)
	}
	if err == nil && h.OpCode == ws.OpText {
		err = errors.New("got text, want binary")
	}
	if err != nil {
		return h, fmt.Errorf("read WebSocket frame: %w", err)
	}
	return h, nil
}

// handleControl answers a ping with a pong, and returns io.EOF for a close frame. It ignores a pong. An error ends the stream.
func (c *Stream) handleControl() error {
	switch {
	case c.frame.OpCode == ws.OpClose:
		return io.EOF
	case c.frame.OpCode == ws.OpPing && c.PongInRead:
		return c.WriteFrame(ws.OpPong, c.control)
	case c.frame.OpCode == ws.OpPing:
		c.pongLater(c.control)
	}
	return nil
}

// pongLater sends the pong for a ping from another goroutine. If several pings arrive before it writes, it answers only the latest.
// A failed write closes the socket, and closing waits for the callback of a pipe.Reader, so that callback must not write the pong.
func (c *Stream) pongLater(payload []byte) {
	unanswered := c.ping.Swap(&payload)
	if unanswered != nil {
		return
	}

	go func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		latest := c.ping.Swap(nil)
		_ = c.send(c.appendFrame(memory.TakeBuffer(ws.MaxHeaderSize), ws.OpPong, *latest)) // the next Read fails too
	}()
}

// WriteFrame sends one unfragmented frame of any size, for a peer that depends on the boundaries of messages.
func (c *Stream) WriteFrame(op ws.OpCode, payload []byte) error {
	b := c.appendFrame(memory.TakeBuffer(len(payload)+ws.MaxHeaderSize), op, payload)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.send(b)
}

// Write wraps p in binary frames of at most maxFrame bytes, and sends them all with one write to the connection.
func (c *Stream) Write(p []byte) (int, error) {
	b := memory.TakeBuffer(len(p) + (len(p)/maxFrame+1)*ws.MaxHeaderSize)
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

// CloseWrite sends a close frame for a normal closure, after which all writes fail. On TLS, it also shuts down the sending side.
func (c *Stream) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.send(c.appendFrame(memory.TakeBuffer(ws.MaxHeaderSize), ws.OpClose, ws.NewCloseFrameBody(ws.StatusNormalClosure, "")))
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

// send writes encoded frames to the connection and recycles their buffer. It fails after CloseWrite. The caller holds c.mu.
func (c *Stream) send(frames []byte) (err error) {
	defer memory.ReturnBuffer(frames)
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
