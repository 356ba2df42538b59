package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/loglimit"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Node is this node's part in the cluster: one replica of the table, and what gets commands committed, here or by whoever
// leads. Its methods may be called by any number of goroutines; those that change the table wait for Run, and answer
// placement.ErrStopped after it.
type Node struct {
	*Proposer
	leader *Leader

	cfg        Config
	log        *slog.Logger
	table      *placement.Table
	dir        dataDir
	runID      string // see joinRequest
	limitedLog *loglimit.Logger

	keys     *trust.Keys
	identity *trust.Identity
	port     *nodeport.Port
	client   *rpc.Client
	gossip   atomic.Pointer[gossip.Gossip] // another one once a node that joins has learned the times of its cluster
	raft     net.Listener                  // connections of other replicas, which wait until this one runs
	nodeAddr string                        // as other nodes dial it

	holder leaseHolder
	loads  loads
	counts counts

	replica atomic.Pointer[consensus.Replica] // nil until the node has a place
	lease   atomic.Pointer[placement.Lease]   // nil until it is open

	draining atomic.Bool // set by AnnounceStop
	leaving  atomic.Bool // set by HandOver and Leave
	left     atomic.Bool // set when Leave has succeeded

	joined  chan struct{} // closed when this node's table has its lease
	stopped chan struct{} // closed when Run has ended
	stop    sync.Once

	stateMu sync.Mutex // serializes updateState
	saved   atomic.Pointer[nodeState]

	bootstrap     atomic.Pointer[bootstrapStatus] // nil unless the node waits for a new cluster
	staleGuard    atomic.Pointer[staleGuard]      // nil unless the node has been the only voter since it started
	joinSeeds     atomic.Pointer[[]string]        // gossip addresses from join responses
	gossipProfile uint8                           // the profile that gossip was opened with
	admissions    map[string]admission            // the last one of each node; guarded by Leader.serversLock
	pendingKey    atomic.Pointer[trust.KeyID]     // set while a KeyAdd is incomplete
}

// newNode wires a Node to its Proposer and Leader.
func newNode(cfg Config) *Node {
	n := &Node{
		cfg: cfg, log: cfg.Log, table: placement.NewUpTo(cfg.Level),
		dir: dataDir{root: cfg.DataDir}, runID: rand.Text(), limitedLog: loglimit.New(cfg.Log, loglimit.Interval),
		admissions: map[string]admission{}, joined: make(chan struct{}), stopped: make(chan struct{}),
	}
	p := &Proposer{node: n, table: n.table, log: n.log, stopped: n.stopped}
	l := &Leader{
		cfg: &n.cfg, log: n.log, node: n, table: n.table, replica: n.replica.Load, proposer: p,
		announce: make(chan uint64, 1), serversLock: make(turn, 1),
	}
	p.forwards = batcher{flush: p.forward, slots: maxForwards, maxBytes: maxForwardBytes}
	l.commits = batcher{flush: l.commitBatch, slots: 1, maxBytes: maxBatchBytes}
	n.Proposer, n.leader, p.local = p, l, l
	return n
}

// Errors of operators' requests that callers branch on.
var (
	// ErrNoNode: nobody knows a node of that name.
	ErrNoNode error = coded(codeNoNode, "no such node")
	// ErrNotHere: this node cannot do that to itself.
	ErrNotHere = errors.New("not by this node itself")
	// ErrOnlyVoter: the table would leave with this node.
	ErrOnlyVoter = errors.New("this node is the only voter, and there is no other that has been up for some seconds to take over: " +
		"start one and try again, or, if there is to be no cluster any more, stop this node")
	// ErrNotYet: other nodes have to take the step before first.
	ErrNotYet = errors.New("not yet")
	// ErrNotMember: the node has not joined its cluster yet, so its table may be old or empty.
	ErrNotMember = errors.New("this node has not joined its cluster yet: ask another one")
	// ErrNoLeader: nobody leads the cluster, as far as this node can reach it, and nothing was done.
	ErrNoLeader error = coded(codeNotLeader, "no node leads the cluster")
)

// ErrLeaseOver is returned by Run when the cluster has ended this life of the node, or has removed its replica: it was
// not heard of for too long, or an operator said so. Whoever runs nodes opens a new one, in the same process if it likes.
var ErrLeaseOver error = coded(codeLeaseOver, "the cluster has ended this node's lease")

// turn lets one goroutine after the other do something that waits for a disk or for others.
type turn chan struct{}

// take waits for the turn, and returns what gives it back.
func (t turn) take() (done func()) {
	t <- struct{}{}
	return func() { <-t }
}

// await is take, unless ctx ends before.
func (t turn) await(ctx context.Context) (done func(), err error) {
	select {
	case t <- struct{}{}:
		return func() { <-t }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Table returns the table, to be read only. It is empty until the node has caught up: see Joined.
func (n *Node) Table() *placement.Table { return n.table }

// Joined waits until this node is a member: its own table has its own lease, and with it all that was committed before,
// and it holds its lease. From then on Node, Lease and MACKey return valid results.
func (n *Node) Joined(ctx context.Context) error {
	select {
	case <-n.joined:
		return nil
	case <-n.stopped:
		return placement.ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Node returns this node's lease, 0 before it is open.
func (n *Node) Node() wire.LeaseID {
	if s := n.lease.Load(); s != nil {
		return s.ID
	}
	return 0
}

// Lease returns this node's lease with its number and boot.
func (n *Node) Lease() placement.Lease {
	if s := n.lease.Load(); s != nil {
		return *s
	}
	return placement.Lease{}
}

// MACKey returns the secret made with the table.
func (n *Node) MACKey() [32]byte { return n.table.MACKey() }

// Secrets returns the secrets of the cluster.
func (n *Node) Secrets() *trust.Keys { return n.keys }

// NodeAddr is where other nodes reach this one's node port, GossipAddr its gossip.
func (n *Node) NodeAddr() string { return n.nodeAddr }

// GossipAddr is where other nodes reach this one's gossip.
func (n *Node) GossipAddr() string { return n.gossip.Load().AdvertiseAddr().String() }

// LeaseUntil returns until when this node holds its lease, and whether it does now.
func (n *Node) LeaseUntil() (until time.Time, held bool) { return n.holder.deadline(n.cfg.Now()) }

// Leader returns the node that leads, as far as this one knows.
func (n *Node) Leader() (node string, ok bool) {
	node, _, ok = n.leaderAddr()
	return node, ok
}

func (n *Node) leaderAddr() (node, addr string, ok bool) {
	r := n.replica.Load()
	if r == nil {
		return "", "", false
	}
	id, ok := r.Leader()
	if !ok {
		return "", "", false
	}
	return nodeOf(id), n.addrOf(nodeOf(id)), true
}

// remoteLeader returns the leader if that is another node.
func (n *Node) remoteLeader() (node, addr string, ok bool) {
	node, addr, ok = n.leaderAddr()
	return node, addr, ok && node != n.cfg.NodeID
}

func (n *Node) rpcClient() *rpc.Client { return n.client }

// leaderChanged returns a channel that is closed at the next change of leadership. Take it before looking.
func (n *Node) leaderChanged() <-chan struct{} {
	if r := n.replica.Load(); r != nil {
		return r.Changed()
	}
	return nil
}

// Close gives up a Node that was never run. Run does so itself when it returns.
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
	n.end()
	return err
}

// end tells whoever waits, and unlocks the data directory.
func (n *Node) end() {
	n.stop.Do(func() {
		close(n.stopped)
		n.dir.close()
	})
}

// counts are plain counters.
type counts struct {
	renewals, renewalsFailed atomic.Uint64
	joins, joinsRejected     atomic.Uint64
}

// Collect emits what the table holds and what this node did.
func (n *Node) Collect(emit func(name string, value float64, labels ...string)) {
	st := n.table.Stats()
	emit("table_rooms", float64(st.Rows))
	emit("table_apps", float64(st.Apps))
	emit("table_backends", float64(st.Backends), "status", "live")
	emit("table_backends", float64(st.Gone), "status", "gone")
	emit("table_node_leases", float64(st.Leases))
	emit("table_keys", float64(st.Keys))
	emit("table_index", float64(n.table.Index()))
	emit("table_batches_total", float64(n.leader.batches.Load()))
	emit("table_commands_total", float64(n.leader.commands.Load()))
	emit("table_commands_refused_total", float64(n.leader.commandsRefused.Load()))
	emit("table_rows_swept_total", float64(n.rowsSwept.Load()))
	emit("table_proposals_waiting", float64(n.leader.commits.queued()+n.forwards.queued()))
	emit("table_batches_forwarded_total", float64(n.forwarded.Load()))
	n.commitTime.Collect("table_commit_seconds", emit)
	until, _ := n.LeaseUntil()
	emit("lease_seconds_left", max(0, until.Sub(n.cfg.Now()).Seconds()))
	emit("lease_renewals_total", float64(n.counts.renewals.Load()))
	emit("lease_renewals_failed_total", float64(n.counts.renewalsFailed.Load()))
	emit("leases_expired_total", float64(n.leader.leasesExpired.Load()))
	emit("node_joins_total", float64(n.counts.joins.Load()))
	emit("node_joins_rejected_total", float64(n.counts.joinsRejected.Load()))
	n.collectMembers(emit)
	n.collectPort(emit)
	if r := n.replica.Load(); r != nil {
		r.Collect(emit)
	}
}
