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
