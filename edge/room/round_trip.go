package room

// RoundTripChanged passes the client's new round trip to its backend, and keeps it for the next one.
func (s *Session) RoundTripChanged(micros uint32) {
	s.room.Update(func() {
		s.roundTrip = micros
		s.tellRoundTrip()
	})
}

func (s *Session) tellRoundTrip() {
	if s.roundTrip != 0 && s.closeReason == nil {
		s.channel.RoundTrip(s.roundTrip)
	}
}

// AckNow passes on a client's request for a prompt acknowledgement. It is only a hint, so a session without a backend drops it.
func (s *Session) AckNow(seq uint64) {
	s.room.Update(func() {
		if s.closeReason == nil {
			s.channel.AckNow(seq)
		}
	})
}
