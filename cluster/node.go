package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Node is this process's membership in a cluster. It owns the replica, the node port, gossip and the node lease, and runs the
// parts that use them. The embedded Proposer changes the table. All methods are safe for concurrent use.
type Node struct {
	*Proposer
	Invites  *Invites
	Rotation *Rotation
	Links    *Links
	Loads    *Loads

	leader   *Leader
	roster   *roster
	gate     *gate
	admitter *admitter
	keeper   *leaseKeeper
	stale    *staleGuard
	fit      *profileFit
	relay    *relay
	peers    *peers.Set

	cfg        Config
	log        *slog.Logger
	limitedLog *loglimit.Logger
	table      *placement.Table
	dir        dataDir
	state      *stateStore
	keys       *trust.Keys
	holder     *leaseHolder

	port         *nodeport.Port
	raftListener net.Listener                      // queues inbound Raft connections until the replica runs
	replica      atomic.Pointer[consensus.Replica] // nil until the node has a server ID
	replicaStuck atomic.Bool                       // the replica's goroutines have outlived its Run

	gossip        atomic.Pointer[gossip.Gossip] // replaced once if joining changes the node's profile or keys
	gossipProfile uint8                         // the profile that gossip was opened with
	joinSeeds     atomic.Pointer[[]string]      // gossip addresses from join responses

	draining   atomic.Bool // set by AnnounceStop and AnnounceDraining
	leaving    atomic.Bool // set by HandOver and Leave
	handedOver atomic.Bool // set by HandOver, after which the node's parts stop

	awaitsVoters atomic.Bool // see CheckVoters

	joined   chan struct{} // closed once the node holds a lease that appears in the local table
	stopped  chan struct{} // closed by Close, which Run calls before it returns
	stopOnce sync.Once
}

// Errors returned by membership operations.
var (
	// ErrNoNode means that the cluster has no node with the given name.
	ErrNoNode error = rpcErrorf(codeNoNode, "no such node")
	// ErrSelfRemoval means that a node was asked to remove or revoke itself.
	ErrSelfRemoval = errors.New("a node cannot remove or revoke itself")
	// ErrOnlyVoter means that the node cannot leave, because no other node can take over its vote.
	ErrOnlyVoter = errors.New("this node is the only voter and no other node is ready to take over; " +
		"start another node and try again, or stop this node to shut down the cluster")
	// ErrRotationIncomplete means that some nodes have not completed the previous step of a key rotation.
	ErrRotationIncomplete = errors.New("previous key rotation step is incomplete")
	// ErrNotMember means that the node has not joined yet, so its table may be stale or empty.
	ErrNotMember = errors.New("this node has not joined its cluster yet; use another node")
	// ErrNoLeader means that a request reached no leader and had no effect.
	ErrNoLeader error = rpcErrorf(codeNotLeader, "no cluster leader")
)

// ErrLeaseOver is returned by Run when the cluster has ended the node's lease or removed its replica. The caller can open a
// new Node to rejoin.
var ErrLeaseOver error = rpcErrorf(codeLeaseOver, "the cluster has ended this node's lease")

// ErrStuck is returned by Run if the Raft replica has failed to stop. The replica may still write to its files, so the process must exit.
var ErrStuck = consensus.ErrStuck

// Table returns the local table for reading. It may be stale or empty until WaitJoined returns.
func (n *Node) Table() *placement.Table { return n.table }

// Nodes returns the peers.Set with which this node calls the cluster's nodes, and serves their calls.
func (n *Node) Nodes() *peers.Set { return n.peers }

// WaitJoined waits until the node holds a lease that appears in the local table. LeaseID, Lease, ClusterID and MACKey are valid
// afterwards. It fails if ctx ends or the node stops first.
func (n *Node) WaitJoined(ctx context.Context) error {
	select {
	case <-n.joined:
		return nil
	case <-n.stopped:
		return placement.ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

// LeaseID returns the ID of this node's lease, or 0 before the lease is open.
func (n *Node) LeaseID() wire.LeaseID { return n.holder.leaseID() }

// Lease returns this node's lease, or the zero value before the lease is open.
func (n *Node) Lease() placement.Lease {
	if s := n.holder.lease.Load(); s != nil {
		return *s
	}
	return placement.Lease{}
}

// ClusterID returns the ID in the node's state file, which all members share.
func (n *Node) ClusterID() wire.ClusterID { return wire.ClusterID(n.state.get().Cluster.ID) }

// MACKey returns the cluster's key for signing anonymous IDs.
func (n *Node) MACKey() [32]byte { return n.table.MACKey() }

// Secrets returns the cluster's secrets from this node's key file.
func (n *Node) Secrets() *trust.Keys { return n.keys }

// NodeAddr returns the advertised address of the node port.
func (n *Node) NodeAddr() string { return n.roster.addr }

// GossipAddr returns the advertised gossip address.
func (n *Node) GossipAddr() string { return n.roster.gossipAddr() }

// LeaseUntil returns the deadline of this node's lease, and whether the lease is still valid.
func (n *Node) LeaseUntil() (until time.Time, held bool) {
	left := n.holder.Left()
	return n.cfg.Now().Add(left), left > 0
}

// CatchUp waits until the local table has every change that was acknowledged before the call. Unlike Barrier, it adds no traffic,
// but waits for the next lease renewal.
func (n *Node) CatchUp(ctx context.Context) error { return n.keeper.catchUp(ctx) }

// Report records a local backend's load, in thousandths of its capacity, and its session count. The report expires after 15 s.
func (n *Node) Report(id wire.BackendID, permille uint32, sessions uint64) {
	n.Loads.report(id, permille, sessions)
}

// Deadline returns the object that tracks when this node's lease expires. Callers may read it, but must not extend or end it.
func (n *Node) Deadline() *lease.Deadline { return &n.holder.Deadline }

// Leader returns the name of the current leader, if this node knows one.
func (n *Node) Leader() (node string, ok bool) { return n.roster.leader() }

// IsLeader reports whether this node leads. It takes no lock, so an observer of the table may call it.
func (n *Node) IsLeader() bool { return n.leader.isLeader() }

// Close closes the node's replica, gossip and the node port's listener, wakes all waiting callers, and unlocks the data directory. Run
// calls it on exit, so callers need it only for a Node that was never run.
func (n *Node) Close() error {
	var err error
	if r := n.replica.Load(); r != nil {
		err = r.Close()
	}
	if g := n.gossip.Load(); g != nil {
		g.Close()
	}
	if n.cfg.Listener != nil {
		if cerr := n.cfg.Listener.Close(); !errors.Is(cerr, net.ErrClosed) {
			err = errors.Join(err, cerr)
		}
	}
	n.markStopped()
	return err
}

// markStopped closes n.stopped, which ends calls such as WaitJoined, and unlocks the data directory. Only the first call has an effect.
func (n *Node) markStopped() {
	n.stopOnce.Do(func() {
		close(n.stopped)
		n.dir.close()
	})
}
