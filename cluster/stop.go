package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
)

// This file decides which errors stop a node, and prepares the state file for the next run.

var (
	// ErrRevoked is returned by Run after an operator has revoked the node.
	ErrRevoked error = rpcErrorf(codeRevoked, "the node was revoked and cannot rejoin its cluster; keep it stopped, and see docs/operations/security.md")
	// ErrNameTaken is returned by Run if a live node with another key has the same ID.
	ErrNameTaken error = rpcErrorf(codeNameTaken, "node ID is in use by another node; choose another --node-id, "+
		"or wait a few seconds if the other node has just stopped")

	errRemoved error = rpcErrorf(codeRemoved, "this node's replica was removed from the cluster")
)

// nodeError adds the node ID to ErrRevoked or ErrNameTaken.
func nodeError(node string, err error) error { return fmt.Errorf("run node %q: %w", node, err) }

const (
	// nameConflictTimeout is how long a new node retries joining while another node has the same name. It is long enough for
	// a dead node's lease to expire, even if the cluster must first elect a new leader.
	nameConflictTimeout = 40 * time.Second
	// inviteTimeout is how long a node retries an invite that no member recognizes. A member that is catching up may not
	// have the invite's record yet.
	inviteTimeout = 15 * time.Second
	// duplicateWindow is the longest gap between two rejections of this node as a copy of a running node that still count as one series.
	// The node stops only if one series persists.
	duplicateWindow = 5 * time.Second
)

// fatalError returns an error if a join response requires the node to stop, for example because its data is stale or its invite is
// invalid. It returns nil if the joiner can continue or retry. A taken name, an unknown invite and a rejection as a copy may be temporary,
// so fatalError times them, and a joining node stops only if they persist.
func (j *joiner) fatalError(results []joinResult) error {
	n := j.node
	s := n.state.get()
	if slices.ContainsFunc(results, func(r joinResult) bool { return !r.failed() }) {
		delete(j.rejectedSince, codeBadInvite)
	}

	aboutToLeadAlone := !j.replicaStarted && n.stale.isArmed() && len(s.Peers) == 0
	for _, r := range results {
		switch {
		case isStale(r.err) || j.isFatalRejection(codeOf(r.err)):
			return r.err
		case errors.Is(r.err, nodeport.ErrNoSharedSecret) && n.keys.HasOnlyInvite() && j.rejectionPersists(codeBadInvite, inviteTimeout):
			return invalidInviteError("it was cancelled, expired long ago, or belongs to another cluster")
		case (errors.Is(r.err, nodeport.ErrNoSharedSecret) || errors.Is(r.err, nodeport.ErrInvitesUnavailable)) && aboutToLeadAlone:
			// Stop instead of leading alone. The data directory may come from an old backup, and other nodes may have joined and rotated
			// the secret since then.
			return fmt.Errorf("the node at %s uses a different cluster secret; start with the current key file, or without --join to run alone", r.addr)
		case errors.Is(r.err, errOtherCluster) && aboutToLeadAlone:
			// Stop instead of leading alone, because the other node is in a different cluster of the same name. This node probably formed a
			// cluster by mistake, in an earlier run without --join.
			return fmt.Errorf("the node at %s and the data in %s belong to different clusters, both named %q; "+
				"start with an empty data directory to join that node, or without --join to keep the data", r.addr, n.cfg.DataDir, s.Cluster.Name)
		}
	}
	return nil
}

func (j *joiner) isFatalRejection(code rpc.Code) bool {
	n := j.node
	switch code {
	case codeRevoked, codeDenied, codeBadInvite:
		return true
	case codeRemoved:
		return !n.leader.isLeader() && !n.stale.isArmed() // a node that can lead ignores this rejection and relies on compareLog
	case codeNameTaken:
		return n.state.get().Cluster.exists() || j.rejectionPersists(code, nameConflictTimeout) // after a disk wipe, the node's own old lease may still hold the name
	case codeDuplicateNode:
		// The leader takes this node for a copy of a running one. Stop only if that rejection persists, because a node that restarts at a
		// new address also looks like a copy. The leader accepts the node once the old process has missed two lease renewals.
		if time.Since(j.lastDuplicate) > duplicateWindow {
			delete(j.rejectedSince, code)
		}
		j.lastDuplicate = time.Now()
		return !j.admitted && j.rejectionPersists(code, n.state.times().ExpireAfter)
	}
	return false
}

// rejectionPersists records a rejection, and reports whether limit has elapsed since the first rejection with the same code.
func (j *joiner) rejectionPersists(code rpc.Code, limit time.Duration) bool {
	j.rejectedSince[code] = cmp.Or(j.rejectedSince[code], time.Now())
	return time.Since(j.rejectedSince[code]) >= limit
}

// checkLease gives up this node's lease if the table shows that the lease has ended or the node is revoked, and then returns ErrLeaseOver
// or ErrRevoked. It returns nil if the node has no lease yet or is leaving.
func (n *Node) checkLease() error {
	id := n.LeaseID()
	_, open := n.table.Lease(id)
	info, _ := n.table.NodeInfo(n.cfg.NodeID)
	isValid := open && !info.Revoked
	if isValid || id == 0 || n.leaving.Load() {
		return nil
	}
	n.holder.resign()
	if info.Revoked {
		return nodeError(n.cfg.NodeID, ErrRevoked)
	}
	return ErrLeaseOver
}

// ignoreWhileLeaving suppresses ErrLeaseOver and errRemoved while the node is leaving. The node can then keep serving
// clients until Run is canceled.
func (n *Node) ignoreWhileLeaving(err error) error {
	if n.leaving.Load() && (errors.Is(err, ErrLeaseOver) || errors.Is(err, errRemoved)) {
		return nil
	}
	return err
}

// prepareNextRun converts cause, the error that stopped the node's tasks, into the result of Run. If the replica is stale or was removed,
// it drops the replica from the state file, saves any new generation of the cluster there, and returns ErrLeaseOver. If the leader has
// rejected the node as a duplicate, it marks the data directory as a copy and returns cause. A context's error becomes nil, and any other
// cause is returned unchanged.
func (n *Node) prepareNextRun(cause error) error {
	update := (*nodeState).dropReplica
	switch recovered, ok := errors.AsType[*recoveredError](cause); {
	case ok:
		n.log.Warn("the cluster was recovered without this node; fetching the new table", "generation", recovered.cluster.Generation)
		update = func(s *nodeState) {
			s.dropReplica()
			s.startGeneration(recovered.cluster)
		}
	case errors.Is(cause, consensus.ErrStaleLog):
		n.log.Error("this node's data is older than the cluster's; if it finds no other node, start it with --join", "err", cause)
	case errors.Is(cause, errRemoved):
		n.log.Warn("this node's replica was removed from the cluster; rejoining with a new one", "server", n.state.get().Server)
	case codeOf(cause) == codeDuplicateNode:
		return errors.Join(cause, n.state.update(func(s *nodeState) { s.Copy = true }))
	case errors.Is(cause, context.Canceled), errors.Is(cause, context.DeadlineExceeded):
		return nil
	default:
		return cause
	}
	return cmp.Or(n.state.update(update), fmt.Errorf("%w: %w", ErrLeaseOver, cause))
}
