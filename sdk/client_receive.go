package sdk

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// receiver passes the backend's messages to the application, in order and once, and reports gaps and waits. It outlives the
// client's connections. Only two goroutines call it: the reader of a connection's stream, and the reader of its datagrams.
type receiver struct {
	cfg *ClientConfig // for OnMessage, OnGap, OnWaiting, MaxMessage and Log

	// last is the number of the last reliable message that was delivered or reported missing, or 0 before the first. It may fall
	// when another backend numbers the messages. The handshake of the next connection reads it.
	last    atomic.Uint64
	waiting atomic.Uint32 // the last wire.WaitReason that the node has reported

	callbackMu     sync.Mutex // makes the callbacks run one at a time
	lastUnreliable uint64     // the highest number of an unreliable message on this connection; guarded by callbackMu while it has readers
}

// begin prepares the receiver for a new connection. down is the number of the first message that the new node will send, and seen is the
// last received message that the connection's Connect frame reported. The receiver continues at down, returns the messages between the two
// as skipped, and resets the numbering of unreliable messages.
//
// If the previous connection has delivered more since Connect, the receiver keeps its position instead, and skipped is zero. renumbered is
// true if that connection has switched to another backend's sequence numbers since Connect.
func (r *receiver) begin(seen, down uint64) (skipped Gap, renumbered bool) {
	renumbered = !sameNumbering(seen, r.last.Load())
	// Continue at message down, unless the previous connection has delivered more messages since Connect. The node's reply is then
	// outdated, so the receiver keeps its position.
	isCurrent := r.last.CompareAndSwap(seen, max(down, 1)-1)
	if isCurrent && down > seen+1 {
		skipped = Gap{From: seen + 1, To: down - 1, Certain: true}
	}
	r.lastUnreliable = 0
	return skipped, renumbered
}

// sameNumbering reports whether two message numbers belong to one session at a backend, which means less than wire.SequenceStride apart.
func sameNumbering(a, b uint64) bool { return max(a, b)-min(a, b) < wire.SequenceStride }

// handleData passes the message of a Data frame to OnMessage, after joining its fragments in m. It drops duplicates and reports skipped
// sequence numbers as a gap. Unreliable messages are numbered separately and never cause a gap. It returns an error for invalid
// fragments, and for a fragmented message above MaxMessage, which it also reports as a gap.
func (r *receiver) handleData(f *wire.Frame, m *reassembler) error {
	if f.Flags&wire.Unreliable != 0 {
		r.deliverUnreliable(f)
		return nil
	}

	payload := f.Payload
	last := r.last.Load()
	if f.Flags&(wire.More|wire.Cont) != 0 {
		var err error
		payload, err = m.add(f, r.cfg.MaxMessage)
		if errors.Is(err, ErrTooBig) && f.Seq > last { // otherwise the backend resends it after each reconnect
			r.reportGap(Gap{From: last + 1, To: f.Seq, Certain: true})
			r.last.Store(f.Seq)
		}
		if err != nil || payload == nil {
			return err
		}
	}

	if f.Seq <= last {
		return nil
	}
	if f.Seq > last+1 {
		r.reportGap(Gap{From: last + 1, To: f.Seq - 1, Certain: true})
	}
	r.last.Store(f.Seq)

	r.callbackMu.Lock()
	defer r.callbackMu.Unlock()
	r.deliverLocked(payload)
	return nil
}

// handleGap reports the gap of a Gap frame to the application, and continues at the frame's sequence number. It ignores the frame if the
// previous connection has already passed that gap. renumbered is the result of begin for a connection's first Gap frame, and false later.
func (r *receiver) handleGap(f *wire.Frame, renumbered bool) {
	known := renumbered && sameNumbering(f.Seq, r.last.Load()) && f.Seq <= r.last.Load()+1
	if known { // going back would deliver the next messages twice
		return
	}
	g := Gap{}
	if f.Index < f.Seq {
		g = Gap{From: f.Index, To: f.Seq - 1, Certain: true}
	}
	r.last.Store(max(f.Seq, 1) - 1)
	r.reportGap(g)
}

// readDatagrams delivers each datagram that is exactly one unreliable Data frame, and ignores all others, until the connection closes.
func (r *receiver) readDatagrams(t dial.Datagrams) {
	for {
		b, err := t.ReceiveDatagram()
		if err != nil {
			return
		}
		var f wire.Frame
		n, err := f.DecodeFirst(b)
		if err == nil && n == len(b) && f.Type == wire.Data && f.Flags == wire.Unreliable {
			r.deliverUnreliable(&f)
		}
	}
}

// deliverUnreliable passes the payload of f to OnMessage, unless this or a newer unreliable message has already been delivered.
func (r *receiver) deliverUnreliable(f *wire.Frame) {
	r.callbackMu.Lock()
	defer r.callbackMu.Unlock()
	if f.Seq > r.lastUnreliable {
		r.lastUnreliable = f.Seq
		r.deliverLocked(f.Payload)
	}
}

func (r *receiver) deliverLocked(data []byte) {
	if r.cfg.OnMessage != nil {
		r.cfg.OnMessage(data)
	}
}

func (r *receiver) reportGap(g Gap) {
	r.callbackMu.Lock()
	defer r.callbackMu.Unlock()
	if r.cfg.OnGap != nil {
		r.cfg.OnGap(g)
	} else if g.Lost > 0 {
		r.cfg.Log.Warn("the backend may not have handled some messages; set ClientConfig.OnGap to react", "messages", g.Lost)
	}
}

// setWaiting stores the reason for which the client's room waits, and calls OnWaiting if that reason has changed.
func (r *receiver) setWaiting(reason wire.WaitReason) {
	before := r.waiting.Swap(uint32(reason))
	if before == uint32(reason) || r.cfg.OnWaiting == nil {
		return
	}
	r.callbackMu.Lock()
	defer r.callbackMu.Unlock()
	r.cfg.OnWaiting(reason)
}

// reassembler joins the fragments of one connection's incoming messages, one message at a time. Between messages, it is the zero value.
type reassembler struct {
	seq  uint64 // number of the unfinished message
	size int    // its announced size
	buf  []byte // its fragments so far
}

// add appends a fragment to the unfinished message. It returns the complete message after the last fragment, and nil until then. It fails
// if the announced size exceeds limit, or if the fragments do not match the message's number and size.
func (m *reassembler) add(f *wire.Frame, limit int) ([]byte, error) {
	if f.Flags&wire.Cont == 0 {
		if int(f.Size) > limit {
			return nil, fmt.Errorf("read %d bytes from node with a limit of %d: %w", f.Size, limit, ErrTooBig)
		}
		*m = reassembler{seq: f.Seq, size: int(f.Size), buf: append([]byte(nil), f.Payload...)}
		return nil, nil
	}

	have := len(m.buf) + len(f.Payload)
	last := f.Flags&wire.More == 0
	switch {
	case m.size == 0 || f.Seq != m.seq:
		return nil, fmt.Errorf("reassemble message %d: first fragment is missing", f.Seq)
	case have > m.size || last && have < m.size:
		return nil, fmt.Errorf("reassemble message %d: fragments total %d bytes, want %d", f.Seq, have, m.size)
	case !last && have == m.size:
		return nil, fmt.Errorf("reassemble message %d: final fragment has the More flag set", f.Seq)
	}

	m.buf = append(m.buf, f.Payload...)
	if !last {
		return nil, nil
	}
	message := m.buf
	*m = reassembler{}
	return message, nil
}
