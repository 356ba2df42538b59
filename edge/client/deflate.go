package client

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/internal/network/websocket/deflate"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file applies permessage-deflate to the messages of a WebSocket that has negotiated it.

// minDeflateSize is the size of the smallest message that is compressed. Each message is compressed without the context of earlier ones,
// so a smaller message would gain little.
const minDeflateSize = 256

// deflates reports whether to compress a message: s is not nil and has negotiated that, and the payload has at least minDeflateSize bytes.
func (s *webSocket) deflates(payload []byte) bool {
	return len(payload) >= minDeflateSize && s != nil && s.decoder.deflate
}

// appendData appends a text or binary WebSocket message to b, compressed if the WebSocket has negotiated that and the message is large
// enough. m, if not nil, is the shared buffer that holds the payload (see transport.appendMessage).
func (s *webSocket) appendData(b []byte, op ws.OpCode, payload []byte, m *memory.Shared) []byte {
	if !s.deflates(payload) {
		return s.c.w.Append(websocket.AppendHeader(memory.Grow(b, maxWSHeader), op, len(payload)), payload, m)
	}
	return s.appendDeflated(b, deflate.Frame{Op: op, Content: payload}, m)
}

// appendDeflatedNative appends a native frame with the given payload as one compressed message.
func (s *webSocket) appendDeflatedNative(b []byte, f wire.Frame, payload []byte, m *memory.Shared) []byte {
	f.Payload = nil
	header := wire.AppendFrame(make([]byte, 0, 32), &f)
	binary.BigEndian.PutUint32(header, uint32(len(header)-4+len(payload)))
	return s.appendDeflated(b, deflate.Frame{Op: ws.OpBinary, Prefix: header, Content: payload}, m)
}

// appendDeflated compresses a message and appends it to b as one WebSocket message. If the shared buffer m holds at least minSharedSize
// bytes, the message is only queued, and is compressed when it is sent.
func (s *webSocket) appendDeflated(b []byte, frame deflate.Frame, m *memory.Shared) []byte {
	frame.Cache = &s.c.srv.deflated
	frame.App = s.c.app
	if m != nil && len(m.Bytes()) >= minSharedSize {
		return s.appendDeflatedLater(b, frame, m)
	}
	for len(frame.Content) > 0 {
		b = s.appendPiece(b, &frame)
	}
	return b
}

// appendDeflatedLater queues a large message in pieces, which the client's Writer compresses when it sends them. The caller is the reader
// of a tunnel or link, and other rooms would have to wait if it compressed the message itself.
func (s *webSocket) appendDeflatedLater(b []byte, frame deflate.Frame, m *memory.Shared) []byte {
	frame.Yields = true
	encode := func([]byte) []byte { return s.appendPiece(nil, &frame) }
	for piece := range slices.Chunk(frame.Content, deflate.MaxPiece) {
		b = s.c.w.AppendEncoded(b, piece, m, encode)
	}
	return b
}

func (s *webSocket) appendPiece(b []byte, frame *deflate.Frame) []byte {
	b, ok := frame.AppendPiece(b)
	if !ok {
		s.c.srv.deps.Log.Error("closing a client, because a message has changed its size when it was compressed again")
		go func() { _ = s.c.pc.Close() }() // the caller may hold the Writer's lock
	}
	return b
}

// handleDeflated inflates a message and passes it to handle, or closes the connection if the message exceeds limit, is corrupt or is
// invalid text. It charges the bytes gained by inflating to the client's rate limit, which may pause the reader. It returns false if the
// reader must stop.
func (s *webSocket) handleDeflated(in wsMessage, limit int, handle func(text bool, payload []byte) bool) bool {
	c := s.c
	out := inflated{conn: c.pc}
	err := new(deflate.Inflater).Inflate(&out, in.payload, limit)

	ok := false
	switch {
	case errors.Is(err, deflate.ErrTooBig):
		s.reject(wire.CodeTooBig, limit)
	case errors.Is(err, deflate.ErrCorrupt):
		c.Close(wire.CodeBadData, "The message has invalid compressed data")
	case err == nil && in.op == ws.OpText && !utf8.Valid(out.content):
		c.Close(wire.CodeBadData, "")
	case err == nil: // after any other error, the memory budget has closed the connection
		ok = handle(in.op == ws.OpText, out.content)
	}

	gained := len(out.content) - len(in.payload)
	out.release()
	if ok && c.rateLimited && gained > 0 { // charge each message, because a single read can inflate to a thousand times its size
		wait := c.throttle.Charge(c.srv.cfg.rates(), time.Now(), gained)
		if wait > 0 {
			c.flushAfterRead(gained)
			c.pauseReading(wait)
		}
	}
	return ok && c.closed.Load() == nil
}

// inflated is an io.Writer that collects a message while it is decompressed. Once its buffer exceeds sessionBufferSize, it takes the
// client out of its event loop, and counts the buffer against the memory budget. Write fails if the budget has closed the connection.
type inflated struct {
	conn    *pipe.Conn // content is charged to this connection
	content []byte     // pooled
	charged int        // 0 while content is small
}

func (m *inflated) Write(p []byte) (int, error) {
	m.content = append(memory.Grow(m.content, len(p)), p...)
	size := cap(m.content)
	if size <= sessionBufferSize {
		return len(p), nil
	}

	m.conn.LeaveLoop()
	m.conn.Charge(size - m.charged)
	m.charged = size
	if err := m.conn.Err(); errors.Is(err, pipe.ErrMemory) {
		return 0, err
	}
	return len(p), nil
}

func (m *inflated) release() {
	m.conn.Charge(-m.charged)
	memory.ReturnBuffer(m.content)
}
