package tunnel

import (
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file implements backend leases. A backend asks for a renewal with each heartbeat, and the node grants it in the
// acknowledgement. docs/internals/design/leases.md explains the times.

const (
	// leaseTick is the longest time between two renewals, and the interval at which the node checks for silence.
	leaseTick = 500 * time.Millisecond
	// SilentNodeTimeout is how long a backend with a lease waits for a silent node before it tries another one.
	SilentNodeTimeout = 2500 * time.Millisecond
	// SilentBackendTimeout is how long the node keeps the tunnel of a silent backend that should renew its lease.
	SilentBackendTimeout = 3500 * time.Millisecond
)

// grantLeases makes the node's end grant leases.
func (m *connMux) grantLeases() {
	m.grantsLeases, m.tick, m.idleTimeout = true, leaseTick, SilentBackendTimeout
}

// grant returns the lease for a heartbeat that has just arrived, in milliseconds. It ends no later than the node's own lease.
func (m *connMux) grant() uint32 {
	if !m.grantsLeases {
		return 0
	}
	return uint32(m.cfg.NodeLease.Grant(m.longestGrant()).Milliseconds())
}

func (m *connMux) longestGrant() time.Duration { return min(m.cfg.BackendLease, m.graceLimit) }

// RenewInterval returns the time between two renewals of a backend, given the longest lease that its node grants.
func RenewInterval(longest time.Duration) time.Duration { return min(longest/4, leaseTick) }

// Renew makes Run keep the backend's lease valid, and end it when the tunnel ends. Call it before Run. If the node grants no
// leases, the lease lasts as long as the tunnel.
func (a *Attachment) Renew(deadline *lease.Deadline) {
	a.deadline = deadline
	if a.longestLease == 0 {
		deadline.Extend(a.cfg.Now(), lease.Forever)
		return
	}
	a.tick, a.idleTimeout = RenewInterval(a.longestLease), SilentNodeTimeout
	a.queueHeartbeat()
	a.Flush()
}

// IgnoreGrants stops or resumes extending the lease. The lease that was already granted stays valid.
func (a *Attachment) IgnoreGrants(ignore bool) { a.ignoreGrants.Store(ignore) }

// extendLease applies the grant in a HeartbeatAck. The frame's seq is the time at which the backend sent the heartbeat.
func (a *Attachment) extendLease(f *wire.Frame) {
	sent, now := time.Duration(f.Seq), a.c.age()
	takesGrants := a.deadline != nil && a.longestLease > 0 && !a.ignoreGrants.Load()
	if !takesGrants || sent < 0 || sent > now {
		return
	}
	granted := time.Duration(f.Size) * time.Millisecond
	a.deadline.Extend(a.c.start.Add(sent), min(granted, leaseLimit(a.grace)))
	a.fitGrace(renewal{sent: sent, answered: now, granted: granted})
}

// heartbeatDue reports whether a tick sends a heartbeat. heard reports whether the peer has sent anything since the last tick.
func (m *connMux) heartbeatDue(heard bool) bool {
	if !m.grantsLeases {
		return true
	}
	// The grants show the backend that the node is alive, so the node adds heartbeats only while its reader is busy, and to
	// measure the round trip. A node without a lease stays silent, so that the backend tries another node.
	return m.cfg.NodeLease.Held() && (!heard || m.c.age()-time.Duration(m.lastHeartbeat.Load()) >= m.cfg.Heartbeat)
}

// quietAfter exceeds the longest time between two renewals of a backend.
const quietAfter = leaseTick + leaseTick/2

// IsQuiet is false while the reader is busy, because the peer's frames may be waiting.
func (m *connMux) IsQuiet() bool {
	return m.grantsLeases && !m.c.handling.Load() && m.c.age()-time.Duration(m.c.lastRead.Load()) > quietAfter
}
