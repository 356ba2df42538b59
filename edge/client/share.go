package client

// acquireSession counts a client's session against Config.ConnsPerApp and Config.UnlistedConns. It reports whether both allow it.
func (s *Server) acquireSession(c *client) bool {
	if !s.perApp.Acquire(c.app, s.cfg.ConnsPerApp) {
		return false
	}
	c.unlisted = s.deps.IsListed != nil && !s.deps.IsListed(c.app)
	if c.unlisted && !s.unlisted.Acquire(struct{}{}, s.cfg.UnlistedConns) {
		s.perApp.Release(c.app)
		return false
	}
	return true
}

func (s *Server) releaseSession(c *client) {
	if c.unlisted {
		s.unlisted.Release(struct{}{})
	}
	s.perApp.Release(c.app)
}
