package sdk

import "time"

// RTT returns the current round-trip time between the client and its node. It follows a change within a few seconds while the
// session has messages. Until the node has measured it, and at a node of an older release, it equals Info().RTT.
func (s *Session) RTT() time.Duration {
	if micros := s.roundTrip.Load(); micros != 0 {
		return time.Duration(micros) * time.Microsecond
	}
	return s.Info().RTT
}

// RoundTrip records a session's round trip, unless the client has changed to another connection.
func (att *attachment) RoundTrip(channel, micros uint32) {
	in := att.inputs[channel]
	if in == nil {
		return
	}
	s := in.session
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	if s.channel == channel {
		s.roundTrip.Store(micros)
	}
}
