package room

import (
	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/wire"
)

// Without its lease, a node cannot know whether its table is current. Its rooms then behave as if their backends were unreachable,
// unless their app serves without a quorum.

var refusalNoLease = &client.Refusal{Code: wire.CodeTryLater, Reason: "The node has lost contact with its cluster; connect to another node"}

// sweepLease starts the rooms' holds after the lease has expired, and ends them after a renewal.
func (g *Registry) sweepLease() {
	if missing := !g.env.Lease.Held(); g.leaseWasMissing.Swap(missing) || missing {
		for _, r := range g.All() {
			r.Update(nil)
		}
	}
}

// mustWaitForLease reports whether the session's next message must wait for this node's lease. It reads the clock once for all
// messages between two flushes.
func (s *Session) mustWaitForLease(a *SendState) bool {
	if s.unflushed != nil {
		return false
	}
	a.Space = s.room.permit.Expired()
	return a.Space != nil
}

// checkPermit reports whether this node may pass the room's frames. If not, it has a later Sweep reconcile all rooms.
func (r *Room) checkPermit() (permitted bool) {
	permitted = r.permit.Held()
	if !permitted {
		r.registry.leaseWasMissing.Store(true)
	}
	return permitted
}
