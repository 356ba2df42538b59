package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
)

// AnnounceStop notifies the other nodes that this one is about to stop, so that they direct no new clients to it.
func (n *Node) AnnounceStop(ctx context.Context) error {
	n.draining.Store(true)
	return ignoreNotRunning(n.gossip.Load().AnnounceLeave(ctx))
}

// stopping reports whether the node is draining or leaving.
func (n *Node) stopping() bool { return n.draining.Load() || n.leaving.Load() }

func ignoreNotRunning(err error) error {
	if errors.Is(err, gossip.ErrNotRunning) {
		return nil
	}
	return err
}

// HandOver prepares a restart. It transfers the leadership and leaves the gossip pool.
// The lease stays open until it expires, so the node keeps its backends if it returns in time.
func (n *Node) HandOver(ctx context.Context) error {
	n.leaving.Store(true)
	return errors.Join(n.leader.transferLeadership(ctx), ignoreNotRunning(n.gossip.Load().Leave(ctx)))
}

// Leave removes this node from the cluster permanently. The last voter cannot leave.
// If Left reports true afterwards, the caller must stop the node, even if Leave returned an error.
func (n *Node) Leave(ctx context.Context) error {
	if err := n.removeSelf(ctx); err != nil {
		return fmt.Errorf("leave the cluster: %w", err)
	}
	n.left.Store(true)
	n.log.Info("this node has left the cluster")
	err := errors.Join(n.setPlace(func(m *member) { m.Left = true }), n.dropAuthority())
	if err := n.gossip.Load().Leave(ctx); err != nil {
		n.log.Warn("announcing the leave failed; the other nodes will detect it", "err", err)
	}
	return wrapf(err, "record that this node has left the cluster")
}

func (n *Node) removeSelf(ctx context.Context) error {
	if n.Node() == 0 {
		return ErrNotMember
	}
	if err := n.leader.promoteSuccessor(ctx); err != nil {
		return err
	}
	if len(n.leader.otherVoters()) == 0 {
		return ErrOnlyVoter
	}
	n.leaving.Store(true)
	err := n.requestRemoval(ctx, removeRequest{Mode: removeLeave, Node: n.cfg.NodeID, Lease: n.Node()})
	n.leaving.Store(err == nil)
	return err
}

// Left reports whether this node has left the cluster.
func (n *Node) Left() bool { return n.left.Load() }

// unlessGoing drops ErrLeaseOver while the node is leaving, because the caller of Leave stops the node.
func (n *Node) unlessGoing(err error) error {
	if errors.Is(err, ErrLeaseOver) && n.leaving.Load() {
		return nil
	}
	return err
}

// ForceRemove removes an unreachable node. It ends the node's leases, removes its replica and frees its ID for another key.
// A node that still runs rejoins as a new member. Use Revoke to keep it out.
func (n *Node) ForceRemove(ctx context.Context, node string) error {
	if node == n.cfg.NodeID {
		return fmt.Errorf("remove a node by force: %w: ask another node, or have this one leave", ErrNotHere)
	}
	return wrapf(n.requestRemoval(ctx, removeRequest{Mode: removeForce, Node: node}), "remove node %q by force", node)
}

// Revoke bans a node. Its leases end and all nodes close their connections to it. It can rejoin only after ForceRemove.
func (n *Node) Revoke(ctx context.Context, node string) error {
	if node == n.cfg.NodeID {
		return fmt.Errorf("revoke: %w: ask another node", ErrNotHere)
	}
	return wrapf(n.requestRemoval(ctx, removeRequest{Mode: removeRevoke, Node: node}), "revoke node %q", node)
}

// requestRemoval retries a removal until a leader responds.
func (n *Node) requestRemoval(ctx context.Context, req removeRequest) (err error) {
	self := req.Mode == removeLeave
	interrupted := n.retry(ctx, func() (done bool) {
		switch {
		case n.leader.leading():
			_, err = n.leader.handleRemove(ctx, nodeport.Peer{NodeID: n.cfg.NodeID}, req)
		case self:
			_, err = callLeaderOrPeers(ctx, n, methodRemove, req)
		default:
			_, err = callLeader(ctx, n, methodRemove, req)
		}
		again := errors.Is(err, ErrNoLeader) || self && errors.Is(err, rpc.ErrUnknown)
		return !again
	})
	if errors.Is(err, ErrNoNode) {
		return ErrNoNode // without the details of the call
	}
	return errors.Join(interrupted, err)
}

// preparePromotion records that this node is about to lose its status as the only voter. This must precede the promotion.
// Otherwise a restart could mistake the new voter's log for newer data, and give up a vote that the cluster needs.
func (n *Node) preparePromotion(ctx context.Context, server string) error {
	if err := n.handAuthority(ctx, server); err != nil {
		return err
	}
	return n.setPlace(func(m *member) { m.Only = false })
}

func (n *Node) disconnect(node string) { n.port.Cut(node) }

// handAuthority gives a voter to be what it needs to sign certificates.
func (n *Node) handAuthority(ctx context.Context, server string) error {
	a := n.authority.Load()
	if a == nil {
		return errors.New("this node has nothing that signs certificates")
	}
	text, err := a.Encode()
	if err != nil {
		return err
	}
	limit, cancel := context.WithTimeout(ctx, enterTime)
	defer cancel()
	_, err = methodAuthority.Call(limit, n.client, n.addrOf(nodeOf(server)), nodeOf(server), text)
	return err
}

// takeAuthority keeps what signs certificates, given by a voter.
func (n *Node) takeAuthority(_ context.Context, from nodeport.Peer, body []byte) ([]byte, error) {
	if n.roles()[from.NodeID] != "voter" {
		return nil, coded(codeDenied, "node %s is no voter", from.NodeID)
	}
	a, err := trust.ParseAuthority(body)
	if err != nil {
		return nil, errBadCall
	}
	if string(a.Certificate()) != string(n.identity.Authority()) {
		return nil, coded(codeDenied, "it has not signed this node's certificate")
	}
	if n.cfg.DataDir != "" {
		if err := a.Save(n.authorityPath()); err != nil {
			return nil, err
		}
	}
	n.authority.Store(a)
	return nil, nil
}
