package tunnel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file implements the receiving side of a native tunnel, which reads frames, dispatches them, and returns credit.

func (t *native) Run(ctx context.Context, sink Sink) error {
	return t.c.run(ctx, func() error {
		return t.readLoop(func(f *wire.Frame) error { return t.handleFrame(f, sink) }, sink.Flush)
	}, t.runTimers)
}

// readLoop passes each incoming frame to handle until an error occurs. After each read, it calls flush and writes the
// tunnel's queued frames.
func (m *connMux) readLoop(handle func(*wire.Frame) error, flush func()) error {
	for need := 1; ; {
		b, err := m.c.fill(need)
		if err != nil {
			return err
		}
		used, err := m.decodeFrames(b, handle)
		if err != nil {
			flush() // frames before the error may have queued work that only flush starts
			return err
		}

		need = len(b) - used + 1
		m.c.r.Discard(used)
		flush()
		m.Flush()
	}
}

// fill waits for at least n unread bytes from the connection, stores the time of the read, marks the reader as busy, and returns the bytes.
// While the node's lease is expired, fill blocks, so that no frame is handled. It fails if the tunnel has ended.
func (c *conn) fill(n int) ([]byte, error) {
	c.handling.Store(false)
	b, err := c.r.Fill(n)
	if err != nil {
		return nil, err
	}
	c.lastRead.Store(int64(c.age()))
	c.handling.Store(true)
	if !c.cfg.NodeLease.Wait(c.done) || c.closed.Load() {
		return nil, newError(ReasonPeer, net.ErrClosed)
	}
	return b, nil
}

func (c *conn) age() time.Duration { return c.cfg.Now().Sub(c.start) }

// decodeFrames passes the complete frames in b to handle, counts them, and returns their total size. It stops with an error at an invalid
// frame, or if handle fails.
func (m *mux) decodeFrames(b []byte, handle func(*wire.Frame) error) (used int, err error) {
	for count := 0; ; count++ {
		body, n, err := wire.SplitFrame(b[used:], wire.MaxFrame) // faster than DecodeFirst, which is not inlined
		if n > 0 {
			err = m.frame.Decode(body)
		}
		if err != nil {
			return used, frameError(err)
		}
		if n == 0 {
			m.cfg.Counters.countReceived(Native, count)
			return used, nil
		}

		if err := handle(&m.frame); err != nil {
			return used, err
		}
		used += n
	}
}

func (t *native) handleFrame(f *wire.Frame, sink Sink) error {
	switch f.Type {
	case wire.GoAway:
		sink.Leaving()
	case wire.Offer:
		t.handleOffer(f)
	case wire.Finish:
		t.handleFinish(f, sink)
	case wire.Hold:
		return t.search.handleAnswer(f)
	case wire.Nodes:
		return t.handleNodes(f)
	case wire.Heartbeat:
		t.announceNodes()
		sink.Load(Load{Permille: f.Size, Sessions: f.Index})
		t.handleHeartbeat(f)
	case wire.HeartbeatAck:
		t.handleHeartbeat(f)
	case wire.RoomAccept:
		sink.RoomAccepted(f.Room, f.Epoch)
	case wire.RoomRefuse:
		sink.RoomRefused(f.Room, f.Epoch, f.Code, f.Payload)
	case wire.RoomRelease:
		sink.RoomReleased(f.Room, f.Epoch)
	case wire.RoomStore:
		sink.SaveFailed(f.Room, f.Epoch)
	case wire.Alarm:
		handleBackendAlarm(f, sink)
	case wire.Post:
		return handleBackendPost(f, sink)
	case wire.Fetch:
		return handleFetch(f, sink.Fetch)
	case wire.Trace:
		handleTrace(f, sink)
	case wire.Stall:
		sink.Stalled(f.Room, f.Epoch, wire.WaitReason(f.Size), string(f.Payload))
	case wire.Grace:
		t.granter.handleGrace(f, sink)
	case wire.Handled:
		sink.RoomHandled(f.Room, f.Epoch, handledOf(f))
	default:
		return t.handleBackendFrame(f, sink)
	}
	return nil
}

// handleBackendFrame passes a backend's messages, broadcasts and other session frames to sink, and applies its Credit frames. It drops the
// frames of closed channels. It returns an error, which ends the tunnel, for a Close on channel 0, invalid fragments and an unknown type.
func (m *mux) handleBackendFrame(f *wire.Frame, sink SessionSink) error {
	switch f.Type {
	case wire.Data:
		return m.handleBackendData(f, sink)
	case wire.Broadcast:
		return m.handleBroadcast(f, sink)
	case wire.Close:
		if f.Channel == 0 {
			return newError(ReasonPeer, &CodeError{Code: f.Code, Reason: string(f.Payload)})
		}
		first, isReply := m.chans.closeRemote(f.Channel)
		if first && !isReply {
			sink.CloseSession(f.Channel, f.Code, f.Payload)
		}
	case wire.Accept, wire.Ack, wire.Repeat, wire.Gap, wire.Sequence, wire.Lost:
		live := m.checkChannel(f.Channel)
		if live {
			m.handleSessionFrame(f, sink)
		}
	default:
		return m.handleCredit(f)
	}
	return nil
}

func (m *mux) handleBackendData(f *wire.Frame, sink SessionSink) error {
	r, live := m.chans.roomOf(f.Channel)
	if r == nil {
		m.cfg.Counters.total().DroppedChannel.Add(1)
		return nil
	}

	whole, err := m.assemble(r, f)
	if err != nil || !whole {
		return err
	}

	if live {
		sink.ToSession(f.Channel, f.Seq, f.Payload, f.Flags&wire.Unreliable != 0)
	} else {
		m.cfg.Counters.total().DroppedChannel.Add(1)
	}
	r.creditMessage(f)
	return nil
}

// handleBroadcast reassembles a message for a user or for all sessions of a room, passes it to sink, and returns its credit. If the room or
// epoch is unknown, the credit is returned immediately and only unfragmented messages are delivered.
func (m *mux) handleBroadcast(f *wire.Frame, sink SessionSink) error {
	r := m.findRoom(f.Room)
	if r == nil || r.epoch != f.Epoch {
		n := len(f.Payload)
		if f.Flags&wire.Cont == 0 {
			n += messageOverhead
		}
		if f.Flags&wire.Unreliable == 0 {
			m.sendControl(&wire.Frame{Type: wire.Credit, Room: f.Room, Size: uint32(n)})
		}
		if f.Flags&(wire.More|wire.Cont) != 0 {
			m.cfg.Counters.total().DroppedAssembly.Add(1)
			return nil
		}
		broadcast(f, sink)
		return nil
	}

	whole, err := m.assemble(r, f)
	if err != nil || !whole {
		return err
	}
	broadcast(f, sink)
	r.creditMessage(f)
	return nil
}

func broadcast(f *wire.Frame, sink SessionSink) {
	if f.Flags&wire.ToUser != 0 {
		sink.ToUser(f.Room, f.Epoch, f.User, f.Payload)
		return
	}
	sink.ToAll(f.Room, f.Epoch, f.Channel, f.Payload, f.Flags&wire.Unreliable != 0)
}

func (m *mux) handleSessionFrame(f *wire.Frame, sink SessionSink) {
	switch f.Type {
	case wire.Accept:
		sink.SessionAccepted(f.Channel)
	case wire.Ack:
		m.chans.recordAck(f)
		sink.Acked(f.Channel, f.Seq)
	case wire.Lost:
		handleLost(f, sink)
	case wire.Gap:
		sink.Gap(f.Channel)
	case wire.Sequence:
		if f.Seq == 0 {
			sink.Mute(f.Channel)
		} else {
			sink.Sequence(f.Channel, f.Seq, f.Index)
		}
	default:
		sink.Repeat(f.Channel, f.Seq)
	}
}

func handleLost(f *wire.Frame, sink SessionSink) {
	if f.Index == 0 { // ignore the loss of message 0, because between nodes an acknowledgement of 0 means resume
		return
	}
	sink.Lost(f.Channel, f.Index)
	sink.Acked(f.Channel, f.Index)
}

// handleNodeFrame passes a node's session or room frame to h, opens each new session's channel, and applies Credit frames. It returns an
// error, which ends the tunnel, for an invalid Open, a Close on channel 0, invalid fragments and an unknown frame type.
func (m *mux) handleNodeFrame(f *wire.Frame, h commonHandler) error {
	switch f.Type {
	case wire.Data:
		return m.handleNodeData(f, h)
	case wire.NewRoom:
		return m.handleNewRoom(f, h)
	case wire.Open:
		if f.Channel == 0 {
			return newError(ReasonFrame, errors.New("open session: channel 0 is reserved"))
		}
		if r, _ := m.chans.roomOf(f.Channel); r != nil {
			return newError(ReasonFrame, fmt.Errorf("open session: channel %d is already open", f.Channel))
		}
		var join wire.JoinBody
		if err := join.Decode(f.Payload); err != nil {
			return newError(ReasonFrame, err)
		}

		s := Session{
			Channel: f.Channel, Room: f.Room, Epoch: f.Epoch, Gen: f.Gen, Conn: f.Conn, Client: f.Client,
			Next: f.Seq, User: string(f.User), Resumed: f.Flags&wire.Resumed != 0, Join: bytes.Clone(f.Payload),
		}
		s.Kind = KindOf(&join)
		isRequest := s.Kind.IsRequest()
		m.chans.open(f.Channel, &channel{room: m.findOrCreateRoom(f.Room, f.Epoch), responds: isRequest, isRequest: isRequest})
		h.Open(s)
	case wire.Close:
		if f.Channel == 0 {
			return newError(ReasonRefused, &CodeError{Code: f.Code, Reason: string(f.Payload)})
		}
		first, _ := m.chans.closeRemote(f.Channel)
		if first {
			h.Closed(f.Channel, f.Seq, f.Code, f.Payload)
		}
	case wire.RoomReleased:
		h.Released(f.Room, f.Epoch)
	case wire.RoomRefuse:
		return nil // ignore a canceled creation on a flow; a backend has handled it before this function
	case wire.NotOwner:
		h.NotOwner(f.Room, f.Epoch)
	case wire.Ack:
		m.chans.recordAck(f)
		h.Acked(f.Channel, f.Seq)
	case wire.Repeat:
		h.Repeat(f.Channel, f.Seq)
	case wire.RoundTrip:
		h.RoundTrip(f.Channel, f.Size)
	case wire.AckNow:
		h.AckNow(f.Channel, f.Seq)
	default:
		return m.handleCredit(f)
	}
	return nil
}

func (m *mux) handleNodeData(f *wire.Frame, h commonHandler) error {
	r, live := m.chans.roomOf(f.Channel)
	if r == nil {
		m.cfg.Counters.total().DroppedChannel.Add(1)
		return nil
	}

	whole, err := m.assemble(r, f)
	if err != nil || !whole {
		return err
	}

	if !live {
		r.creditMessage(f)
		return nil
	}
	h.Data(f.Channel, f.Seq, f.Payload, f.Flags&wire.Unreliable != 0)
	return nil
}

func (m *mux) handleNewRoom(f *wire.Frame, h commonHandler) error {
	r := m.findOrCreateRoom(f.Room, f.Epoch)
	whole, err := m.assemble(r, f)
	if err != nil || !whole {
		return err
	}
	h.NewRoom(f.Room, f.Epoch, f.Creator(), f.Payload)
	r.creditMessage(f)
	return nil
}

// checkChannel reports whether the channel of an incoming frame is open. If not, the frame is counted as dropped.
func (m *mux) checkChannel(channel uint32) bool {
	_, live := m.chans.roomOf(channel)
	if !live {
		m.cfg.Counters.total().DroppedChannel.Add(1)
	}
	return live
}

// assemble adds a fragment to the room's partial message, and reports whether f completes a message, as an unfragmented frame always does.
// If so, f.Payload has the whole message until the next frame arrives.
func (m *mux) assemble(r *muxRoom, f *wire.Frame) (whole bool, err error) {
	if f.Flags&(wire.More|wire.Cont) == 0 {
		return true, nil
	}
	return m.addFragment(r, f)
}

// creditMessage returns to the peer the flow control credit that was withheld for a complete message. Unreliable messages cost no credit.
func (r *muxRoom) creditMessage(f *wire.Frame) {
	if f.Flags&wire.Unreliable == 0 {
		r.returnCredit(withheldCredit(len(f.Payload)) + messageOverhead)
	}
}

// returnCredit adds n bytes to the credit that is owed to the peer. It sends a Credit frame once the total reaches an eighth
// of the window. It is safe for concurrent use.
func (r *muxRoom) returnCredit(n int) {
	if n <= 0 {
		return
	}
	owed := r.uncredited.Add(int32(n))
	if owed < window/8 {
		return
	}
	owed = r.uncredited.Swap(0)
	if owed > 0 {
		r.m.sendControl(&wire.Frame{Type: wire.Credit, Room: r.id, Size: uint32(owed)})
	}
}

// withheldCredit returns how much of a message's credit the receiver keeps until the message is consumed: its size, but at most half a
// window. The receiver gives back the rest as fragments arrive, so that a message larger than the window can complete.
func withheldCredit(size int) int { return min(size, window/2) }

// messageOverhead is the credit that a message costs in addition to its payload. It covers the receiver's memory overhead.
const messageOverhead = 64

// handleCredit adds a Credit frame's bytes to its room's credit, up to the peer's window, and schedules the room if it can now send. The
// bytes also acknowledge a large message's fragments. An unknown room is ignored, and any other frame type is a protocol error.
func (m *mux) handleCredit(f *wire.Frame) error {
	if f.Type != wire.Credit {
		return newError(ReasonType, fmt.Errorf("peer sent an unexpected %v frame", f.Type))
	}

	b := m.w.Acquire()
	defer m.w.Release(b)
	if r := m.rooms[f.Room]; r != nil {
		r.credit = min(r.credit+int(min(f.Size, 1<<30)), m.peerWindow)
		r.large.credit(int(min(f.Size, 1<<30)))
		r.markReady()
	}
	return nil
}
