package bridge

// RoundTrip implements room.Channel.
func (c *channel) RoundTrip(micros uint32) {
	if p := c.path; !p.closed.Load() {
		p.downlink.RoundTrip(c.info, micros)
		p.room.FlushLater(p.downlink.Conn)
	}
}

// RoundTrip implements tunnel.RoundTripReceiver.
func (in *Inbound) RoundTrip(channel, micros uint32) {
	s := in.session(channel)
	if s == nil {
		return
	}
	s.hosted.KeepRoundTrip(micros) // the session's Open may still wait in the backlog
	if r := s.room.Load(); r != nil {
		r.Update(func() { s.hosted.RoundTrip(micros) })
	}
}

// AckNow implements room.Channel.
func (c *channel) AckNow(seq uint64) {
	if p := c.path; !p.closed.Load() {
		p.downlink.AckNow(c.info, seq)
		p.room.FlushLater(p.downlink.Conn)
	}
}

// AckNow implements tunnel.RoundTripReceiver.
func (in *Inbound) AckNow(channel uint32, seq uint64) {
	s := in.session(channel)
	if s == nil {
		return
	}
	if r := s.room.Load(); r != nil {
		r.Update(func() { s.hosted.AckNow(seq) })
	}
}
