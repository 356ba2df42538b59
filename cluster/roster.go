package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
)

// roster knows which node leads, which nodes vote and where they listen. It asks Raft, gossip and the state file but not the
// table, so it works before the node has joined.
type roster struct {
	self    string // this node's ID
	addr    string // advertised address of this node's node port
	state   *stateStore
	replica func() *consensus.Replica // returns nil until the node has a replica
	gossip  func() *gossip.Gossip
	client  *rpc.Client
}

func (r *roster) gossipAddr() string { return r.gossip().AdvertiseAddr().String() }

// leader returns the name of the current leader, if this node knows one.
func (r *roster) leader() (node string, ok bool) {
	node, _, ok = r.leaderAddr()
	return node, ok
}

func (r *roster) leaderAddr() (node, addr string, ok bool) {
	replica := r.replica()
	if replica == nil {
		return "", "", false
	}
	id, ok := replica.Leader()
	if !ok {
		return "", "", false
	}
	return nodeOf(id), r.addrOf(nodeOf(id)), true
}

// leaderChanged returns a channel that is closed at the next change of leader, or nil if the node has no replica. To avoid
// missing a change, get the channel before looking up the leader.
func (r *roster) leaderChanged() <-chan struct{} {
	if replica := r.replica(); replica != nil {
		return replica.LeadershipChanged()
	}
	return nil
}

// roles returns "voter" or "non-voter" for each node in the Raft configuration, keyed by node ID.
func (r *roster) roles() map[string]string {
	roles := map[string]string{}
	if replica := r.replica(); replica != nil {
		for _, s := range replica.Servers() {
			roles[nodeOf(s.ID)] = "non-voter"
			if s.Voter {
				roles[nodeOf(s.ID)] = "voter"
			}
		}
	}
	return roles
}

// addrOf returns the last known address of a node's node port, or "". It takes the state file's address, unless gossip shows the node as
// live with a newer one. Another node may listen there by now, so callers verify the node ID.
func (r *roster) addrOf(node string) string {
	if node == r.self {
		return r.addr
	}
	known := r.state.get().Peers[node]
	// Prefer gossip's address only if it comes from a newer lease than the state file's, or the node has no lease yet. Gossip keeps a
	// moved node's old address for a few seconds.
	m, ok := r.gossip().Member(node)
	hasLiveAddr := ok && m.State == gossip.Live && m.Meta.NodeAddr != ""
	if hasLiveAddr && (m.Meta.Lease == 0 || uint64(m.Meta.Lease) > known.Index) {
		return m.Meta.NodeAddr
	}
	return known.Addr
}

// peerAddrs returns the sorted, distinct node port addresses of the peers in the state file. If gossip has a newer address for a peer, the
// result includes both.
func (r *roster) peerAddrs() (addrs []string) {
	for node, p := range r.state.get().Peers {
		addrs = append(addrs, r.addrOf(node), p.Addr)
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

func (r *roster) logPosition() (p logPosition, err error) {
	if replica := r.replica(); replica != nil {
		p.Term, p.Index, err = replica.LastPosition()
	}
	return p, err
}

func (r *roster) isPeerDraining(node string) bool {
	peer, _ := r.gossip().Member(node)
	return peer.Meta.Draining
}

// stoppedOnRequest reports whether a lease belongs to a process that has announced its stop.
func (r *roster) stoppedOnRequest(lease placement.Lease) bool {
	peer, _ := r.gossip().Member(lease.Node)
	return lease.ID <= peer.Meta.Stopped
}

// possibleLeaders returns the addresses of the voters and of sampledNonVoters random other peers, in random order. If it returned all
// peers, every node would connect to every other node during an election.
func (r *roster) possibleLeaders() []string {
	roles := r.roles()
	isVoter := map[string]bool{}
	for node, p := range r.state.get().Peers {
		if roles[node] == "voter" {
			isVoter[p.Addr], isVoter[r.addrOf(node)] = true, true
		}
	}

	addrs := r.peerAddrs()
	others := 0
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return slices.DeleteFunc(addrs, func(addr string) bool {
		if !isVoter[addr] {
			others++
		}
		return !isVoter[addr] && others > sampledNonVoters
	})
}

// errLeaderChanged is the error of a call that was abandoned because another node leads. The call may have taken effect.
var errLeaderChanged = fmt.Errorf("%w: another node has become the leader", rpc.ErrUnknown)

// untilOtherLeader returns a context that ends with the cause errLeaderChanged once any node but the given one is known to lead. It
// stays open while no leader is known, because the same node may return and respond.
func (r *roster) untilOtherLeader(ctx context.Context, node string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for ctx.Err() == nil {
			changed := r.leaderChanged()
			if leader, ok := r.leader(); ok && leader != node {
				cancel(errLeaderChanged)
			}
			chans.Wait(ctx, changed)
		}
	}()
	return ctx, func() { cancel(nil) }
}

// callLeader sends an RPC to the leader and returns the response. It returns ErrNoLeader if no leader is known, this node is the leader, or
// the call was not sent. After ErrNoLeader, the RPC has had no effect. It returns errLeaderChanged as soon as another node leads.
func callLeader[Req, Resp any](ctx context.Context, r *roster, method rpc.Method[Req, Resp], req Req) (resp Resp, err error) {
	node, addr, ok := r.leaderAddr()
	if !ok || node == r.self {
		return resp, ErrNoLeader
	}

	ctx, cancel := r.untilOtherLeader(ctx, node)
	defer cancel()
	resp, err = method.Call(ctx, r.client, addr, node, req)
	switch isUnknown := errors.Is(err, rpc.ErrUnknown); {
	case isUnknown && errors.Is(context.Cause(ctx), errLeaderChanged):
		err = errLeaderChanged
	case !isUnknown && errors.Is(err, rpc.ErrNotSent):
		err = fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return resp, err
}

// callLeaderOrPeers sends an RPC to the leader. If the leader is unknown or unreachable, it calls the voters and a few other peers in turn,
// each for up to renewTimeout, until one succeeds or returns ErrLeaseOver. If none does before a new leader is known, it returns
// ErrNoLeader. A removed replica receives no more entries, so it cannot learn the current leader or the voters from Raft.
func callLeaderOrPeers[Req, Resp any](ctx context.Context, r *roster, method rpc.Method[Req, Resp], req Req) (Resp, error) {
	leader, _ := r.leader()
	resp, err := callLeader(ctx, r, method, req)
	if !errors.Is(err, ErrNoLeader) {
		return resp, err
	}

	ctx, cancel := r.untilOtherLeader(ctx, leader)
	defer cancel()
	for _, addr := range r.possibleLeaders() {
		if ctx.Err() != nil {
			break
		}
		ctx, cancel := context.WithTimeout(ctx, renewTimeout)
		resp, err := method.Call(ctx, r.client, addr, "", req)
		cancel()
		if err == nil || errors.Is(err, ErrLeaseOver) {
			return resp, err
		}
	}
	return resp, err
}
