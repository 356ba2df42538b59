package owner

// warnOfOtherStore logs a warning if another backend of the app on this node reports a different store. A failover between
// the two would load an empty room.
func (t *Tunnel) warnOfOtherStore() {
	other, app := t.findOtherStore(), t.backend.App
	if other != nil && t.env.MayLog("store", app.String()) {
		t.env.Log.Warn("two backends of an app do not share a store, so a failover loses a room's state; give all backends the same store",
			"app", app.String(), "backend", uint64(t.Backend), "other", uint64(other.Backend))
	}
}

func (t *Tunnel) findOtherStore() *Tunnel {
	t.owner.mu.Lock()
	defer t.owner.mu.Unlock()
	for _, b := range t.owner.backends {
		if other := b.tunnel.Load(); other != nil && other.store != t.store && b.App == t.backend.App {
			return other
		}
	}
	return nil
}
