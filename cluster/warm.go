package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
)

// warmInterval is shorter than the time after which package rpc closes an idle connection.
const warmInterval = 5 * time.Second

// keepVotersConnected keeps a voter's connections for calls to the other voters open under the profile multi-region. A leader that has
// lost a region must find its successor within that region's leases, which leave no time for handshakes.
func (n *Node) keepVotersConnected(ctx context.Context) error {
	for chans.Sleep(ctx, warmInterval) {
		roles := n.roster.roles()
		if n.profile() != placement.MultiRegion || roles[n.cfg.NodeID] != "voter" {
			continue
		}
		voters := slices.DeleteFunc(n.table.Leases(), func(l placement.Lease) bool { return roles[l.Node] != "voter" })
		calls, cancel := context.WithTimeout(ctx, reachTimeout)
		n.statusOfAll(calls, voters)
		cancel()
	}
	return ctx.Err()
}
