package tunnel

import "github.com/trunkline-edge/trunkline/wire"

// This file lets a body whose own window has grown overdraw its room's credit by as much. Such a body has a limit of its own, and
// its receiver returns the credit at once. Only the sender keeps this count, and all other messages keep the room's window.

// plainTransfer is the most that a body has unacknowledged unless its window has grown.
const plainTransfer = max(wire.RequestWindow, wire.ResponseWindow) + wire.MaxFragment

// transfer counts the unacknowledged bytes that this end has sent on a request's channel.
type transfer struct {
	sent    uint64  // number of the last message
	sizes   []int32 // of the last messages
	unacked int     // their sum
}

func (t *transfer) overdraft() int { return max(t.unacked-plainTransfer, 0) }

// add ignores the first message, which is the only one of most requests and may be a whole body.
func (t *transfer) add(size int) {
	if t.sent++; t.sent > 1 {
		t.sizes = append(t.sizes, int32(size))
		t.unacked += size
	}
}

func (t *transfer) ack(seq uint64) {
	for len(t.sizes) > 0 && t.sent-uint64(len(t.sizes)) < seq {
		t.unacked -= int(t.sizes[0])
		t.sizes = t.sizes[1:]
	}
}

// spendable returns the credit for a frame that does not begin a fragmented message.
func (r *muxRoom) spendable() int { return max(r.credit+int(r.overdraft.Load()), 0) }

// recordData counts a Data message, or returns false if this end may not send on its channel. The caller holds the write lock,
// so no frame can follow the channel's CLOSE.
func (m *mux) recordData(f *wire.Frame) (isOpen bool) {
	m.chans.Lock()
	defer m.chans.Unlock()
	ch := m.chans.m[f.Channel]
	if ch == nil || ch.closedLocal {
		return false
	}
	if ch.isRequest && f.Flags&wire.Unreliable == 0 {
		before := ch.transfer.overdraft()
		ch.transfer.add(len(f.Payload))
		ch.room.overdraft.Add(int64(ch.transfer.overdraft() - before))
	}
	return true
}

func (m *mux) recordAck(f *wire.Frame) {
	m.chans.Lock()
	defer m.chans.Unlock()
	if ch := m.chans.m[f.Channel]; ch != nil && ch.isRequest {
		before := ch.transfer.overdraft()
		ch.transfer.ack(f.Seq)
		ch.room.overdraft.Add(int64(ch.transfer.overdraft() - before))
	}
}
