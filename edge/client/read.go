package client

import (
	"encoding/binary"
	"errors"
	"time"
	"unicode/utf8"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/internal/network/websocket/deflate"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the functions that carry a message from the socket to the Session, in call order.

// readsPerTurn is the number of reads after which a client leaves its event loop, so that it cannot keep the loop's other clients waiting.
const readsPerTurn = 4

// runReader reads and handles the input of a client that has joined, and ends the session when the connection ends or the reader panics.
// It runs in a goroutine of its own, or in an event loop. In a loop, a reader that finds no input parks its connection and returns, so that
// a quiet client has no goroutine.
func (c *client) runReader() {
	isParked := false // the next reader may already run, so this cannot be a field
	defer func() {
		if r := recover(); r != nil {
			c.srv.LogPanic(r)
			c.closeWithLabel(wire.CodeInternal, "", labelPanic)
		}
		if !isParked {
			c.endSession()
		}
	}()

	err := c.readInput()
	for errors.Is(err, pipe.ErrWouldBlock) {
		isParked = c.rd.Park(c.resume)
		if isParked {
			return
		}
		err = c.readInput()
	}
}

// readInput reads and handles input until a read fails, and returns that error, or nil if the session ends. A client that keeps sending, or
// has much input buffered, leaves its event loop. readInput waits at a shallow call depth, so the garbage collector can shrink the stack of
// an idle client outside a loop.
func (c *client) readInput() (err error) {
	for reads := 1; ; reads++ {
		need, ok := c.handleBuffered()
		if !ok {
			return nil
		}

		c.live.noteWaiting()
		if c.pc.InLoop() {
			_, err = c.rd.TryFill(need)
		} else {
			_, err = c.rd.Fill(need)
		}
		if err != nil {
			return err
		}

		c.live.noteInput()
		c.live.noteBusy()
		if reads == readsPerTurn || len(c.rd.Buffered()) > sessionBufferSize {
			c.pc.LeaveLoop()
		}
	}
}

// handleBuffered handles all complete messages in the buffer, flushes what they have queued, and pauses if the client exceeds its rate
// limit. It returns the number of bytes needed to continue. If ok is false, the caller must stop reading.
func (c *client) handleBuffered() (need int, ok bool) {
	if c.closed.Load() != nil {
		return 0, false
	}

	used, need, ok := c.transport.read(c.rd.Buffered())
	c.rd.Discard(used)
	c.handled = 0
	c.chargePartial()
	c.flushAfterRead(used)

	if c.rateLimited && used > 0 {
		wait := c.throttle.Charge(c.srv.cfg.rates(), time.Now(), used)
		if wait > 0 {
			c.pauseReading(wait)
		}
	}
	if c.ahead != nil {
		c.ahead.resume(need)
	}
	return need, ok && c.closed.Load() == nil
}

func (n *native) read(b []byte) (used, need int, ok bool) {
	if n.ws == nil {
		return n.readFrames(b)
	}
	if early := n.earlyFrames; early != nil {
		n.earlyFrames = nil
		ok = n.handleMessage(false, early)
		if !ok {
			return 0, 0, false
		}
	}
	return n.ws.readMessages(b, maxNativeMessage, n.handleMessage)
}

// readMessages decodes the WebSocket frames in b, passes each complete message to handle, inflated if necessary, and handles pings, pongs
// and close frames. It closes the connection after an invalid frame or a message above limit. It returns the bytes used, the bytes needed
// to continue, and whether reading may go on.
func (s *webSocket) readMessages(b []byte, limit int, handle func(text bool, payload []byte) bool) (used, need int, ok bool) {
	for {
		in, n, more, code := s.decoder.next(b[used:], limit)
		switch {
		case code != 0:
			s.reject(code, limit)
			return used, 0, false
		case n == 0:
			return used, more, true
		}
		used += n

		if in.op.IsControl() {
			postponed := s.c.transport.observeControl(in)
			if postponed {
				return len(b), 1, true // nothing may follow a close frame
			}
		}
		switch in.op {
		case opIncomplete:
			if n == shortHeadSize { // the size limit does not bound empty fragments
				s.c.throttle.Frames++
			}
		case ws.OpPong:
			s.c.throttle.Frames++
			s.observePong(in.payload)
		case ws.OpPing:
			s.c.throttle.Frames++
			s.c.queue(func(b []byte) []byte { return appendMessage(b, ws.OpPong, in.payload) })
			s.c.repliesNeedFlush = true
		case ws.OpClose:
			s.handleClose(in.payload)
			return used, 0, false
		default:
			s.c.handled = int32(used)
			if s.decoder.compressed {
				ok = s.handleDeflated(in, limit, handle)
			} else {
				ok = handle(in.op == ws.OpText, in.payload)
			}
			if !ok {
				return used, 0, false
			}
		}
	}
}

// next decodes the first WebSocket frame of b, unmasking it in place, and returns its size n, and the message or control frame that it
// completes, if any. If n is 0, the frame is incomplete and the caller must retry with at least need bytes. A nonzero code means that the
// frame is invalid or the message exceeds limit.
func (f *wsDecoder) next(b []byte, limit int) (in wsMessage, n, need int, code wire.Code) {
	f.releaseIfDone()
	if len(b) < 2 {
		return in, 0, 2, 0
	}

	op := ws.OpCode(b[0] & 0x0f)
	fin := b[0]&0x80 != 0
	size := int(b[1] & 0x7f)
	headSize := 6 // two bytes, and the masking key that every frame of a client must have
	reserved := b[0] & 0x70
	if f.deflate && (op == ws.OpText || op == ws.OpBinary) {
		f.compressed = reserved&deflate.CompressedBit != 0
		reserved &^= deflate.CompressedBit
	}
	if f.compressed {
		limit = deflate.MaxCompressed(limit)
	}
	if reserved != 0 || b[1]&0x80 == 0 || !f.opAllowed(op, fin, size) {
		return in, 0, 0, wire.CodeProtocol
	}

	switch size {
	case 126:
		headSize = 8
	case 127:
		headSize = 14
	}
	if len(b) < headSize {
		return in, 0, headSize, 0
	}
	switch size {
	case 126:
		size = int(binary.BigEndian.Uint16(b[2:]))
	case 127:
		long := binary.BigEndian.Uint64(b[2:])
		// Check the 64-bit length before its conversion to int, which could overflow.
		if long > uint64(limit) {
			return in, 0, 0, wire.CodeTooBig
		}
		size = int(long)
	}

	if !op.IsControl() && len(f.part)+size > limit {
		return in, 0, 0, wire.CodeTooBig
	}
	n = headSize + size
	if len(b) < n {
		return in, 0, n, 0
	}

	payload := b[headSize:n:n]
	ws.Cipher(payload, [4]byte(b[headSize-4:headSize]), 0)
	in, code = f.assemble(op, fin, payload)
	return in, n, 0, code
}

// opAllowed reports whether a frame follows the rules of RFC 6455: its opcode is known, a continuation comes only within a fragmented
// message and a new message only outside one, and a control frame is unfragmented and has at most maxControl bytes.
func (f *wsDecoder) opAllowed(op ws.OpCode, fin bool, size int) bool {
	switch op {
	case ws.OpText, ws.OpBinary:
		return !f.fragmented
	case ws.OpContinuation:
		return f.fragmented
	case ws.OpPing, ws.OpPong, ws.OpClose:
		return fin && size <= maxControl
	}
	return false
}

// assemble adds an unmasked payload to the current message, and returns the message once it is complete. Until then, the result has the
// opcode opIncomplete. Control frames are returned immediately. Uncompressed text that is not UTF-8 yields CodeBadData.
func (f *wsDecoder) assemble(op ws.OpCode, fin bool, payload []byte) (wsMessage, wire.Code) {
	switch {
	case op.IsControl():
		return wsMessage{op, payload}, 0
	case !fin || op == ws.OpContinuation:
		if !f.fragmented {
			f.op = op
			f.part = memory.TakeBuffer(len(payload))
		}
		f.fragmented = !fin
		f.part = append(memory.Grow(f.part, len(payload)), payload...)
		if !fin {
			return wsMessage{op: opIncomplete}, 0
		}
		op = f.op
		payload = f.part
	}

	if op == ws.OpText && !f.compressed && !utf8.Valid(payload) {
		return wsMessage{}, wire.CodeBadData
	}
	return wsMessage{op, payload}, 0
}

// releaseIfDone recycles the reassembly buffer, unless a fragmented message is still in progress.
func (f *wsDecoder) releaseIfDone() {
	if !f.fragmented && f.part != nil {
		f.release()
	}
}

func (n *native) handleMessage(text bool, payload []byte) bool {
	if text {
		n.c.Close(wire.CodeUnsupported, "Native frames must be sent as binary messages")
		return false
	}

	joins := n.c.hs != nil
	used, _, ok := n.readFrames(payload)
	rest := payload[used:]
	switch {
	case ok && len(rest) > 0:
		n.c.Close(wire.CodeProtocol, "Truncated frame")
		return false
	case joins && len(rest) > 0:
		n.earlyFrames = append(n.earlyFrames, rest...)
	}
	return ok
}

// readFrames handles the complete native frames in b, or the hello and Connect if the client has not joined yet. It closes the connection
// after a malformed frame. It returns the bytes used, the bytes needed to continue, and whether reading may go on.
func (n *native) readFrames(b []byte) (used, need int, ok bool) {
	if n.c.hs != nil {
		return n.readConnect(b)
	}

	var f wire.Frame
	for {
		size, err := f.DecodeFirst(b[used:])
		if err == nil && size == 0 {
			need = 4
			if rest := b[used:]; len(rest) >= 4 {
				need += int(binary.BigEndian.Uint32(rest))
			}
			return used, need, true
		}
		if err != nil {
			n.c.Close(wire.CodeProtocol, err.Error())
			return used, 0, false
		}

		used += size
		ok = n.handleFrame(&f)
		if !ok {
			return used, 0, false
		}
	}
}

// handleFrame acts on one frame of a native client that has joined: it forwards data, answers a heartbeat, or handles GoAway, Nodes, Token
// or Close. A HeartbeatAck is a pong if its number is 0, and otherwise acknowledges the backend's messages. handleFrame ignores Ack and
// Repeat, and closes the connection after any other frame or a channel other than 0. It returns false if the session has ended.
func (n *native) handleFrame(f *wire.Frame) bool {
	c := n.c
	c.throttle.Frames++
	if f.Channel != 0 {
		c.Close(wire.CodeProtocol, "Channel must be 0")
		return false
	}

	switch f.Type {
	case wire.Data:
		return n.handleData(f)
	case wire.Heartbeat:
		n.queueReply(n.answerHeartbeat(f))
		c.measureIfCheap()
		if f.Index != 0 {
			n.lateAck.awaited.Store(f.Index)
			c.session.AckNow(f.Index)
		}
	case wire.HeartbeatAck:
		if f.Seq == 0 { // the pings of appendPing have the number 0
			c.handlePong()
		}
		if !c.sentGoAway.Load() { // the client's next node may still ask for these messages
			c.session.Received(f.Seq)
			c.sessionNeedsFlush = true
		}
	case wire.Ack, wire.Repeat: // these frames only keep the connection alive
		return true
	case wire.GoAway:
		n.handleGoAway(f.Code)
	case wire.Nodes:
		return n.handleNodes(f)
	case wire.Token:
		return n.refreshToken(f.Payload)
	case wire.Close:
		c.closeWithLabel(wire.CodeNormal, "", labelClient)
		return false
	default:
		c.Close(wire.CodeProtocol, "Unexpected frame type "+f.Type.String())
		return false
	}
	return true
}

// handleData reassembles reliable messages and forwards them strictly in sequence. It answers a duplicate with an acknowledgement, and asks
// the client to resend any that are missing. It forwards unreliable messages unless they are duplicates or out of order. It returns false
// if the session has ended, as it does after an oversized or malformed message.
func (n *native) handleData(f *wire.Frame) bool {
	if f.Flags&wire.Unreliable != 0 {
		if len(f.Payload) > int(n.c.maxMessage) {
			n.c.rejectMessage(wire.CodeTooBig, int(n.c.maxMessage))
			return false
		}
		lost := n.c.pc.Simulated().LosesMessage()
		if lost {
			return true
		}
		isNewest := n.acceptUnreliableSeq(f.Seq)
		if isNewest {
			n.c.flushAfterTurn(n.c.session.QueueDatagram(f.Payload), len(f.Payload))
		}
		return true
	}

	next := n.repeatFrom.Swap(0)
	if next != 0 {
		// requestRepeat has asked the client to resend from next, so expect that number and discard any partial message.
		n.expectedSeq = next
		n.messageSize = 0
		n.repeatSent = true
		n.releasePart()
	}

	switch {
	case f.Seq < n.expectedSeq:
		n.queueReply(wire.Frame{Type: wire.Ack, Seq: n.acked.Load()})
		return true
	case f.Seq > n.expectedSeq:
		if !n.repeatSent { // one Repeat covers all frames that are still in flight
			n.repeatSent = true
			n.queueReply(wire.Frame{Type: wire.Repeat, Seq: n.expectedSeq})
		}
		return true
	}

	n.repeatSent = false
	payload, code := n.assemble(f, int(n.c.maxMessage))
	if code != 0 {
		n.c.rejectMessage(code, int(n.c.maxMessage))
		return false
	}
	if f.Flags&(wire.More|wire.Cont) != 0 {
		// The client's heartbeats are queued behind an unfinished message, so have the sweep send one before the client times out.
		n.c.midMessage.Store(payload == nil)
	}
	if payload == nil {
		return true
	}

	n.lateAck.noteMessage(n.expectedSeq, len(payload))
	n.expectedSeq++
	ok := n.c.forward(payload)
	n.releasePart()
	return ok
}

// assemble adds fragment f to the current message. It returns the message once complete, and nil until then. It returns CodeTooBig, before
// any buffer is allocated, for a message larger than max, and CodeProtocol for a fragment that does not fit the message.
func (n *native) assemble(f *wire.Frame, max int) ([]byte, wire.Code) {
	first := f.Flags&wire.Cont == 0
	last := f.Flags&wire.More == 0
	if first != (n.messageSize == 0) {
		return nil, wire.CodeProtocol
	}

	if first {
		if int(f.Size) > max || len(f.Payload) > max {
			return nil, wire.CodeTooBig
		}
		if last {
			return f.Payload, 0
		}
		n.messageSize = f.Size
		n.part = memory.TakeBuffer(len(f.Payload))
	}

	whole := len(n.part) + len(f.Payload)
	if whole > int(n.messageSize) || last != (whole == int(n.messageSize)) || len(f.Payload) == 0 {
		return nil, wire.CodeProtocol
	}
	n.part = append(memory.Grow(n.part, len(f.Payload)), f.Payload...)
	if !last {
		return nil, 0
	}
	n.messageSize = 0
	return n.part, 0
}

func (n *native) releasePart() {
	memory.ReturnBuffer(n.part)
	n.part = nil
}

func (n *native) partialSize() int {
	if n.ws != nil {
		return cap(n.part) + cap(n.ws.decoder.part)
	}
	return cap(n.part)
}

// forward passes a client's reliable message to its session, for the backend, and schedules a measurement of the round trip. It returns
// false if the connection is lost, or if the session has ended, in which case it also closes the client with CodeGoingAway.
func (c *client) forward(payload []byte) bool {
	c.sessionNeedsFlush = true
	c.measureSoon()
	err := c.session.Down(payload)
	if err != nil && !errors.Is(err, entrance.ErrConnectionLost) {
		c.Close(wire.CodeGoingAway, "")
	}
	return err == nil
}

// flushAfterRead flushes what the last read of size bytes has queued: the messages for the backend, and the replies for the client.
func (c *client) flushAfterRead(size int) {
	if c.sessionNeedsFlush {
		c.sessionNeedsFlush = false
		c.flushAfterTurn(c.session.TakeUnflushed(), size)
	}
	if c.repliesNeedFlush {
		c.repliesNeedFlush = false
		c.Flush()
	}
}

// flushAfterTurn flushes toBackend after the event loop's turn, so that the clients of a turn share one write, or at once outside a loop.
// size is the number of bytes that the client has queued. If toBackend is nil, it does nothing.
func (c *client) flushAfterTurn(toBackend entrance.Flusher, size int) {
	if toBackend != nil {
		c.pc.FlushAfterTurn(toBackend, size)
	}
}

// chargePartial counts the reassembly buffers against the memory budget, once they exceed sessionBufferSize.
func (c *client) chargePartial() {
	n := int32(c.transport.partialSize())
	if n <= sessionBufferSize {
		n = 0
	}
	if n != c.chargedBytes {
		c.pc.Charge(int(n - c.chargedBytes))
		c.chargedBytes = n
	}
}

// pauseReading counts the client as throttled, and blocks its reader for the given time or until the client is closed, so that TCP flow
// control slows the client down. Meanwhile the client holds no handshake slot, and gets heartbeats and pongs, because it would otherwise
// time out.
func (c *client) pauseReading(wait time.Duration) {
	c.srv.counters.Throttled.Add(1)
	hadSlot := c.pc.ReleaseSlot()
	if hadSlot { // only a client within its handshake has a slot
		defer c.pc.TakeSlot(c.srv.deps.Slots)
	}

	for ; wait > 0 && c.closed.Load() == nil; wait -= time.Second {
		if c.hs == nil { // reading ahead would clear the deadline of the handshake
			c.Waiting()
		}
		time.Sleep(min(wait, time.Second))
		_ = c.Heartbeat()
	}
}
