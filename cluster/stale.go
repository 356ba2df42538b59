package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

// This file detects stale data directories, such as one restored from an old backup.

var errOtherCluster = errors.New("peer belongs to another cluster")

// recoveredError means that an operator has recovered the cluster from another node, so this node's data is of an older generation.
type recoveredError struct{ cluster clusterInfo }

func (e *recoveredError) Error() string {
	return fmt.Sprintf("the cluster was recovered as generation %d", e.cluster.Generation)
}

// isStale reports whether err means that this node must discard its replica and fetch the table again.
func isStale(err error) bool {
	_, recovered := errors.AsType[*recoveredError](err)
	return recovered || errors.Is(err, consensus.ErrStaleLog)
}

// compareCluster returns an error if the node at addr is in another cluster or generation, and a recoveredError if its generation is newer.
// It logs advice if the cluster differs, or if both nodes were recovered separately. It returns nil if either node has no cluster yet.
func (n *Node) compareCluster(addr string, other clusterInfo) error {
	switch own := n.state.get().Cluster; {
	case !own.exists() || !other.exists() || other.Incarnation == own.Incarnation:
		return nil
	case other.ID != own.ID:
		n.limitedLog.Error("the node at this address belongs to another cluster of the same name; to move it to this cluster, "+
			"start it with an empty data directory and --join", "address", addr, "cluster", own.Name)
		return errOtherCluster
	case other.Generation > own.Generation:
		return &recoveredError{other}
	case other.Generation == own.Generation:
		n.limitedLog.Error("this node and the node at this address were recovered separately; keep one, "+
			"and start the other with an empty data directory and --join", "address", addr, "generation", own.Generation)
		return errors.New("the peer and this node were recovered separately; start one of them with an empty data directory and --join")
	}
	return fmt.Errorf("peer is still in generation %d and must rejoin the recovered cluster", other.Generation)
}

// logPosition identifies the last entry of a Raft log.
type logPosition struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// staleGuard keeps a node that starts as the only voter from replicating stale data.
//
// Such a node can elect itself. If its data comes from a backup, the node would overwrite newer entries on other nodes.
// Before replicating to a peer, the node therefore checks that its own log contains the peer's last entry.
type staleGuard struct {
	state  *stateStore
	roster *roster

	start    atomic.Pointer[logPosition] // last log entry when the node was opened; nil unless it has been the only voter since
	compared sync.Map                    // set of node IDs that have passed compareLog
}

// arm stores the position of the last log entry if the node starts as the only voter. That turns on the check that no peer has newer
// entries. It does nothing on a node that has not joined yet, or that an operator has recovered.
func (g *staleGuard) arm() error {
	if s := g.state.get(); !s.OnlyVoter || !s.Joined || s.Recovered {
		return nil
	}
	start, err := g.roster.logPosition()
	g.start.Store(&start)
	return err
}

func (g *staleGuard) disarm()       { g.start.Store(nil) }
func (g *staleGuard) isArmed() bool { return g.start.Load() != nil }

func (g *staleGuard) hasCompared(node string) bool {
	_, done := g.compared.Load(node)
	return done
}

// compareLog checks the local log against other, the position of a peer's last entry. It returns an error if this node started as the only
// voter and lacks entries that the peer has: consensus.ErrStaleLog if the peer's log is newer, and another error if the logs have diverged.
// A peer that passes is remembered, and not checked again.
func (g *staleGuard) compareLog(node string, other logPosition) error {
	start := g.start.Load() // read once, because the guard may be disarmed at any time
	switch {
	case node == g.roster.self || start == nil || g.hasCompared(node):
		return nil
	case cmp.Or(cmp.Compare(other.Term, start.Term), cmp.Compare(other.Index, start.Index)) > 0:
		return fmt.Errorf("node %s has newer data: %w", node, consensus.ErrStaleLog)
	case other.Term < g.state.get().OnlyVoterTerm: // this node won a later election, so any entries that it lacks were never committed
	case !g.roster.replica().HasEntry(other.Term, other.Index): // this node has already led with stale data in an earlier run
		return fmt.Errorf("nodes %s and %s have changed the table independently; "+
			"start one of them with an empty data directory and --join, which drops its changes", node, g.roster.self)
	}
	g.compared.Store(node, true)
	return nil
}

// stopIfStale makes the replica fail with err, which shuts the node down, if err shows that the node's data is stale.
func (g *staleGuard) stopIfStale(err error) {
	if isStale(err) {
		g.roster.replica().Fail(err)
	}
}

// dialReplica opens a Raft connection to a server's node. A node that started as the only voter first checks with a join call that the
// peer has no newer entries. It fails the dial unless that check passes, and also stops itself if its data proves stale.
func (n *Node) dialReplica(ctx context.Context, server string) (net.Conn, error) {
	node := nodeOf(server)
	addr := n.roster.addrOf(node)
	if n.stale.isArmed() && !n.stale.hasCompared(node) {
		if err := n.callJoin(ctx, addr, node, true).err; !n.stale.hasCompared(node) { // err counts even if the guard was disarmed meanwhile
			n.stale.stopIfStale(err)
			return nil, fmt.Errorf("compare logs with node %s: %w", node, cmp.Or(err, ErrNoLeader))
		}
	}
	conn, err := n.port.Dial(ctx, addr, node, nodeport.Raft)
	if errors.Is(err, nodeport.ErrJoining) {
		return nil, consensus.ErrPeerJoining
	}
	return conn, err
}
