package cluster

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/wire"
)

// Member is a node as this one sees it: what the table says of its lease, and what gossip says of its life.
type Member struct {
	Node                 string
	Number, Boot         uint32
	Lease                wire.LeaseID // 0: no lease is open
	Region               string
	NodeAddr, GossipAddr string
	Role                 string // voter, non-voter, joining
	Version              string
	Status               string // live, suspect (gossip does not find it), left, gone (no lease is open)
	Draining             bool
	Revoked              bool
	DNS                  bool       // it serves the cluster's zone
	IPv4, IPv6           netip.Addr // where clients reach it, as gossip says; invalid: unknown
	// LeaseLeft is the time until its lease ends if nothing more is heard of it, and Lag by how many entries its table is
	// behind: what the leader knows, negative elsewhere.
	LeaseLeft time.Duration
	Lag       int64
	RTT       time.Duration // of gossip's last probe of it; 0: none
}

// Members returns all nodes that have a lease or a replica, have just left, or were revoked, by number.
func (n *Node) Members() []Member {
	heard := map[string]gossip.Member{}
	for _, m := range n.gossip.Load().Members() {
		heard[m.Name] = m
	}
	roles := n.roles()
	now, open := n.cfg.Now(), map[string]bool{}
	var out []Member
	for _, s := range n.table.Leases() {
		m := Member{
			Node: s.Node, Number: s.Number, Boot: s.Boot, Lease: s.ID, Region: s.Region, NodeAddr: s.NodeAddr, GossipAddr: s.GossipAddr,
			Role: cmp.Or(roles[s.Node], gossip.Joining.String()), Status: "suspect", LeaseLeft: -1, Lag: -1,
		}
		if ago, ok := n.leader.granter.sinceRenewal(s.ID, now); ok {
			m.LeaseLeft, m.Lag = max(0, n.times().Dead-ago), n.leader.granter.lag(s.ID, n.table.Index())
		}
		m.hear(heard[s.Node])
		if m.Status == "live" && m.LeaseLeft >= 0 && n.times().Dead-m.LeaseLeft > 3*n.times().Renew { // gossip notices later
			m.Status = "suspect"
		}
		if m.Status == "left" { // with no role it is not about to get one
			m.Role = roles[s.Node]
		}
		if s.ID == n.Node() {
			m.Status, m.Draining = "live", n.stopping()
		}
		open[s.Node] = true
		out = append(out, m)
	}
	for _, info := range n.table.NodeInfos() {
		g, told := heard[info.Node]
		left := told && g.State == gossip.Left
		member := info.Boot > 0 && (roles[info.Node] != "" || left)
		if open[info.Node] || !member && !info.Revoked {
			continue // one that was taken out keeps its number in the table
		}
		m := Member{
			Node: info.Node, Number: info.Number, Boot: info.Boot, Region: info.Region, Role: roles[info.Node], Status: "gone",
			Revoked: info.Revoked, LeaseLeft: -1, Lag: -1,
		}
		if left {
			m.Status = "left"
		}
		out = append(out, m)
	}
	slices.SortStableFunc(out, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Lease, b.Lease))
	})
	return out
}

// hear adds what gossip says.
func (m *Member) hear(g gossip.Member) {
	if g.Name == "" {
		return
	}
	m.Version, m.Draining, m.RTT = g.Meta.Version, g.Meta.Draining, g.RTT
	m.DNS, m.IPv4, m.IPv6 = g.Meta.DNS, g.Meta.IPv4, g.Meta.IPv6
	switch {
	case g.State == gossip.Left:
		m.Status = "left"
	case g.State == gossip.Live && (g.Meta.Lease == m.Lease || g.Meta.Lease == 0):
		m.Status = "live"
	}
}

// roles are what raft's configuration says of each node.
func (n *Node) roles() map[string]string {
	out := map[string]string{}
	r := n.replica.Load()
	if r == nil {
		return out
	}
	for _, s := range r.Servers() {
		role := gossip.NonVoter
		if s.Voter {
			role = gossip.Voter
		}
		out[nodeOf(s.ID)] = role.String()
	}
	return out
}

// addrOf returns the address of a node, "" if it is unknown. Another node may answer there, so callers check the node ID.
func (n *Node) addrOf(node string) string {
	if node == n.cfg.NodeID {
		return n.nodeAddr
	}
	known := n.state().Peers[node]
	// Gossip lists a node at its old address for some seconds after it has moved.
	m, ok := n.gossip.Load().Member(node)
	if ok && m.State == gossip.Live && m.Meta.NodeAddr != "" && (m.Meta.Lease == 0 || uint64(m.Meta.Lease) > known.Index) {
		return m.Meta.NodeAddr
	}
	return known.Addr
}

func (n *Node) collectMembers(emit func(name string, value float64, labels ...string)) {
	counts := map[string]int{"live": 0, "suspect": 0, "left": 0, "gone": 0, "revoked": 0}
	for _, m := range n.Members() {
		if m.Revoked { // as an operator wanted it
			m.Status = "revoked"
		}
		counts[m.Status]++
	}
	for status, c := range counts {
		emit("members", float64(c), "status", status)
	}
	live := 0
	for _, m := range n.gossip.Load().Members() {
		if m.State == gossip.Live {
			live++
		}
	}
	emit("gossip_members", float64(live))
}

func (n *Node) collectPort(emit func(name string, value float64, labels ...string)) {
	c := n.port.Counters()
	emit("node_port_open", float64(c.Open))
	emit("node_port_accepted_total", float64(c.Accepted))
	emit("node_port_dialled_total", float64(c.Dialed))
	emit("node_port_dial_failures_total", float64(c.DialFailed))
	emit("node_port_cut_total", float64(c.Cut))
	for reason, count := range c.Rejected {
		emit("node_port_refused_total", float64(count), "reason", string(reason))
	}
	calls, failed := n.client.Counts()
	emit("control_calls_total", float64(calls))
	emit("control_calls_failed_total", float64(failed))
}
