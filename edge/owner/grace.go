package owner

import (
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
)

// GraceAsked implements tunnel.GraceSink. As in a registration, a backend gets at most the node's own period.
func (t *Tunnel) GraceAsked(grace time.Duration) {
	t.graceMu.Lock()
	defer t.graceMu.Unlock()
	t.Grace = t.backend.graceFor(&tunnel.Registration{Grace: grace})
}

// CurrentGrace returns Grace. It is safe for concurrent use.
func (t *Tunnel) CurrentGrace() time.Duration {
	t.graceMu.Lock()
	defer t.graceMu.Unlock()
	return t.Grace
}
