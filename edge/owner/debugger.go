package owner

import (
	"slices"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/placement"
)

// debugWait implements Config.WaitForDebugger for one tunnel. The tunnel of a silent backend stays open, so its sessions
// wait without a hold. A backend that has attached since the silence began ends the wait: the developer has started it instead.
type debugWait struct {
	heardAt atomic.Uint64 // the table's index at the backend's last heartbeat
	stopped atomic.Bool   // the backend is silent
}

// awaitsDebugger reports whether the tunnel of a silent backend stays open, because the configuration asks for that.
func (t *Tunnel) awaitsDebugger() bool {
	if t.debug == nil {
		return false
	}
	if !t.debug.stopped.Swap(true) {
		t.backend.logger().Warn("a backend is silent, as at a breakpoint; its clients wait until it continues or another backend attaches")
	}
	// A backend's ID is the index of its first registration.
	return !slices.ContainsFunc(t.backend.replacements(), func(c placement.Candidate) bool { return uint64(c.ID) > t.debug.heardAt.Load() })
}

// heard records a heartbeat. It does nothing if d is nil.
func (d *debugWait) heard(table *placement.Table) {
	if d != nil {
		d.heardAt.Store(table.Index())
		d.stopped.Store(false)
	}
}

// isStopped reports whether the node is waiting for the backend. It returns false if d is nil.
func (d *debugWait) isStopped() bool { return d != nil && d.stopped.Load() }
