package cluster

import (
	"maps"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/wire"
)

// loadCache caches the load reports of backends. Reports are only placement hints, so they are not stored in the table. Gossip
// sends them to every node, because any node may become the leader.
type loadCache struct {
	mu     sync.Mutex
	local  map[wire.BackendID]loadReport
	remote map[wire.BackendID]loadReport
}

type loadReport struct {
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

// localLoads returns the unexpired load reports of this node's backends. Gossip calls localLoads every second, so this is also
// where expired reports are deleted.
func (n *Node) localLoads() []gossip.Load {
	now := n.cfg.Now()
	n.loads.mu.Lock()
	defer n.loads.mu.Unlock()
	expired := func(_ wire.BackendID, r loadReport) bool { return now.Sub(r.at) > reportTTL }
	maps.DeleteFunc(n.loads.local, expired)
	maps.DeleteFunc(n.loads.remote, expired)
	var out []gossip.Load
	for id, r := range n.loads.local {
		out = append(out, gossip.Load{Backend: id, Permille: r.permille, Sessions: r.sessions})
	}
	return out
}

func (n *Node) storePeerLoads(received []gossip.Load) {
	now := n.cfg.Now()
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
