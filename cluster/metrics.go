package cluster

import (
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/internal/base/metrics"
)

// Collect emits the metrics of the control plane: those of the table, the members, the node port, proposals, the leader, this node's lease,
// calls, relays and Raft.
func (n *Node) Collect(emit metrics.Emit) {
	st := n.table.Stats()
	until, _ := n.LeaseUntil()
	n.keeper.stats.LeaseLeft.Store(max(0, until.Sub(n.cfg.Now())))
	members := countMembers(n.Members(), n.gossip.Load().Members())
	members.Joins = n.admitter.joins.Load()
	members.JoinsRejected = n.gate.joinsRejected.Load()

	for _, set := range []any{
		&metrics.Table{
			Rooms: st.Rows, Apps: st.Apps, LiveBackends: st.Backends, GoneBackends: st.Gone, Leases: st.Leases, Keys: st.Keys,
			Reminders: st.Reminders - st.Resting, Resting: st.Resting,
			Index: n.table.Index(), Waiting: n.leader.commits.queueLen() + n.forwards.queueLen(),
		},
		n.port.Stats(), &members, &n.Proposer.stats, &n.leader.stats, &n.keeper.stats, &n.roster.client.Stats, &n.relay.stats,
	} {
		metrics.Collect(emit, set)
	}

	if r := n.replica.Load(); r != nil {
		r.Collect(emit)
	}
}

func countMembers(members []Member, gossiping []gossip.Member) metrics.Members {
	counts := metrics.Members{ByStatus: map[string]int{"live": 0, "suspect": 0, "left": 0, "gone": 0, "revoked": 0}}
	for _, m := range members {
		if m.Revoked {
			m.Status = "revoked"
		}
		counts.ByStatus[m.Status]++
	}
	for _, m := range gossiping {
		if m.State == gossip.Live {
			counts.InGossip++
		}
	}
	return counts
}
