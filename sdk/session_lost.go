package sdk

import (
	"slices"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
)

// lostMessages lists the last messages of a session that the room has given up. Room.mu guards it.
type lostMessages struct {
	seqs     []uint64
	reported int    // how many of them the session's channels know
	binds    uint64 // Session.binds at the last report
}

// reportLost makes the acknowledgement of message seq tell the sender that the message has had no effect.
func (s *Session) reportLost(seq uint64) {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	l := &s.lost
	if seq == 0 || slices.Contains(l.seqs, seq) {
		return
	}
	if l.reported >= commit.MaxFailedMessages {
		l.seqs, l.reported = l.seqs[1:], l.reported-1
	}
	l.seqs = append(l.seqs, seq)
}

// sendLost must precede the acknowledgement of message acked. A new channel gets all notices again, because the previous connection
// may have lost them. The caller holds s.room.mu.
func (s *Session) sendLost(acked uint64) {
	l := &s.lost
	if len(l.seqs) == 0 || !s.att.tun.SupportsOutcomes() {
		l.reported = len(l.seqs)
		return
	}
	if l.binds != s.binds {
		l.reported, l.binds = 0, s.binds
	}
	for ; l.reported < len(l.seqs) && l.seqs[l.reported] <= acked; l.reported++ {
		for _, channel := range s.channels {
			s.room.up.Lost(channel, l.seqs[l.reported])
		}
	}
}
