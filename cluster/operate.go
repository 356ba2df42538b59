package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
)

// AnnounceStop marks this node as draining, and gossips that it is about to stop, so that the other nodes stop directing new clients here.
// If gossip is running, it also saves the announcement in the state file, to repeat it after the restart.
func (n *Node) AnnounceStop(ctx context.Context) error {
	n.draining.Store(true)
	err := n.gossip.Load().AnnounceLeave(ctx)
	if errors.Is(err, gossip.ErrNotRunning) {
		return nil
	}
	// Save the ID of the current lease as stopped, so that the node repeats the announcement after its restart. The lease may expire under
	// a leader that has missed the announcement.
	return errors.Join(err, n.state.update(func(s *nodeState) { s.Stopped = max(s.Stopped, n.LeaseID()) }))
}

// AnnounceDraining sets whether this node is draining, and publishes that by gossip. It must not be called with false after AnnounceStop.
func (n *Node) AnnounceDraining(draining bool) {
	n.draining.Store(draining)
	_ = n.gossip.Load().UpdateMeta(n.gossipMeta()) // watchMembership retries
}

// TransferLeadership hands the leadership to another voter, if this node leads and another voter exists. It avoids voters that
// are draining.
func (n *Node) TransferLeadership(ctx context.Context) error { return n.leader.transferLeadership(ctx) }

func (n *Node) isStopping() bool { return n.draining.Load() || n.leaving.Load() }

func ignoreNotRunning(err error) error {
	if errors.Is(err, gossip.ErrNotRunning) {
		return nil
	}
	return err
}

// HandOver prepares this node for a restart. It marks the node as leaving, transfers the leadership if it leads, and leaves the gossip
// pool. The lease stays open until it expires, so the node's backends keep their rooms if they reconnect in time.
func (n *Node) HandOver(ctx context.Context) error {
	n.leaving.Store(true)
	n.handedOver.Store(true)
	return errors.Join(n.leader.transferLeadership(ctx), ignoreNotRunning(n.gossip.Load().Leave(ctx)))
}

// Leave removes this node from the cluster permanently: it gives up the lease, detaches the backends, has the leader remove the node, and
// records that in the state file and in gossip. It returns ErrOnlyVoter if no other node can take over as voter. If the removal fails,
// renewals extend the lease again. If Left reports true afterwards, the caller must stop the node, even if Leave returned an error.
func (n *Node) Leave(ctx context.Context) error {
	if err := n.removeSelf(ctx); err != nil {
		return fmt.Errorf("leave cluster: %w", err)
	}

	n.left.Store(true)
	n.log.Info("this node has left the cluster")
	err := n.state.update(func(s *nodeState) { s.Left = true })
	if err := n.gossip.Load().Leave(ctx); err != nil {
		n.log.Warn("announcing the leave failed; the other nodes will detect it", "err", err)
	}
	return wrapf(err, "record that this node has left the cluster")
}

func (n *Node) removeSelf(ctx context.Context) error {
	if n.LeaseID() == 0 {
		return ErrNotMember
	}
	if err := n.leader.promoteSuccessor(ctx); err != nil {
		return err
	}
	if len(n.leader.otherVoters()) == 0 {
		return ErrOnlyVoter
	}

	n.leaving.Store(true)
	// Give up the lease and detach this node's backends first, because the removal frees their rooms.
	if left := n.holder.resign(); n.cfg.DetachBackends != nil {
		n.cfg.DetachBackends(ctx, left)
	}

	err := n.requestRemoval(ctx, removeRequest{Mode: removeLeave, Node: n.cfg.NodeID, Lease: n.LeaseID()})
	if err != nil {
		n.leaving.Store(false)
		n.holder.resume()
	}
	return err
}

// Left reports whether this node has left the cluster.
func (n *Node) Left() bool { return n.left.Load() }

// ForceRemove asks the leader to remove another node that is unreachable. The leader removes the node's replica, waits for its leases to
// expire, and frees its ID for another key. If the node is still running, it rejoins as a new member. Use Revoke to ban a node.
func (n *Node) ForceRemove(ctx context.Context, node string) error {
	if node == n.cfg.NodeID {
		return fmt.Errorf("%w; send the request to another node, or use 'trunkline leave'", ErrSelfRemoval)
	}
	return wrapf(n.requestRemoval(ctx, removeRequest{Mode: removeForce, Node: node}), "remove node %q by force", node)
}

// Revoke asks the leader to ban another node from the cluster. Its peers disconnect from it at once, and its leases expire as usual. The
// node can rejoin only after ForceRemove.
func (n *Node) Revoke(ctx context.Context, node string) error {
	if node == n.cfg.NodeID {
		return fmt.Errorf("%w; send the request to another node", ErrSelfRemoval)
	}
	return wrapf(n.requestRemoval(ctx, removeRequest{Mode: removeRevoke, Node: node}), "revoke node %q", node)
}

// requestRemoval asks the leader, which may be this node, to remove or revoke a node, and retries while there is no leader or the
// leader changes. A node that is removing itself also retries after any other unknown outcome.
func (n *Node) requestRemoval(ctx context.Context, req removeRequest) (err error) {
	self := req.Mode == removeLeave
	interrupted := n.retry(ctx, func() (done bool) {
		switch {
		case n.leader.isLeader():
			_, err = n.leader.handleRemove(ctx, n.gate.selfPeer(), req)
		case self:
			_, err = callLeaderOrPeers(ctx, n.roster, methodRemove, req)
		default:
			_, err = callLeader(ctx, n.roster, methodRemove, req)
		}
		again := errors.Is(err, ErrNoLeader) || errors.Is(err, errLeaderChanged) || self && errors.Is(err, rpc.ErrUnknown)
		return !again
	})

	if errors.Is(err, ErrNoNode) {
		return ErrNoNode // the RPC details would not help the operator
	}
	return errors.Join(interrupted, err)
}

// Clock returns gossip's comparison of this node's wall clock with those of its peers, or the zero value before gossip is open.
func (n *Node) Clock() gossip.Clock {
	if g := n.gossip.Load(); g != nil {
		return g.Clock()
	}
	return gossip.Clock{}
}
