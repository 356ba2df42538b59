package bridge

// RoundTrip implements room.Channel.
func (c *channel) RoundTrip(micros uint32) {
	if rt := c.route; !rt.closed.Load() {
		rt.downlink.RoundTrip(c.info, micros)
		rt.room.FlushLater(rt.downlink.Conn)
	}
}

// RoundTrip implements tunnel.RoundTripReceiver.
func (in *Inbound) RoundTrip(channel, micros uint32) {
	s := in.session(channel)
	if s == nil {
		return
	}
	s.member.KeepRoundTrip(micros) // the session's Open may still wait in the backlog
	if r := s.room.Load(); r != nil {
		r.Update(func() { s.member.RoundTrip(micros) })
	}
}

// AckNow implements room.Channel.
func (c *channel) AckNow(seq uint64) {
	if rt := c.route; !rt.closed.Load() {
		rt.downlink.AckNow(c.info, seq)
		rt.room.FlushLater(rt.downlink.Conn)
	}
}

// AckNow implements tunnel.RoundTripReceiver.
func (in *Inbound) AckNow(channel uint32, seq uint64) {
	s := in.session(channel)
	if s == nil {
		return
	}
	if r := s.room.Load(); r != nil {
		r.Update(func() { s.member.AckNow(seq) })
	}
}
