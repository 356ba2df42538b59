package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// admitTimeout limits how long the leader spends committing a node's join.
const admitTimeout = 10 * time.Second

// joinRequest asks the leader for a replica and a lease. It describes the caller's cluster, replica, log position, region, addresses and
// feature level. The connection supplies the caller's ID and key.
type joinRequest struct {
	RunID      string      `json:"run_id"` // random for each Open; identifies repeated requests
	Probe      bool        `json:"probe"`  // run the checks without admitting the caller
	Cluster    clusterInfo `json:"cluster"`
	Server     string      `json:"server"` // server ID of the caller's replica; empty to request a new replica
	Position   logPosition `json:"position"`
	Region     string      `json:"region"`
	NodeAddr   string      `json:"node_addr"`
	GossipAddr string      `json:"gossip_addr"`
	Level      uint16      `json:"level"`
}

// joinResponse is the reply to a joinRequest. It has the granted replica and lease, or an error and perhaps the leader's address, and the
// key file for an invited caller. It also describes the responding node and its cluster, even if that node rejects the request.
type joinResponse struct {
	Node       string      `json:"node"`
	Self       bool        `json:"self"` // the caller and the responder are the same node
	Cluster    clusterInfo `json:"cluster"`
	Position   logPosition `json:"position"`
	NodeAddr   string      `json:"node_addr"`
	GossipAddr string      `json:"gossip_addr"`

	BootstrapExpect int    `json:"bootstrap_expect"`
	Founder         string `json:"founder"` // the node that the responder expects to form the cluster

	joinGrant
	KeyFile    []byte     `json:"key_file"`    // sent only to a caller with an invite
	LeaderAddr string     `json:"leader_addr"` // set by a follower to redirect the caller to the leader
	Error      *rpc.Error `json:"error"`
	Final      bool       `json:"final"` // the outcome is decided, so the caller need not wait for other nodes
}

type joinGrant struct {
	Server string       `json:"server"`
	Lease  wire.LeaseID `json:"lease"`
	runID  string
}

// admitter answers the join calls of nodes. On the leader, it checks the caller and gives it a replica and a lease. On a follower, it
// redirects the caller to the leader.
type admitter struct {
	table   *placement.Table
	state   *stateStore
	roster  *roster
	leader  *Leader
	gate    *gate
	invites *Invites
	stale   *staleGuard

	runID           string // random for each Open, so that the leader recognizes repeated join requests
	bootstrapExpect int
	now             func() time.Time
	log             *slog.Logger
	limitedLog      *loglimit.Logger

	bootstrap atomic.Pointer[bootstrapStatus] // nil unless the node is waiting for a new cluster to form
	admitting atomic.Value                    // ID of the node that is being admitted, as a string
	grants    map[string]joinGrant            // latest grant by node ID; guarded by Leader.serversLock
	joins     atomic.Uint64
}

// handleJoin serves the join RPC: it describes this node and its cluster, and lets decideJoin admit or redirect the caller. Any node can
// respond, but only the leader admits. A rejection goes in resp.Error. handleJoin marks resp as Final if the caller need not wait for other
// nodes' answers. It counts and logs rejections for a wrong cluster, name, key, invite or feature level.
func (a *admitter) handleJoin(ctx context.Context, from nodeport.Peer, req joinRequest) (resp joinResponse, err error) {
	isTooLong := max(len(req.NodeAddr), len(req.GossipAddr)) > placement.MaxAddr || len(req.Region) > placement.MaxRegion
	namesOtherNode := req.Server != "" && nodeOf(req.Server) != from.NodeID
	if req.NodeAddr == "" || isTooLong || namesOtherNode {
		return resp, rpc.ErrBadRequest
	}

	resp = joinResponse{
		Node: a.roster.self, Self: req.RunID == a.runID, Cluster: a.state.get().Cluster,
		NodeAddr: a.roster.addr, GossipAddr: a.roster.gossipAddr(), BootstrapExpect: a.bootstrapExpect,
	}
	if b := a.bootstrap.Load(); b != nil {
		resp.Founder = b.founder
	}
	resp.Position, err = a.roster.logPosition()
	if err != nil || resp.Self {
		return resp, err
	}

	if err = a.decideJoin(ctx, from, req, &resp); err == nil {
		resp.Final = !req.Probe
		return resp, nil
	}

	// The rejection travels inside resp, so that the caller still receives the description of this node and its cluster.
	resp.Error = rpcErrorf(cmp.Or(codeOf(err), codeUnavailable), "%v", err)
	switch resp.Error.Code {
	case codeRevoked, codeNameTaken, codeBadInvite, codeDenied:
		resp.Final = true
		fallthrough
	case codeOtherCluster:
		a.gate.joinsRejected.Add(1)
		a.limitedLog.Warn("join rejected", "from", from.Remote, "peer", from.NodeID, "err", err)
	case codeDuplicateNode, codeRemoved:
		resp.Final = true
	}
	return resp, nil
}

// decideJoin processes a join request and stores the result in resp. It rejects a caller from another cluster or generation. The leader
// admits any other caller that passes its checks, and a follower returns ErrNoLeader, with the leader's address in resp if it knows one.
// A caller with a valid invite also receives the key file.
func (a *admitter) decideJoin(ctx context.Context, from nodeport.Peer, req joinRequest, resp *joinResponse) (err error) {
	switch own := resp.Cluster; {
	case req.Cluster.Name != own.Name:
		return rpcErrorf(codeOtherCluster, "the key file of node %s is for cluster %.128q instead of %q; check --join and the key file", from.NodeID, req.Cluster.Name, own.Name)
	case !own.exists():
		return ErrNoLeader
	case req.Cluster.exists() && req.Cluster.ID != own.ID:
		return rpcErrorf(codeOtherCluster, "node %s belongs to another cluster with the same name; check its --join and --data-dir", from.NodeID)
	case req.Cluster.exists() && req.Cluster.Incarnation != own.Incarnation:
		return ErrNoLeader // the caller detects the generation mismatch from resp.Cluster
	}

	if from.Secret != "" && !a.gate.hasSecret(from) {
		resp.KeyFile, err = a.invites.redeem(ctx, from)
		if err != nil {
			return err
		}
	}

	if a.leader.isLeader() {
		resp.joinGrant, err = a.admit(ctx, from, req)
		return err
	}
	if _, addr, known := a.roster.leaderAddr(); known {
		resp.LeaderAddr = addr
		return ErrNoLeader
	}

	// No leader is known. If the caller is a member that gossip does not see as live, save its address in the state file, because the
	// caller may have moved and the election may need its vote.
	if m, known := a.roster.gossip().Member(from.NodeID); (!known || m.State != gossip.Live) && a.gate.authorizeMember(from) == nil {
		err = a.state.update(func(s *nodeState) { s.setPeerAddr(from.NodeID, req.NodeAddr, s.Peers[from.NodeID].Index+1) })
	}
	return cmp.Or(err, ErrNoLeader)
}

// admit checks a join request on the leader, commits it, and returns the caller's server ID and lease. It admits one node at a time. If
// req.Probe is set, it runs the checks and commits nothing. A repeated request returns the same grant while that lease is open.
func (a *admitter) admit(ctx context.Context, from nodeport.Peer, req joinRequest) (joinGrant, error) {
	if err := a.checkMemberVersion(ctx, from.NodeID, req); err != nil {
		return joinGrant{}, err
	}

	// A Raft barrier brings the table up to date. Run it before locking, so that concurrent joins share one Raft round trip.
	term := a.roster.replica().Term()
	if err := a.roster.replica().Barrier(ctx); err != nil {
		return joinGrant{}, err
	}

	if err := a.leader.serversLock.Acquire(ctx, 1); err != nil {
		return joinGrant{}, err
	}
	defer a.leader.serversLock.Release(1)
	if !a.leader.isLeader() || a.roster.replica().Term() != term || a.leader.needsConversion() {
		return joinGrant{}, ErrNoLeader
	}

	if err := a.checkJoin(from, req); err != nil || req.Probe {
		return joinGrant{}, err
	}
	last := a.grants[from.NodeID]
	if _, open := a.table.Lease(last.Lease); open && last.runID == req.RunID {
		return last, nil
	}

	// Commit the join under its own timeout, even if the caller gives up, so that a retry gets the same server ID and lease.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), admitTimeout)
	defer cancel()
	granted, err := a.commitJoin(ctx, from, req)
	if err != nil {
		return joinGrant{}, err
	}

	a.grants[from.NodeID] = granted
	a.joins.Add(1)
	return granted, nil
}

// checkJoin returns an error if the leader must reject a joining node: it is revoked or removed, has too low a feature level or the wrong
// key, or has the name or address of a running node. It also fails if the leader has not finished its own join, or if the caller's log
// shows that this node's data is stale, which may stop this node.
func (a *admitter) checkJoin(from nodeport.Peer, req joinRequest) error {
	node := from.NodeID
	local := req.RunID == a.runID
	info, _ := a.table.NodeInfo(node)
	if info.Revoked {
		return nodeError(node, ErrRevoked)
	}

	if err := a.stale.compareLog(node, req.Position); err != nil {
		a.stale.stopIfStale(err)
		return err
	}
	if err := placement.CheckLevel(a.table.Level(), req.Level); err != nil {
		return rpcErrorf(codeDenied, "%v", err)
	}

	hasLease := slices.ContainsFunc(a.table.Leases(), func(l placement.Lease) bool { return l.Node == node })
	switch {
	case !local && a.state.get().PinnedAt == 0: // the leader must finish its own join before a new replica can authenticate it
		return ErrNoLeader
	case info.Key != from.KeyHash && (hasLease || node == a.roster.self && !local):
		return nodeError(node, ErrNameTaken)
	case info.Key != from.KeyHash && from.Secret == "":
		return nodeport.ErrNoSharedSecret
	case node == a.roster.self && !local:
		return duplicateError(node, a.roster.addr)
	case req.Server != "" && !a.roster.replica().HasServer(req.Server):
		return errRemoved
	}
	return a.checkAddress(node, req.NodeAddr)
}

// checkAddress returns an error if another live node uses addr, or if the joining node, unless it is the leader itself, is still live at a
// different address. A node counts as live until it has missed two renewals of its lease.
func (a *admitter) checkAddress(node, addr string) error {
	for _, lease := range a.table.Leases() {
		silence, known := a.leader.granter.sinceRenewal(lease.ID, a.now())
		switch {
		case !known || silence >= 2*a.state.times().Renew:
		case lease.Node != node && a.roster.addrOf(lease.Node) == addr:
			return fmt.Errorf("%s is already the address of node %s; give each node its own address", addr, lease.Node)
		case lease.Node == node && lease.NodeAddr != addr && node != a.roster.self:
			return duplicateError(node, lease.NodeAddr)
		}
	}
	return nil
}

func duplicateError(node, addr string) error {
	return rpcErrorf(codeDuplicateNode, "node %s still runs at %s, and this node has a copy of its data; "+
		"start this node with another --node-id and an empty data directory", node, addr)
}

// commitJoin pins the caller's key, saves its address, adds its replica and opens its lease, and returns the server ID and the lease. It
// skips the steps that a returning node does not need. A leader that is alone also raises the feature level before it opens the lease.
func (a *admitter) commitJoin(ctx context.Context, from nodeport.Peer, req joinRequest) (granted joinGrant, err error) {
	node := from.NodeID
	term := a.roster.replica().Term()
	commit := func(cmd placement.Command) (wire.LeaseID, error) {
		results, err := a.leader.commitInTerm(ctx, term, cmd)
		if err != nil {
			return 0, err
		}
		return results[0].Node, outcomeError(results[0], nil)
	}

	if info, _ := a.table.NodeInfo(node); info.Key != from.KeyHash {
		if _, err := commit(&placement.BindNode{NodeID: node, Key: from.KeyHash}); err != nil {
			return granted, fmt.Errorf("pin node key: %w", err)
		}
	}

	// Raft needs the node's address as soon as the replica is added. The node may have no lease yet, so admitting keeps
	// syncStateFromTable from dropping that address.
	a.admitting.Store(node)
	defer a.admitting.Store("")
	if err := a.state.update(func(s *nodeState) { s.setPeerAddr(node, req.NodeAddr, a.table.Index()+1) }); err != nil {
		return granted, err
	}

	granted = joinGrant{Server: req.Server, runID: req.RunID}
	if granted.Server == "" {
		granted.Server, err = a.addReplica(ctx, node)
		if err != nil {
			return granted, err
		}
	}

	if err := a.leader.raiseLevelIfAlone(ctx, term); err != nil {
		return granted, err
	}
	granted.Lease, err = commit(&placement.OpenLease{
		NodeID: node, Region: req.Region, NodeAddr: req.NodeAddr, GossipAddr: req.GossipAddr, Key: from.KeyHash, Level: req.Level,
	})
	return granted, wrapf(err, "open node lease")
}

// addReplica removes any Raft servers that belong to node, adds a new non-voter, and returns its server ID. The ID includes
// a log index, so it is never reused.
func (a *admitter) addReplica(ctx context.Context, node string) (server string, err error) {
	r := a.roster.replica()
	for _, s := range r.Servers() {
		if nodeOf(s.ID) != node {
			continue
		}
		if err := r.Remove(ctx, s.ID); err != nil {
			return "", err
		}
	}

	server = serverID(node, r.LastIndex()+1)
	a.log.Info("adding a replica for a joining node", "peer", node, "server", server, "address", a.roster.addrOf(node))
	return server, r.AddNonvoter(ctx, server)
}
