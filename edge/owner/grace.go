package owner

import (
	"time"
)

// GraceAsked implements tunnel.GraceSink. As in a registration, a backend gets at most the node's own period.
func (t *Tunnel) GraceAsked(grace time.Duration) {
	t.graceMu.Lock()
	defer t.graceMu.Unlock()
	t.Grace = t.backend.graceFor(grace)
}

// CurrentGrace returns Grace. It is safe for concurrent use.
func (t *Tunnel) CurrentGrace() time.Duration {
	t.graceMu.Lock()
	defer t.graceMu.Unlock()
	return t.Grace
}
