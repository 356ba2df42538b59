package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Times holds the lease timing of a cluster profile.
type Times struct {
	Renew       time.Duration // interval between renewals
	Lease       time.Duration // lease duration on the node, measured from when it sent the renewal
	ExpireAfter time.Duration // lease duration on the leader, measured from when it received the renewal
	Tick        time.Duration // time allowed until Raft's next request to the voters, whose answers confirm the leadership

	FailOver     time.Duration // time allowed for electing a new leader
	RoundTrip    time.Duration // upper bound for the round trip of a renewal, including the wait for a tick
	BackendRenew time.Duration // part of Lease that is reserved for renewing backend leases
}

// TimesOf returns the lease timing of a profile.
func TimesOf(profile uint8) Times {
	if profile == placement.MultiRegion {
		return Times{
			Renew: time.Second, Lease: 12 * time.Second, ExpireAfter: 13500 * time.Millisecond, Tick: 250 * time.Millisecond,
			FailOver: 6500 * time.Millisecond, RoundTrip: 700 * time.Millisecond, BackendRenew: time.Second,
		}
	}
	return Times{
		Renew: 750 * time.Millisecond, Lease: 6 * time.Second, ExpireAfter: 7500 * time.Millisecond, Tick: 250 * time.Millisecond,
		FailOver: 3 * time.Second, RoundTrip: 300 * time.Millisecond, BackendRenew: 600 * time.Millisecond,
	}
}

// Validate returns an error if the timing is unsafe. A lease must expire on its node before it expires on the leader, and it
// must survive a failover.
func (t Times) Validate() error {
	const (
		driftPercent = 1                      // assumed maximum drift of each clock
		stopMargin   = time.Second            // time to stop the work that needs the lease
		renewMargin  = 250 * time.Millisecond // minimum time left on the lease after a worst-case failover
	)
	minExpireAfter := t.Lease + t.Lease*2*driftPercent/100 + stopMargin
	minLease := t.FailOver + 2*t.Renew + 2*t.RoundTrip + t.BackendRenew + renewMargin
	switch {
	case t.Renew <= 0:
		return fmt.Errorf("invalid Times.Renew %v: must be positive", t.Renew)
	case t.Lease <= 0:
		return fmt.Errorf("invalid Times.Lease %v: must be positive", t.Lease)
	case t.ExpireAfter <= 0:
		return fmt.Errorf("invalid Times.ExpireAfter %v: must be positive", t.ExpireAfter)
	case t.Tick <= 0:
		return fmt.Errorf("invalid Times.Tick %v: must be positive", t.Tick)
	case t.ExpireAfter < minExpireAfter:
		return fmt.Errorf("invalid Times.ExpireAfter %v: must be at least %v for Times.Lease %v", t.ExpireAfter, minExpireAfter, t.Lease)
	case t.Lease < minLease:
		return fmt.Errorf("invalid Times.Lease %v: must be at least %v to outlast a failover", t.Lease, minLease)
	case t.Renew > t.Lease/4:
		return fmt.Errorf("invalid Times.Renew %v: must be at most %v (a quarter of Times.Lease)", t.Renew, t.Lease/4)
	}
	return nil
}

func (n *Node) times() Times { return TimesOf(n.state().Cluster.Profile) }

const (
	renewTimeout = 2 * time.Second
	// maxRenewals limits the concurrent renewals. It is high enough that stuck calls cannot delay later renewals.
	maxRenewals = 8
)

type renewRequest struct {
	Lease   wire.LeaseID `json:"lease"`
	Applied uint64       `json:"applied"` // last log index that the node has applied
	Server  string       `json:"server"`
	Profile uint8        `json:"profile,omitempty"` // the profile whose lease the node asks for
}

// renewLoop renews a lease periodically. It returns ErrLeaseOver when the cluster has ended the lease, or when the
// node gives the lease up because its table is stuck.
func (n *Node) renewLoop(ctx context.Context, id wire.LeaseID) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxRenewals)
	renew := func() { g.TryGo(func() error { return n.renewOnce(ctx, id) }) }
	g.Go(func() error { return n.renewAfterElections(ctx, renew) })
	for {
		tick := time.After(n.times().Renew) // the profile may change
		n.stall.observe(n.table.Index(), &n.holder)
		if n.LeaseID() == id && n.stalledFor() >= n.times().Lease {
			g.TryGo(func() error {
				n.log.Error("the table receives no changes, so this node gives up its lease; check its disk")
				n.holder.resign()
				return ErrLeaseOver
			})
		} else {
			renew()
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return cmp.Or(g.Wait(), ctx.Err())
		}
	}
}

// renewAfterElections calls renew as soon as a new leader is known. A leader grants nothing before its first commit, so the call
// is repeated with backoff, until a renewal is granted or the next regular one is due.
func (n *Node) renewAfterElections(ctx context.Context, renew func()) error {
	for changed := n.leaderChanged(); ; {
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
		changed = n.leaderChanged()
		elected := n.holder.Now()
		for wait := retryInterval; wait < n.times().Renew; wait *= 2 {
			if _, known := n.Leader(); !known {
				break
			}
			renew()
			attempt, cancel := context.WithTimeout(ctx, wait)
			_, err := n.holder.waitForRenewal(attempt, elected.Add(-1))
			if cancel(); err == nil {
				break
			}
		}
	}
}

// tableStall detects a node that reaches the leader but cannot apply its log, for example because its disk is full. Such a
// node would keep its backends, and never tell them about new rooms.
type tableStall struct {
	applied, leaders uint64 // the indexes of both tables at the last call of observe
	intervals        atomic.Int64
}

// observe counts the renewal intervals in which the leader's table advanced, while the local one was behind and did not. If
// the leader's table stands still too, no other node would serve the rooms better.
func (s *tableStall) observe(applied uint64, h *leaseHolder) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if applied != s.applied || applied >= h.index {
		s.intervals.Store(0)
	} else if h.index > s.leaders {
		s.intervals.Add(1)
	}
	s.applied, s.leaders = applied, h.index
}

func (n *Node) stalledFor() time.Duration {
	return time.Duration(n.stall.intervals.Load()) * n.times().Renew
}

// TableStuck reports whether the local table has stopped following the leader's for half a lease. The node gives up its lease
// after the other half.
func (n *Node) TableStuck() bool { return n.stalledFor() >= n.times().Lease/2 }

// renewOnce sends one renewal. It returns an error only if the lease has ended.
func (n *Node) renewOnce(ctx context.Context, id wire.LeaseID) (err error) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	sent := n.holder.Now()
	req := renewRequest{Lease: id, Applied: n.table.Index(), Server: n.state().Server, Profile: n.state().Cluster.Profile}
	var index uint64
	if n.leader.isLeader() {
		index, err = n.leader.handleRenew(ctx, n.selfPeer(), req)
	} else {
		index, err = callLeaderOrPeers(ctx, n, methodRenew, req)
	}
	switch {
	case err == nil:
		n.counts.renewals.Add(1)
		n.holder.extend(sent, TimesOf(req.Profile).Lease, index)
	case errors.Is(err, ErrLeaseOver):
		n.holder.resign()
		return ErrLeaseOver
	default:
		n.counts.renewalsFailed.Add(1)
		n.holder.recordFailure(sent, err)
	}
	return nil
}

// callLeaderOrPeers is like callLeader, but tries the voters and a few other peers if the leader is unknown or unreachable.
// A removed replica receives no more entries, so it cannot learn the current leader or the voters from Raft.
func callLeaderOrPeers[Req, Resp any](ctx context.Context, n *Node, method rpc.Method[Req, Resp], req Req) (Resp, error) {
	resp, err := callLeader(ctx, n, method, req)
	if !errors.Is(err, ErrNoLeader) {
		return resp, err
	}
	for _, addr := range possibleLeaders(n) {
		ctx, cancel := context.WithTimeout(ctx, renewTimeout)
		resp, err := method.Call(ctx, n.client, addr, "", req)
		cancel()
		if err == nil || errors.Is(err, ErrLeaseOver) {
			return resp, err
		}
	}
	return resp, err
}

// possibleLeaders returns the addresses of the voters and of sampledNonVoters random other peers, in random order. With all peers,
// every node would connect to every other during an election.
func possibleLeaders(n *Node) []string {
	roles, isVoter := n.roles(), map[string]bool{}
	for node, p := range n.state().Peers {
		if roles[node] == "voter" {
			isVoter[p.Addr], isVoter[n.addrOf(node)] = true, true
		}
	}
	addrs, others := n.peerAddrs(), 0
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return slices.DeleteFunc(addrs, func(addr string) bool {
		if !isVoter[addr] {
			others++
		}
		return !isVoter[addr] && others > sampledNonVoters
	})
}

// CatchUp waits until the local table has every change that was acknowledged before the call.
// Unlike Barrier, it adds no traffic: it waits for the next lease renewal, whose response includes the leader's index.
func (n *Node) CatchUp(ctx context.Context) error {
	index, err := n.holder.waitForRenewal(ctx, n.holder.Now())
	if err != nil {
		return err
	}
	return n.table.WaitIndex(ctx, index)
}

// leaseHolder tracks the deadline of this node's lease, measured from when the last granted renewal was sent.
type leaseHolder struct {
	lease.Deadline

	mu       sync.Mutex
	resigned bool      // the holder ignores granted renewals
	sentAt   time.Time // send time of the newest granted renewal
	index    uint64    // the leader's table index at the newest granted renewal
	failure  error     // why a renewal has failed that was sent after sentAt, or nil
	extended condition
}

// extend moves the deadline forward after a granted renewal. It never shortens the lease, because responses may arrive out
// of order.
func (h *leaseHolder) extend(sent time.Time, duration time.Duration, index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if sent.After(h.sentAt) && !h.resigned {
		h.Extend(sent, duration)
		h.sentAt, h.index, h.failure = sent, index, nil
		h.extended.broadcast()
	}
}

func (h *leaseHolder) recordFailure(sent time.Time, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if sent.After(h.sentAt) {
		h.failure = err
	}
}

func (h *leaseHolder) lastFailure() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}

func (h *leaseHolder) hasResigned() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.resigned
}

// waitForRenewal waits until a renewal sent after the given time is granted, and returns the leader's table index.
func (h *leaseHolder) waitForRenewal(ctx context.Context, after time.Time) (index uint64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for err == nil && !h.sentAt.After(after) {
		err = h.extended.wait(ctx, &h.mu)
	}
	return h.index, err
}

// resign ends the lease early, and returns the time that it had left.
func (h *leaseHolder) resign() (left time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	left, h.resigned = h.Left(), true
	h.End()
	return left
}

// resume undoes resign. The lease is valid again after the next renewal.
func (h *leaseHolder) resume() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.resigned = false
}
