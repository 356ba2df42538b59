package owner

// KeepRoundTrip records the client's round trip, which follows each later Open of the member. It needs no lock.
func (m *Member) KeepRoundTrip(micros uint32) { m.roundTrip.Store(micros) }

// RoundTrip implements room.Channel.
func (m *Member) RoundTrip(micros uint32) {
	m.KeepRoundTrip(micros)
	if h := m.host; m.state == memberOpen {
		h.downlink.RoundTrip(m.info, micros)
		h.room.FlushLater(h.downlink.Conn)
	}
}
