package cluster

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/wire"
)

// loadCache caches the load reports of backends. Reports are only placement hints, so they are not stored in the table. Every
// node gets them, because any node may become the leader. In a large cluster they travel through the leader, so that the
// packets of a follower do not grow with the cluster.
type loadCache struct {
	mu     sync.Mutex
	local  map[wire.BackendID]loadReport
	remote map[wire.BackendID]loadReport
	// forwarded has the remote reports as this leader last forwarded them.
	forwarded map[wire.BackendID]loadReport
}

type loadReport struct {
	permille uint32
	sessions uint64
	at       time.Time
}

const (
	reportTTL  = 15 * time.Second
	maxReports = 1 << 17 // maximum number of cached reports from other nodes

	// maxDirectNodes is the size of the largest cluster in which each node sends its loads to all others.
	maxDirectNodes = 8
	// forwardLevel is the feature level from which every leader forwards loads.
	forwardLevel = 3
	// forwardInterval is the time after which the leader repeats an unchanged load. A report outlives one lost packet.
	forwardInterval = reportTTL / 3
)

// Report records a local backend's load, in thousandths of its capacity, and its session count. The report expires after 15 s.
func (n *Node) Report(id wire.BackendID, permille uint32, sessions uint64) {
	n.loads.mu.Lock()
	defer n.loads.mu.Unlock()
	if n.loads.local == nil {
		n.loads.local = map[wire.BackendID]loadReport{}
	}
	n.loads.local[id] = loadReport{permille, sessions, n.cfg.Now()}
}

// Load returns a backend's last reported load and session count. ok is false if the report is missing or has expired.
func (n *Node) Load(id wire.BackendID) (permille uint32, sessions uint64, ok bool) {
	n.loads.mu.Lock()
	defer n.loads.mu.Unlock()
	r, ok := n.loads.local[id]
	if other, found := n.loads.remote[id]; found && (!ok || other.at.After(r.at)) {
		r, ok = other, true
	}
	if !ok || n.cfg.Now().Sub(r.at) > reportTTL {
		return 0, 0, false
	}
	return r.permille, r.sessions, true
}

// outgoingLoads returns the loads that gossip sends in this second, and their recipient or "" for all peers.
func (n *Node) outgoingLoads() (loads []gossip.Load, to string) {
	own := n.loads.own(n.cfg.Now())
	switch leader, known := n.Leader(); {
	case len(n.state().Peers) < maxDirectNodes || n.table.Level() < forwardLevel:
		return own, ""
	case !known: // the reports outlive an election
		return nil, ""
	case leader == n.cfg.NodeID:
		return append(n.loads.dueForForwarding(), own...), ""
	default:
		return own, leader
	}
}

// own returns the reports of this node's backends. It runs every second, so it also deletes all expired reports.
func (c *loadCache) own(now time.Time) (out []gossip.Load) {
	c.mu.Lock()
	defer c.mu.Unlock()
	expired := func(_ wire.BackendID, r loadReport) bool { return now.Sub(r.at) > reportTTL }
	maps.DeleteFunc(c.local, expired)
	maps.DeleteFunc(c.remote, expired)
	maps.DeleteFunc(c.forwarded, func(id wire.BackendID, _ loadReport) bool { return c.remote[id].at.IsZero() })
	for id, r := range c.local {
		out = append(out, gossip.Load{Backend: id, Permille: r.permille, Sessions: r.sessions})
	}
	return out
}

// dueForForwarding returns the remote reports that have changed, or have been repeated for forwardInterval. A report that its
// node no longer repeats is never due again, and so expires everywhere.
func (c *loadCache) dueForForwarding() (out []gossip.Load) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.forwarded == nil {
		c.forwarded = map[wire.BackendID]loadReport{}
	}
	for id, r := range c.remote {
		if last, ok := c.forwarded[id]; !ok || r.permille != last.permille || r.at.Sub(last.at) >= forwardInterval {
			c.forwarded[id] = r
			out = append(out, gossip.Load{Backend: id, Permille: r.permille, Sessions: r.sessions})
		}
	}
	return out
}

// storePeerLoads ignores the backends of this node, whose reports return from the leader with a delay.
func (n *Node) storePeerLoads(received []gossip.Load) {
	now, own := n.cfg.Now(), n.LeaseID()
	received = slices.DeleteFunc(received, func(l gossip.Load) bool {
		b, ok := n.table.Backend(l.Backend)
		return ok && b.Node == own
	})
	n.loads.mu.Lock()
	defer n.loads.mu.Unlock()
	if n.loads.remote == nil {
		n.loads.remote = map[wire.BackendID]loadReport{}
	}
	for _, l := range received {
		if _, known := n.loads.remote[l.Backend]; known || len(n.loads.remote) < maxReports {
			n.loads.remote[l.Backend] = loadReport{l.Permille, l.Sessions, now}
		}
	}
}
