package owner

// Lost tells a client that the backend has given up one of its messages. It implements tunnel.LostSink.
func (t *Tunnel) Lost(channel uint32, seq uint64) {
	t.updateSession(channel, func(s *HostedSession) { s.client.Lost(&t.batch, seq) })
}
