package client

import (
	"encoding/binary"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file implements a client's write path, which encodes messages and control frames and queues them for the socket.

// minSharedSize is the size of the smallest message that Deliver wraps in a memory.Shared, even for a single recipient.
// Package pipe then avoids further copies and gives the client more time to read the message.
const minSharedSize = 64<<10 + 1

// unreliableDropThreshold is the number of unsent bytes above which the server drops unreliable messages for a client.
const unreliableDropThreshold = 64 << 10

func (c *client) Deliver(payload []byte, unreliable bool) {
	if len(payload) < minSharedSize {
		c.deliver(payload, nil, unreliable)
		return
	}
	m := c.srv.deps.Memory.Share(c.pc.Consumer(), payload)
	c.deliver(m.Bytes(), m, unreliable)
	m.Release()
}

func (c *client) DeliverShared(m *memory.Shared, unreliable bool) {
	c.deliver(m.Bytes(), m, unreliable)
}

// deliver queues one message for the client, unless the client is closed, and schedules a measurement of the round trip. An unreliable
// message goes as a datagram if it can, and is dropped if the client lags. A shared buffer m, if given, holds payload and avoids a copy.
func (c *client) deliver(payload []byte, m *memory.Shared, unreliable bool) {
	c.measureSoon()
	b := c.w.Acquire()
	usesStream := c.closed.Load() == nil
	if usesStream && unreliable {
		usesStream = c.offerUnreliable(payload, len(b))
	}
	if usesStream {
		b = c.transport.appendMessage(b, payload, m, unreliable)
	}
	c.w.Release(b)
}

// offerUnreliable sends an unreliable message as a datagram, or drops it, and returns false. If it does neither, it returns true, and the
// caller sends the message on the stream. It drops a message that cannot be a datagram if a simulated network loses it, if more than
// unreliableDropThreshold bytes are unsent, or if it would wait too long in the kernel. queued is the size of the Writer's buffer. The
// caller holds the Writer's lock.
func (c *client) offerUnreliable(payload []byte, queued int) (usesStream bool) {
	sent := c.transport.sendDatagram(payload)
	if sent {
		return false
	}
	lost := c.pc.Simulated().LosesMessage()
	if lost {
		return false
	}

	dropped := queued+c.pc.Pending() > unreliableDropThreshold
	if !dropped {
		dropped = c.wouldBeStale(len(payload))
	}
	if dropped {
		c.srv.counters.DroppedFull.Add(1)
	}
	return !dropped
}

// wouldBeStale reports whether an unreliable message would wait too long in the kernel. The caller holds the Writer's lock.
func (c *client) wouldBeStale(size int) bool {
	if c.stale == nil {
		c.stale = new(pipe.StaleFilter)
	}
	return c.stale.Drops(c.pc, size)
}

// appendMessage gives a message the next sequence number, and appends it as one Data frame, or as several if it exceeds wire.MaxFragment.
// It compresses large frames on a WebSocket that has negotiated that.
func (n *native) appendMessage(b, payload []byte, m *memory.Shared, unreliable bool) []byte {
	f := n.nextDataFrame(unreliable)
	if len(payload) > wire.MaxFragment {
		f.Flags = wire.More
		f.Size = uint32(len(payload))
	}

	for {
		part := payload[:min(len(payload), wire.MaxFragment)]
		payload = payload[len(part):]
		if len(payload) == 0 {
			f.Flags &^= wire.More
		}

		// The node's hello precedes the first frame, and appendDeflatedNative cannot add it, so that frame is never compressed.
		switch {
		case n.ws.deflates(part) && n.helloSent:
			b = n.ws.appendDeflatedNative(b, f, part, m)
		case m == nil:
			f.Payload = part
			b = n.appendFrame(b, &f)
		default:
			b = n.c.w.Append(n.appendFramePrefix(b, &f, len(part)), part, m)
		}

		if len(payload) == 0 {
			return b
		}
		f.Flags |= wire.Cont
	}
}

// nextDataFrame advances the count of the reliable or of the unreliable messages sent, and returns an empty Data frame with that sequence
// number.
func (n *native) nextDataFrame(unreliable bool) wire.Frame {
	if unreliable {
		n.sentUnreliable++
		return wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: n.sentUnreliable}
	}
	n.sent++
	return wire.Frame{Type: wire.Data, Seq: n.sent}
}

// appendFrame appends one frame, wrapped in a WebSocket message if necessary. The server's hello precedes the first frame.
func (n *native) appendFrame(b []byte, f *wire.Frame) []byte { return n.appendFramePrefix(b, f, 0) }

// appendFramePrefix appends the beginning of a native frame, whose last extra payload bytes the caller must then append. The length fields
// include those bytes. Like appendFrame, it adds a WebSocket header if necessary, and puts the server's hello before the first frame.
func (n *native) appendFramePrefix(b []byte, f *wire.Frame, extra int) []byte {
	b = memory.Grow(b, 128+len(f.Payload))
	start := len(b)
	if n.ws != nil {
		b = append(b, 0, 0, 0, 0)
	}
	if !n.helloSent {
		n.helloSent = true
		b = wire.AppendHello(b, n.hello)
	}

	at := len(b)
	b = wire.AppendFrame(b, f)
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-4+extra))
	if n.ws == nil {
		return b
	}

	// Fill in the four bytes reserved for the WebSocket header. A short message has a two-byte header, so shift its payload
	// to close the gap.
	size := len(b) - start - 4 + extra
	b[start] = 0x80 | byte(ws.OpBinary)
	if size < 126 {
		b[start+1] = byte(size)
		copy(b[start+2:], b[start+4:])
		return b[:len(b)-2]
	}
	b[start+1] = 126
	binary.BigEndian.PutUint16(b[start+2:], uint16(size))
	return b
}

// Flush sends the client's queued datagrams and frames. It ignores errors, because the reader also detects a failed connection.
func (c *client) Flush() {
	c.transport.beforeFlush()
	_ = c.w.Flush()
}

func (n *native) beforeFlush() {
	n.lateAck.noteFlush(n.acked.Load())
	if n.flushDatagrams != nil {
		n.flushDatagrams()
	}
}

func (c *client) Queued() int { return c.w.Queued() }

func (c *client) Registered() { c.queue(c.transport.appendJoined) }

func (c *client) Acked(seq uint64) (mustFlush bool) { return c.transport.acknowledge(seq) }

func (c *client) Lost(from, to uint64) {
	c.transport.queueControl(wire.Frame{Type: wire.Lost, Index: from, Seq: to})
}

func (c *client) Gap(from, next uint64) {
	c.transport.queueControl(wire.Frame{Type: wire.Gap, Index: from, Seq: next})
}

func (c *client) RequestAck() { c.transport.queueControl(wire.Frame{Type: wire.Heartbeat}) }

func (c *client) Charge(n int) { c.pc.Charge(n) }

func (c *client) Repeat(next uint64) { c.transport.requestRepeat(next) }

func (c *client) RepeatPending() bool { return c.transport.repeatPending() }

func (c *client) ReportWait(reason wire.WaitReason) (queued bool) {
	return c.transport.reportWait(reason)
}

func (c *client) sendGoAway() {
	c.transport.queueControl(wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway, Payload: []byte(wire.CodeGoingAway.Reason())})
	c.Flush()
}

func (c *client) Heartbeat() error {
	c.RequestAck()
	return c.w.Flush()
}

// queue calls add to append frames to the client's write buffer, unless the client is closed. The callback runs under the
// Writer's lock and must not block.
func (c *client) queue(add func(b []byte) []byte) {
	b := c.w.Acquire()
	if c.closed.Load() == nil {
		b = add(b)
	}
	c.w.Release(b)
}

func (n *native) queueControl(f wire.Frame) {
	n.c.queue(func(b []byte) []byte { return n.appendControl(b, f) })
}

// requestRepeat asks the client to resend its messages, starting at sequence number next, and makes the connection's reader expect that
// number. It does the latter even if the client is closed, so that the reader does not forward later messages that it has buffered.
func (n *native) requestRepeat(next uint64) {
	n.repeatFrom.Store(next)
	n.queueControl(wire.Frame{Type: wire.Repeat, Seq: next})
}

func (n *native) repeatPending() bool { return n.repeatFrom.Load() != 0 }

func (n *native) reportWait(reason wire.WaitReason) (queued bool) {
	if !n.hasFeature(wire.FeatureWaiting) {
		return false
	}
	n.c.queue(func(b []byte) []byte {
		n.waitReason = reason
		return n.appendControl(b, wire.Frame{Type: wire.Heartbeat})
	})
	return true
}

// appendControl appends a control frame to a write buffer, and updates the sequence numbers that an Ack, Lost or Gap frame changes.
// It fills in a Heartbeat's sequence number and wait reason. For a GoAway, it sets sentGoAway, and first appends any update of the list of
// nodes.
func (n *native) appendControl(b []byte, f wire.Frame) []byte {
	switch f.Type {
	case wire.Ack:
		n.acked.Store(f.Seq)
	case wire.Lost:
		n.acked.Store(f.Seq - 1)
	case wire.Gap:
		n.sent = f.Seq - 1
	case wire.Heartbeat: // the client echoes the number after it has read all earlier frames
		f.Seq = n.sent
		f.Size = uint32(n.waitReason)
	case wire.GoAway:
		n.c.sentGoAway.Store(true)
		b = n.appendNodes(b)
	}
	return n.appendFrame(b, &f)
}

// queueReply queues a frame that the reader flushes after the current read.
func (n *native) queueReply(f wire.Frame) {
	n.c.queue(func(b []byte) []byte { return n.appendFrame(b, &f) })
	n.c.repliesNeedFlush = true
}
