package cluster

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Member describes a node: its name, addresses, Raft role, health and lease. It combines data from the table, the Raft configuration and
// gossip.
type Member struct {
	Node                 string
	Number, Boot         uint32
	Lease                wire.LeaseID // 0 if the node has no lease
	Region               string
	NodeAddr, GossipAddr string
	Role                 string // "voter", "non-voter", "joining", or "" after the node's removal
	Version              string
	Status               string // "live", "suspect" (unreachable), "left" or "gone" (lease expired)
	Draining             bool
	Revoked              bool
	WrongClock           bool       // the node's clock is far from a majority of all clocks
	DNS                  bool       // the node serves the cluster's DNS zone
	IPv4, IPv6           netip.Addr // addresses for clients, if known
	Listeners            gossip.Listeners
	RTT                  time.Duration // round-trip time of the last gossip probe, or 0

	// LeaseLeft and Lag are known only to the leader, and are negative on other nodes.
	LeaseLeft time.Duration // time until the lease expires
	Lag       int64         // log entries that the node has yet to apply
}

// Members returns the cluster's nodes, sorted by node number, with one entry for each open lease. Of the nodes without a lease, it includes
// those that still have a replica, left recently or are revoked.
func (n *Node) Members() []Member {
	leases := n.table.Leases()
	roles := n.roster.roles()
	leased := make(map[string]bool, len(leases))
	members := slices.Grow([]Member(nil), len(leases))
	for _, lease := range leases {
		leased[lease.Node] = true
		members = append(members, n.leasedMember(lease, roles[lease.Node]))
	}

	for _, info := range n.table.NodeInfos() {
		if leased[info.Node] {
			continue
		}
		m := Member{
			Node: info.Node, Number: info.Number, Boot: info.Boot, Region: info.Region, Role: roles[info.Node], Status: "gone",
			Revoked: info.Revoked, LeaseLeft: -1, Lag: -1,
		}
		if peer, _ := n.gossip.Load().Member(info.Node); peer.State == gossip.Left {
			m.Status = "left"
		}
		// List the node only if it has a replica, has just left or is revoked. Removed nodes stay in the table to reserve their numbers.
		current := m.Boot > 0 && (m.Role != "" || m.Status == "left")
		if current || m.Revoked {
			members = append(members, m)
		}
	}

	slices.SortStableFunc(members, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Lease, b.Lease))
	})
	return members
}

func (n *Node) leasedMember(lease placement.Lease, role string) Member {
	peer, _ := n.gossip.Load().Member(lease.Node)
	meta := peer.Meta
	m := Member{
		Node: lease.Node, Number: lease.Number, Boot: lease.Boot, Lease: lease.ID, Region: lease.Region,
		NodeAddr: lease.NodeAddr, GossipAddr: lease.GossipAddr, Role: cmp.Or(role, "joining"),
		Version: meta.Version, Draining: meta.Draining, DNS: meta.DNS, IPv4: meta.IPv4, IPv6: meta.IPv6, RTT: peer.RTT,
		Listeners: meta.Listeners, WrongClock: meta.WrongClock, Status: "suspect", LeaseLeft: -1, Lag: -1,
	}
	info, _ := n.table.NodeInfo(lease.Node)
	m.Revoked = info.Revoked

	ago, tracked := n.leader.granter.sinceRenewal(lease.ID, n.cfg.Now())
	if tracked {
		m.LeaseLeft = max(0, n.leader.expireAfter()-ago)
		m.Lag = n.leader.granter.lag(lease.ID, n.table.Index())
	}

	overdue := tracked && ago > 3*n.state.times().Renew // missed renewals reveal a failure sooner than gossip does
	switch {
	case peer.State == gossip.Left:
		m.Status, m.Role = "left", role
	case peer.State == gossip.Live && (meta.Lease == lease.ID || meta.Lease == 0) && !overdue:
		m.Status = "live"
	case lease.ID <= meta.Stopped && lease.ID < meta.Lease: // the lease from before a graceful restart
		m.Status = "left"
	}

	if lease.ID == n.LeaseID() {
		m.Status = "live"
		m.Draining = n.isStopping()
	}
	return m
}

func (n *Node) role() string {
	if r := n.replica.Load(); r == nil || !r.HasServer(n.state.get().Server) {
		return "joining"
	}
	return n.roster.roles()[n.cfg.NodeID]
}
