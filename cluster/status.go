package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/network/neterr"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const statusTimeout = 2 * time.Second

// NodeStatus is a node's report of its own state: its version, lease, Raft role and log positions, the IDs of its secrets, and more.
type NodeStatus struct {
	Node    string       `json:"node"`
	Lease   wire.LeaseID `json:"lease"`
	Region  string       `json:"region"`
	Version string       `json:"version"`
	Level   uint16       `json:"level"` // highest supported feature level
	// Error is set if the status request failed. In that case, only Node, Lease and Region are valid.
	Error  string `json:"error,omitempty"`
	isDown bool   // the request has failed because the node's machine refuses connections

	Draining bool `json:"draining"`
	Stopping bool `json:"stopping,omitempty"` // the node is shutting down or leaving, and not just drained

	Server string `json:"server,omitempty"`
	Role   string `json:"role,omitempty"`
	Leader string `json:"leader,omitempty"` // empty if the node knows no leader
	Term   uint64 `json:"term,omitempty"`
	// LastIndex and CommitIndex are positions in the Raft log. AppliedIndex is the last entry applied to the table.
	LastIndex    uint64 `json:"last_index,omitempty"`
	CommitIndex  uint64 `json:"commit_index,omitempty"`
	AppliedIndex uint64 `json:"applied_index,omitempty"`
	// LastContact is the time since the node last heard from the leader, or -1 if unknown. LeaseLeft is the time until the
	// lease expires: 0 without a valid lease, and -1 if Error is set. Both are in milliseconds.
	LastContact int64 `json:"last_contact_ms"`
	LeaseLeft   int64 `json:"lease_left_ms"`

	// TooFar is the farthest peer that is too far away for the profile one-region. It is nil if there is none, or under another profile.
	TooFar *FarPeer `json:"too_far,omitempty"`

	Keys []trust.KeyInfo `json:"keys,omitempty"`
	// Extra holds the data that Config.ExtraStatus returned.
	Extra json.RawMessage `json:"extra,omitempty"`
}

// OwnStatus returns this node's current NodeStatus, with its lease, Raft state and secret IDs, and the result of Config.ExtraStatus.
func (n *Node) OwnStatus() NodeStatus {
	now := n.cfg.Now()
	until, _ := n.LeaseUntil()
	st := NodeStatus{
		Node: n.cfg.NodeID, Lease: n.LeaseID(), Region: n.cfg.Region, Version: n.cfg.Version, Level: n.cfg.Level, Draining: n.isStopping(),
		Server: n.state.get().Server, Role: n.role(), AppliedIndex: n.table.Index(), LastContact: -1,
		LeaseLeft: until.Sub(now).Milliseconds(), Keys: n.keys.List(), TooFar: n.fit.farthest(),
	}

	hasAnnouncedStop := st.Lease != 0 && st.Lease <= n.state.get().Stopped
	st.Stopping = hasAnnouncedStop || n.leaving.Load()
	st.Leader, _ = n.Leader()
	if r := n.replica.Load(); r != nil {
		st.Term = r.Term()
		st.LastIndex = r.LastIndex()
		st.CommitIndex = r.CommitIndex()
		if at := r.LastContact(); !at.IsZero() {
			st.LastContact = now.Sub(at).Milliseconds()
		}
	}
	if n.cfg.ExtraStatus != nil {
		st.Extra = n.cfg.ExtraStatus()
	}
	return st
}

// Status asks every node that has a lease for its status, waits for up to 2 s, and returns the results ordered by lease ID. A failed
// request is reported in that node's Error field. A node that has just restarted still has its earlier lease, but appears only with the
// newest one.
func (n *Node) Status(ctx context.Context) []NodeStatus {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	byID := func(a, b placement.Lease) int { return cmp.Compare(a.ID, b.ID) }
	return n.statusOfAll(ctx, slices.SortedFunc(maps.Values(n.peers.Leases()), byID))
}

// statusOfAll returns the status of each lease's node, in the order of leases. It asks the nodes concurrently, so that a silent node does
// not delay the others.
func (n *Node) statusOfAll(ctx context.Context, leases []placement.Lease) []NodeStatus {
	out := make([]NodeStatus, len(leases))
	var calls sync.WaitGroup
	for i, s := range leases {
		calls.Go(func() { out[i] = n.statusOf(ctx, s) })
	}
	calls.Wait()
	return out
}

func (n *Node) statusOf(ctx context.Context, lease placement.Lease) NodeStatus {
	if lease.ID == n.LeaseID() {
		return n.OwnStatus()
	}
	st, err := methodStatus.Call(ctx, n.roster.client, lease.NodeAddr, lease.Node, struct{}{})
	if err == nil && st.Lease != lease.ID {
		err = errors.New("node restarted during the status request; try again")
	}
	if err != nil {
		st = NodeStatus{Lease: lease.ID, Region: lease.Region, LastContact: -1, LeaseLeft: -1, Error: describeCallError(err)}
		st.isDown = errors.Is(err, neterr.ConnRefused)
	}
	st.Node = lease.Node // use the authenticated name instead of trusting the response
	return st
}

// WaitReplicated polls the nodes' status until every reachable node has applied the entries that the local table had at the call. It fails
// if ctx ends first.
func (n *Node) WaitReplicated(ctx context.Context) error {
	index := n.table.Index()
	behind := func(st NodeStatus) bool { return st.Error == "" && st.AppliedIndex < index }
	for slices.ContainsFunc(n.Status(ctx), behind) {
		if !chans.Sleep(ctx, 20*time.Millisecond) {
			return ctx.Err()
		}
	}
	return ctx.Err()
}

func describeCallError(err error) string {
	var errno syscall.Errno
	switch {
	case errors.As(err, &errno):
		return fmt.Sprintf("unreachable (%v)", errno)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "unreachable (no answer)"
	}
	return err.Error()
}

// WaitingFor describes for an operator which other nodes must be up before this node can join: those needed to form the cluster or, while
// there is no leader, how many of which voters are needed for a quorum. It returns "" if this node is not waiting for other nodes.
func (n *Node) WaitingFor() string {
	if b := n.admitter.bootstrap.Load(); b != nil && b.waitingFor != "" {
		return "waiting to form the cluster: " + b.waitingFor
	}
	r := n.replica.Load()
	if _, led := n.Leader(); led || r == nil || n.LeaseID() != 0 {
		return ""
	}

	var others []string
	own := 0
	for _, s := range r.Servers() {
		switch {
		case !s.Voter:
		case s.ID == n.state.get().Server:
			own = 1
		default:
			others = append(others, nodeOf(s.ID))
		}
	}

	more := (len(others)+own)/2 + 1 - own
	if more <= 0 || len(others) == 0 {
		return ""
	}
	slices.Sort(others)
	return fmt.Sprintf("waiting for %d more of %s; nothing is lost", more, strings.Join(others, ", "))
}

// Peer describes a server in the Raft configuration: its node and address, whether it votes or leads, and its last contact.
type Peer struct {
	Server string `json:"server"`
	Node   string `json:"node"`
	Addr   string `json:"addr"`
	Voter  bool   `json:"voter"`
	Leader bool   `json:"leader"`
	// LastContact is the time since the leader last heard from the server, in milliseconds. It is -1 if unknown, as it is
	// when a follower reports it.
	LastContact int64 `json:"last_contact_ms"`
}

// Peers returns the servers in this node's Raft configuration.
func (n *Node) Peers() []Peer {
	r := n.replica.Load()
	if r == nil {
		return nil
	}

	leader, _ := r.Leader()
	now := n.cfg.Now()
	var out []Peer
	for _, s := range r.Servers() {
		p := Peer{Server: s.ID, Node: nodeOf(s.ID), Addr: n.roster.addrOf(nodeOf(s.ID)), Voter: s.Voter, Leader: s.ID == leader, LastContact: -1}
		if at := r.LastAck(s.ID); !at.IsZero() {
			p.LastContact = now.Sub(at).Milliseconds()
		}
		out = append(out, p)
	}
	return out
}
