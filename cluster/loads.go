package cluster

import (
	"maps"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/wire"
)

// loads caches the load reports of backends. Reports are only placement hints, so they are not stored in the table. Gossip
// sends them to every node, because any node may become the leader.
type loads struct {
	mu     sync.Mutex
	own    map[wire.BackendID]report
	others map[wire.BackendID]report
}

type report struct {
	permille uint32
	sessions uint64
	at       time.Time
}

const (
	reportTTL  = 15 * time.Second
	maxReports = 1 << 17 // maximum number of cached reports from other nodes
)

// Report records a local backend's load, in thousandths of its capacity, and its session count. The report expires after 15 s.
func (n *Node) Report(id wire.BackendID, permille uint32, sessions uint64) {
	n.loads.mu.Lock()
	defer n.loads.mu.Unlock()
	if n.loads.own == nil {
		n.loads.own = map[wire.BackendID]report{}
	}
	n.loads.own[id] = report{permille, sessions, n.cfg.Now()}
}

// Load returns the last report of a backend. ok is false if there is no report or it has expired.
func (n *Node) Load(id wire.BackendID) (permille uint32, sessions uint64, ok bool) {
	n.loads.mu.Lock()
	defer n.loads.mu.Unlock()
	r, ok := n.loads.own[id]
	if other, found := n.loads.others[id]; found && (!ok || other.at.After(r.at)) {
		r, ok = other, true
	}
	if !ok || n.cfg.Now().Sub(r.at) > reportTTL {
		return 0, 0, false
	}
	return r.permille, r.sessions, true
}

// ownLoads returns the unexpired reports of this node's backends. It also deletes all expired reports. Gossip calls it every
// second.
func (n *Node) ownLoads() []gossip.Load {
	now := n.cfg.Now()
	n.loads.mu.Lock()
	defer n.loads.mu.Unlock()
	expired := func(_ wire.BackendID, r report) bool { return now.Sub(r.at) > reportTTL }
	maps.DeleteFunc(n.loads.own, expired)
	maps.DeleteFunc(n.loads.others, expired)
	var out []gossip.Load
	for id, r := range n.loads.own {
		out = append(out, gossip.Load{Backend: id, Permille: r.permille, Sessions: r.sessions})
	}
	return out
}

func (n *Node) storePeerLoads(received []gossip.Load) {
	now := n.cfg.Now()
	n.loads.mu.Lock()
	defer n.loads.mu.Unlock()
	if n.loads.others == nil {
		n.loads.others = map[wire.BackendID]report{}
	}
	for _, l := range received {
		if _, known := n.loads.others[l.Backend]; known || len(n.loads.others) < maxReports {
			n.loads.others[l.Backend] = report{l.Permille, l.Sessions, now}
		}
	}
}
