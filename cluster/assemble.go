package cluster

import (
	"context"
	"crypto/rand"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file constructs a Node and connects its parts, such as the Proposer, the Leader, the admitter and the node port.

func newNode(cfg Config) *Node {
	n := &Node{
		cfg: cfg, log: cfg.Log, limitedLog: loglimit.New(cfg.Log, loglimit.Interval), table: placement.NewWithMaxLevel(cfg.Level),
		dir: dataDir{root: cfg.DataDir}, holder: &leaseHolder{}, joined: make(chan struct{}), stopped: make(chan struct{}),
	}
	// Go's monotonic clock misses the time in which the machine is suspended, but the lease runs out during that time too.
	n.holder.Clock = func() time.Time { return cfg.Now().Add(lease.Suspended()) }

	n.state = &stateStore{dir: &n.dir}
	n.roster = &roster{self: cfg.NodeID, state: n.state, replica: n.replica.Load, gossip: n.gossip.Load}
	n.stale = &staleGuard{state: n.state, roster: n.roster}
	n.Loads = &Loads{
		table: n.table, state: n.state, roster: n.roster, leaseID: n.holder.leaseID, now: cfg.Now, distances: newDistanceMeter(cfg.Region, n.table),
		local: map[wire.BackendID]loadReport{}, remote: map[wire.BackendID]loadReport{}, forwarded: map[wire.BackendID]loadReport{},
	}

	p := &Proposer{
		leaseID: n.holder.leaseID, roster: n.roster, table: n.table, log: n.log, stopping: n.handedOver.Load, stopped: n.stopped,
		keyLifetime: n.cfg.KeyLifetime,
	}
	l := &Leader{
		cfg: &n.cfg, log: n.log, state: n.state, roster: n.roster, loads: n.Loads, table: n.table, replica: n.replica.Load, proposer: p,
		serversLock: semaphore.NewWeighted(1),
	}

	p.forwards = batcher{flush: p.startForward, eagerFlushes: eagerForwards, maxBytes: maxForwardBytes}
	l.commits = batcher{flush: l.startCommit, eagerFlushes: 1, maxBytes: maxBatchBytes}
	l.renewals = renewalWatch{replica: l.replica, transfer: l.transferLeadership, times: n.state.times, now: n.cfg.Now, log: n.log}
	l.steering = newSteering(l, n.Members)
	n.fit = &profileFit{profile: n.profile, table: n.table, log: n.log, peers: map[string]samples{}}
	n.Proposer = p
	n.leader = l
	p.localLeader = l
	return n
}

// openMembership opens the node's identity key, and builds the parts that authorize peers, issue invites, admit joining nodes and keep
// this node's lease. They need the cluster's keys and the node's address.
func (n *Node) openMembership() error {
	identity, err := trust.OpenIdentity(n.dir.path(nodeDir, nodeKeyFile))
	if err != nil {
		return err
	}

	n.Proposer.keys = n.keys
	n.gate = &gate{table: n.table, state: n.state, holder: n.holder, keys: n.keys, identity: identity, invited: n.cfg.Invite != nil}
	n.Invites = &Invites{
		table: n.table, proposer: n.Proposer, keys: n.keys, state: n.state, addr: n.roster.addr, leaseID: n.holder.leaseID,
		now: n.cfg.Now, log: n.log,
	}
	n.leader.invites = n.Invites

	n.admitter = &admitter{
		table: n.table, state: n.state, roster: n.roster, leader: n.leader, gate: n.gate, invites: n.Invites, stale: n.stale,
		runID: rand.Text(), bootstrapExpect: n.cfg.BootstrapExpect, now: n.cfg.Now, log: n.log, limitedLog: n.limitedLog,
		grants: map[string]joinGrant{},
	}
	n.keeper = &leaseKeeper{
		holder: n.holder, table: n.table, state: n.state, roster: n.roster, leader: n.leader, selfPeer: n.gate.selfPeer, log: n.log,
	}
	return nil
}

// openPort sets up the node port with its links, relay, Raft listener and RPC handlers, and the parts that call other nodes through it,
// including the rotation of secrets. It then opens gossip.
func (n *Node) openPort() error {
	server := rpc.NewServer(n.log)
	n.Links = &Links{
		self: n.cfg.NodeID, table: n.table, gossip: n.gossip.Load, members: n.Members, leaseID: n.holder.leaseID, accept: n.cfg.Link,
		stopped: n.stopped, log: n.log,
	}
	n.relay = &relay{self: n.cfg.NodeID, network: n.cfg.Network, log: n.log}

	n.port = nodeport.New(nodeport.Config{
		Listener: n.cfg.Listener, Network: n.cfg.Network, Log: n.log,
		Identity: n.gate.identity, Keys: n.keys, Invite: n.Invites.secret, Claims: n.gate.claims, Authorize: n.gate.authorize,
		Serve: map[nodeport.Kind]nodeport.Handler{
			nodeport.Control: server.Serve, nodeport.Join: server.Serve, nodeport.Link: n.Links.serve, nodeport.Relay: n.relay.serve,
		},
	})
	n.raftListener = n.port.Listener(nodeport.Raft)

	n.roster.client = rpc.NewClient(n.port)
	n.peers = peers.New(n.cfg.NodeID, n.table, n.roster.client, server)
	n.Links.port = n.port
	n.Links.nodes = n.peers
	n.relay.nodes = n.peers
	n.leader.peers = n.peers
	n.Rotation = &Rotation{keys: n.keys, table: n.table, nodes: n.peers, proposer: n.Proposer, invites: n.Invites, leaseID: n.holder.leaseID}

	server.Add(
		methodJoin.Handler(n.admitter.handleJoin),
		methodPropose.Handler(n.leader.handlePropose),
		methodRenew.Handler(n.leader.handleRenew),
		methodSilence.Handler(n.leader.answerSilence),
		methodRemove.Handler(n.leader.handleRemove),
		methodReach.Answer(n.reachedNodes),
		methodCallback.Handler(n.handleCallback),
		methodKeys.Handler(n.Rotation.handle),
		methodStatus.Answer(func(context.Context, struct{}) NodeStatus { return n.OwnStatus() }),
	)
	server.Add(n.cfg.Handlers...) // these handlers may replace the ones above
	if n.cfg.Starting != nil {
		server.ExpectMore(n.cfg.Starting)
	}

	return n.openGossip(n.cfg.GossipAddr)
}
