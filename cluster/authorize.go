package cluster

import (
	"bytes"
	"fmt"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

// gate decides which peers may use the node port, and what this node claims about itself.
type gate struct {
	table    *placement.Table
	state    *stateStore
	holder   *leaseHolder
	keys     *trust.Keys
	identity *trust.Identity
	invited  bool // the node was started with an invite

	joinsRejected atomic.Uint64
}

func (g *gate) claims() nodeport.Claims {
	s := g.state.get()
	return nodeport.Claims{NodeID: s.Node, Incarnation: s.Cluster.Incarnation, PinnedAt: s.PinnedAt}
}

// selfPeer returns a Peer that describes this node by its claims, key hash and primary secret. The node passes it when it calls its own
// handlers directly.
func (g *gate) selfPeer() nodeport.Peer {
	return nodeport.Peer{Claims: g.claims(), KeyHash: g.identity.KeyHash(), Secret: g.keys.Primary().ID()}
}

// authorize returns an error unless the node port may accept a peer. On every connection but a join, the peer must be a member. On a join,
// it needs a secret or a member's pinned key, and must not be revoked if this node has dialed it. See docs/internals/design/trust.md.
func (g *gate) authorize(p nodeport.Peer) error {
	if err := checkNodeID(p.NodeID); err != nil {
		return err
	}
	if p.Kind != nodeport.Join {
		return g.authorizeMember(p)
	}

	if p.Secret == "" && !g.hasMemberKey(p) {
		if p.Inbound && g.keys.HasOnlyInvite() { // this node has no secret to check the peer against
			return nodeport.ErrJoining
		}
		g.joinsRejected.Add(1)
		if p.Inbound && g.state.get().Cluster.exists() && g.holder.leaseID() == 0 {
			return nodeport.ErrInvitesUnavailable
		}
		return nodeport.ErrNoSharedSecret
	}

	// If this node has dialed, refuse a peer that presents the pinned key of a revoked node, because its responses cannot be trusted.
	// Join calls from a revoked node are accepted, so that the caller learns why it must stop.
	if info, _ := g.table.NodeInfo(p.NodeID); !p.Inbound && info.Revoked && info.Key == p.KeyHash {
		return fmt.Errorf("node %q is revoked", p.NodeID)
	}
	return nil
}

// authorizeMember returns an error unless p is a cluster member: it has a cluster secret or a member's key, is in this cluster and
// generation, and is not revoked, removed or pinned to another key. A peer that has joined too recently for the local table passes.
// Only members may use Raft, RPC, link and relay connections.
func (g *gate) authorizeMember(p nodeport.Peer) error {
	index := g.table.Index() // read the index first, so that info is at least as recent
	info, known := g.table.NodeInfo(p.NodeID)
	held := g.holder.Left() > 0
	joining := g.acceptorIsJoining(p) // check this before authenticating, because a concurrent join changes the keys and the incarnation
	authenticated := g.hasSecret(p) || g.hasMemberKey(p)
	sameIncarnation := g.sameIncarnation(p)

	switch pinned := info.Key == p.KeyHash; {
	case !authenticated && joining && p.Inbound && g.invited: // an invited node has no cluster secret until it has joined
		return nodeport.ErrJoining
	case !authenticated:
		return nodeport.ErrNoSharedSecret
	case !sameIncarnation && joining:
		return nodeport.ErrJoining
	case !sameIncarnation:
		return fmt.Errorf("node %q belongs to another cluster or generation, or has not joined yet", p.NodeID)
	case pinned && info.Revoked:
		return fmt.Errorf("node %q is revoked", p.NodeID)
	case pinned:
		return nil
	case known && p.PinnedAt <= index:
		return fmt.Errorf("node %q was removed or replaced and must join the cluster again", p.NodeID)
	case info.Key != [32]byte{} && held && g.holder.leaseID() != 0:
		return fmt.Errorf("node %q is pinned to another key; give each node its own --node-id", p.NodeID)
	}

	// The local table is too old to have the peer's key. Accept the peer, because it may be the leader, and only the leader
	// can bring the table up to date.
	return nil
}

// acceptorIsJoining reports whether the node that accepted the connection has yet to join a cluster.
func (g *gate) acceptorIsJoining(p nodeport.Peer) bool {
	if p.Inbound {
		return !g.state.get().Cluster.exists()
	}
	return p.Incarnation == id128{}
}

// sameIncarnation reports whether the peer is in this node's cluster and generation. It is also true for a Raft connection to a node
// that has no cluster yet, because the leader dials a new replica before the joining node has received the join response. Such
// connections wait in the listener's queue until startReplica authorizes them again.
func (g *gate) sameIncarnation(p nodeport.Peer) bool {
	dialer, acceptor := g.state.get().Cluster.Incarnation, id128(p.Incarnation)
	if p.Inbound {
		dialer, acceptor = acceptor, dialer
	}
	isRaftToJoiner := acceptor == id128{} && p.Kind == nodeport.Raft
	return dialer != id128{} && (dialer == acceptor || isRaftToJoiner)
}

// hasSecret reports whether p has proved that it knows one of the cluster's current secrets. An invite does not count.
func (g *gate) hasSecret(p nodeport.Peer) bool {
	_, ok := g.keys.Secret(p.Secret)
	return ok && !g.keys.HasOnlyInvite()
}

// hasMemberKey reports whether p presented the pinned key of a current member. It reads the pinned keys from the state file,
// because the table is incomplete after a restart.
func (g *gate) hasMemberKey(p nodeport.Peer) bool {
	return bytes.Equal(g.state.get().Peers[p.NodeID].Key, p.KeyHash[:])
}
