package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

// This file detects stale data directories, such as one restored from an old backup.

var errOtherCluster = errors.New("peer belongs to another cluster")

// recoveredError means that the cluster has started a new generation without this node.
type recoveredError struct{ cluster clusterInfo }

func (e *recoveredError) Error() string {
	return fmt.Sprintf("the cluster was recovered as generation %d", e.cluster.Generation)
}

// isStale reports whether err means that this node must discard its replica and fetch the table again.
func isStale(err error) bool {
	_, recovered := errors.AsType[*recoveredError](err)
	return recovered || errors.Is(err, consensus.ErrStaleLog)
}

// compareCluster returns an error if the node at addr is in another cluster or generation.
func (n *Node) compareCluster(addr string, other clusterInfo) error {
	switch own := n.state().Cluster; {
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

func (n *Node) logPosition() (p logPosition, err error) {
	if r := n.replica.Load(); r != nil {
		p.Term, p.Index, err = r.LastPosition()
	}
	return p, err
}

// staleGuard keeps a node that starts as the only voter from replicating stale data.
//
// Such a node can elect itself. If its data comes from a backup, the node would overwrite newer entries on other nodes.
// Before replicating to a peer, the node therefore checks that its own log contains the peer's last entry.
type staleGuard struct {
	start    logPosition // last log entry when the node was opened
	compared sync.Map    // set of node IDs that have passed compareLog
}

func (g *staleGuard) needsComparison(node string) bool {
	if g == nil {
		return false
	}
	_, done := g.compared.Load(node)
	return !done
}

func (n *Node) openStaleGuard() error {
	if s := n.state(); !s.OnlyVoter || !s.Joined || s.Recovered {
		return nil
	}
	start, err := n.logPosition()
	n.staleGuard.Store(&staleGuard{start: start})
	return err
}

// compareLog checks the local log against other, the position of a peer's last entry. It returns an error if this node
// started as the only voter and lacks entries that the peer has.
func (n *Node) compareLog(node string, other logPosition) error {
	g := n.staleGuard.Load()
	switch {
	case node == n.cfg.NodeID || !g.needsComparison(node):
		return nil
	case cmp.Or(cmp.Compare(other.Term, g.start.Term), cmp.Compare(other.Index, g.start.Index)) > 0:
		return fmt.Errorf("node %s has newer data: %w", node, consensus.ErrStaleLog)
	case other.Term < n.state().OnlyVoterTerm: // this node won a later election, so any entries that it lacks were never committed
	case !n.replica.Load().HasEntry(other.Term, other.Index): // this node has already led with stale data in an earlier run
		return fmt.Errorf("nodes %s and %s have changed the table independently; "+
			"start one of them with an empty data directory and --join, which drops its changes", node, n.cfg.NodeID)
	}
	g.compared.Store(node, true)
	return nil
}

// dialReplica opens a Raft connection. A node that started as the only voter first checks that the peer has no newer
// entries.
func (n *Node) dialReplica(ctx context.Context, server string) (net.Conn, error) {
	node := nodeOf(server)
	addr := n.addrOf(node)
	if g := n.staleGuard.Load(); g.needsComparison(node) {
		if err := n.callJoin(ctx, addr, node, true).err; g.needsComparison(node) {
			n.stopIfStale(err)
			return nil, fmt.Errorf("compare logs with node %s: %w", node, cmp.Or(err, ErrNoLeader))
		}
	}
	conn, err := n.port.Dial(ctx, addr, node, nodeport.Raft)
	if errors.Is(err, nodeport.ErrJoining) {
		return nil, consensus.ErrPeerJoining
	}
	return conn, err
}
