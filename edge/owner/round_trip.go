package owner

// KeepRoundTrip records the client's round trip, which follows each later Open of the member. It needs no lock.
func (m *HostedSession) KeepRoundTrip(micros uint32) { m.roundTrip.Store(micros) }

// RoundTrip implements room.Channel.
func (m *HostedSession) RoundTrip(micros uint32) {
	m.KeepRoundTrip(micros)
	if h := m.host; m.state == memberOpen {
		h.downlink.RoundTrip(m.info, micros)
		h.room.FlushLater(h.downlink.Conn)
	}
}

// AckNow implements room.Channel.
func (m *HostedSession) AckNow(seq uint64) {
	if h := m.host; m.state == memberOpen {
		h.downlink.AckNow(m.info, seq)
		h.room.FlushLater(h.downlink.Conn)
	}
}
