package room

import (
	"math"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file recovers the messages from a backend to a client. See docs/internals/design/delivery.md.
//
// The backend and the client's node both count a session's reliable messages, including broadcasts. The backend starts each
// channel with its count. If the node has counted fewer, it asks the backend to resend, or reports a gap.

const (
	// ackInterval is the number of delivered bytes after which the backend gets an acknowledgement.
	ackInterval = 32 << 10
	// messageOverhead is what each kept message counts in addition to its payload, in bytes.
	messageOverhead = 64
)

// numbering tracks the reliable messages to a client. The atomic fields are used without the room's lock.
type numbering struct {
	delivered   atomic.Uint64 // sequence number of the last message queued for the client
	skip        atomic.Int64  // how many of the channel's next messages are duplicates, or await a resend
	unconfirmed atomic.Int32  // bytes delivered since the last request for an acknowledgement
	numbered    atomic.Bool   // the backend numbers and keeps its messages
	mayHaveGap  atomic.Bool   // the client must get a gap, unless the backend's count shows that no message is missing

	confirmed uint64 // sequence number of the last acknowledgement to the backend
	mayResend bool   // false until the first Sequence call, if the client could deliver a resent message twice
	joined    bool   // the current backend has accepted the session at least once
}

// countMessage counts a reliable message, and reports whether the client must receive it.
func (s *Session) countMessage() bool {
	if s.skip.Load() > 0 {
		s.skip.Add(-1)
		return false
	}
	if s.usesSDK && s.mayHaveGap.Load() {
		s.notifyGap()
	}
	s.delivered.Add(1)
	return true
}

// requestAckIfDue must follow each reliable message. The node acknowledges on behalf of a client without an SDK.
func (s *Session) requestAckIfDue(b *Batch, size int) {
	if !s.numbered.Load() || s.unconfirmed.Add(int32(size+messageOverhead)) < ackInterval {
		return
	}
	s.unconfirmed.Store(0)
	if s.usesSDK {
		s.out.RequestAck()
	} else {
		b.acksDue = append(b.acksDue, s)
	}
}

// Sweep acknowledges the messages of a quiet session, so that the backend can free them.
func (s *Session) Sweep() {
	switch {
	case s.unconfirmed.Swap(0) == 0:
	case s.usesSDK:
		_ = s.out.Heartbeat()
	default:
		s.Received(s.delivered.Load())
	}
}

// Received forwards a client's acknowledgement to the backend. It ignores numbers that are old or were never sent, so that a
// client cannot flood the tunnel.
func (s *Session) Received(seq uint64) {
	if !s.numbered.Load() {
		return
	}
	s.room.Update(func() {
		if s.closeReason == nil && s.numbered.Load() && seq > s.confirmed && seq <= s.delivered.Load() {
			s.confirmed = seq
			s.channel.Ack(seq)
		}
	})
}

// Sequence compares next, the number of the channel's next message, with the client's count. It then skips duplicates, requests
// a resend or reports a gap. The backend can resend from first.
func (s *Session) Sequence(next, first uint64) {
	want := s.delivered.Load() + 1
	sameSession := max(next, want)-min(next, want) < wire.SequenceStride
	s.numbered.Store(true)
	s.mayHaveGap.Store(false)
	s.skip.Store(0)
	if !sameSession && s.mayResend { // a new session may already have messages, such as the room's state
		s.skipTo(first, false)
		sameSession, want = true, first
	}
	switch {
	case s.closeReason != nil:
	case sameSession && next <= want:
		s.skip.Store(int64(want - next))
	case sameSession && first <= want && s.mayResend:
		s.skip.Store(math.MaxInt64) // until the next Sequence call, which precedes the resent messages
		s.channel.Repeat(want)
		s.room.env.Stats.ResentToClients.Add(next - want)
	default: // the backend cannot resend the missing messages
		s.skipTo(next, sameSession)
		want = next
	}
	s.mayResend, s.confirmed = true, want-1
	if first < want && want-first < wire.SequenceStride { // the acknowledgement on the previous channel may be lost
		s.confirmed = first - 1
		s.unconfirmed.Add(1)
	}
}

// skipTo continues with message number next, and reports a gap. If sameSession is false, the backend has started a new session.
func (s *Session) skipTo(next uint64, sameSession bool) {
	from := s.delivered.Swap(next-1) + 1
	switch {
	case s.usesSDK:
		if !sameSession {
			from = next
		}
		s.out.Gap(from, next)
		s.room.FlushLater(s.out)
	case sameSession || s.joined || next%wire.SequenceStride != 0: // the new session has dropped its first messages
		s.closeUndelivered()
	}
}

// restartNumbering prepares the session for another backend.
func (s *Session) restartNumbering() {
	s.numbered.Store(false)
	s.mayHaveGap.Store(false)
	s.skip.Store(0)
	s.joined = false
}

// SuspectGap records that the client may have missed messages. The session reports a gap unless a native backend starts
// the channel with a Sequence frame.
func (s *Session) SuspectGap() {
	if s.room.row.Native {
		s.mayHaveGap.Store(true)
	} else {
		s.Gap()
	}
}

// Gap notifies an SDK client that it may have missed messages. Other clients are disconnected if the backend is native.
func (s *Session) Gap() {
	s.skip.Store(0)
	switch {
	case s.usesSDK:
		s.notifyGap()
		s.room.FlushLater(s.out)
	case s.room.row.Native:
		s.closeUndelivered()
	}
}

func (s *Session) notifyGap() {
	s.mayHaveGap.Store(false)
	next := s.delivered.Load() + 1
	s.out.Gap(next, next)
}
