package owner

// Lost tells a client that the backend has given up one of its messages. It implements tunnel.LostSink.
func (t *Tunnel) Lost(channel uint32, seq uint64) {
	t.updateMember(channel, func(m *HostedSession) { m.client.Lost(&t.batch, seq) })
}
