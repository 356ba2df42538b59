package sdk

import "slices"

// pendingAck is a cumulative acknowledgement that has not been sent.
type pendingAck struct {
	session *Session
	seq     uint64 // set by sendAcks
}

// sendAcks acknowledges the messages that the room has handled so far. In a stored room, that happens after their commit.
func (r *Room) sendAcks() {
	if len(r.pendingAcks) == 0 {
		return
	}
	for i, ack := range r.pendingAcks {
		r.pendingAcks[i].seq, ack.session.unacked = ack.session.lastHandled, false
	}
	if r.commits.Uncommitted() {
		acks := slices.Clone(r.pendingAcks)
		r.commits.After(func(saved bool) {
			if saved {
				r.acknowledge(acks)
			}
		})
	} else {
		r.acknowledge(r.pendingAcks)
	}
	clear(r.pendingAcks)
	r.pendingAcks = r.pendingAcks[:0]
}

func (r *Room) acknowledge(acks []pendingAck) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ack := range acks {
		s := ack.session
		if s.att != r.att || r.att == nil || s.left {
			continue
		}
		s.sendLost(ack.seq)
		s.lastAcked.Store(ack.seq)           // store first, so that a duplicate never gets an older acknowledgement
		for _, channel := range s.channels { // any of them may belong to a dead connection
			r.up.Ack(channel, ack.seq)
		}
		r.att.scheduleFlush()
	}
}

// AckNow commits a client's messages up to seq without waiting for BackendConfig.SaveEvery.
func (att *attachment) AckNow(channel uint32, seq uint64) {
	in := att.inputs[channel]
	if in == nil || in.session.room.stored == nil {
		return
	}
	s := in.session
	s.awaited.Store(seq) // for the messages that are yet to be handled
	if s.lastAcked.Load() < seq && !in.ackNowQueued.Swap(true) {
		att.enqueue(s.room, event{kind: evTask, do: func() {
			in.ackNowQueued.Store(false)
			s.room.commits.ExpectAck(s.client)
		}}, nil)
	}
}
