package owner

// KeepRoundTrip records the client's round trip, which follows each later Open of the session. It needs no lock.
func (s *HostedSession) KeepRoundTrip(micros uint32) { s.roundTrip.Store(micros) }

// RoundTrip implements room.Channel.
func (s *HostedSession) RoundTrip(micros uint32) {
	s.KeepRoundTrip(micros)
	if h := s.hosted; s.state == sessionOpen {
		h.downlink.RoundTrip(s.info, micros)
		h.room.FlushLater(h.downlink.Conn)
	}
}

// AckNow implements room.Channel.
func (s *HostedSession) AckNow(seq uint64) {
	if h := s.hosted; s.state == sessionOpen {
		h.downlink.AckNow(s.info, seq)
		h.room.FlushLater(h.downlink.Conn)
	}
}
