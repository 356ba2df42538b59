package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Times holds the lease timing of a cluster profile.
type Times struct {
	Renew       time.Duration // interval between renewals
	Lease       time.Duration // lease duration on the node, measured from when it sent the renewal
	ExpireAfter time.Duration // lease duration on the leader, measured from when it received the renewal
	Tick        time.Duration // time allowed until Raft's next request to the voters, whose answers confirm the leadership
	Stall       time.Duration // a node gives up its lease if its table stands still this long while the leader's table changes
	HandOver    time.Duration // age of most voters' renewals at which the leader hands over; the rest of Lease must suffice for that

	FailOver     time.Duration // time allowed for electing a new leader
	RoundTrip    time.Duration // upper bound for the round trip of a renewal, including the wait for a tick
	BackendRenew time.Duration // part of Lease that is reserved for renewing backend leases
}

// TimesOf returns the lease timing of a profile.
func TimesOf(profile uint8) Times {
	if profile == placement.MultiRegion {
		return Times{
			Renew: 750 * time.Millisecond, Lease: 7800 * time.Millisecond, ExpireAfter: 9 * time.Second, Tick: 250 * time.Millisecond,
			FailOver: 3600 * time.Millisecond, RoundTrip: 700 * time.Millisecond, BackendRenew: time.Second, Stall: 12 * time.Second,
			HandOver: 3600 * time.Millisecond,
		}
	}
	return Times{
		Renew: 750 * time.Millisecond, Lease: 6 * time.Second, ExpireAfter: 7500 * time.Millisecond, Tick: 250 * time.Millisecond,
		FailOver: 3 * time.Second, RoundTrip: 300 * time.Millisecond, BackendRenew: 600 * time.Millisecond, Stall: 6 * time.Second,
		HandOver: 3 * time.Second,
	}
}

// Validate returns an error if the timing is unsafe. A lease must expire on its node before it expires on the leader, survive a failover,
// and last for at least four renewal intervals. Renew and Tick must be positive.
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
	Level   uint16       `json:"level,omitempty"`   // the node's highest feature level; a leader rejects multi-region without it
	// AgeMillis is the age of the node's last granted renewal. It shows the leader whether its answers arrive.
	AgeMillis uint32 `json:"age_ms,omitempty"`
}

// lease returns how long the node will hold its lease if the request is granted.
func (r renewRequest) lease() time.Duration { return TimesOf(r.Profile).Lease }

// leaseKeeper renews this node's lease at the leader, and gives it up if the local table is stuck.
type leaseKeeper struct {
	holder   *leaseHolder
	table    *placement.Table
	state    *stateStore
	roster   *roster
	leader   *Leader
	selfPeer func() nodeport.Peer
	log      *slog.Logger

	stall tableStall
	stats metrics.NodeLease
}

// renewLoop renews this node's lease periodically and after each election, until ctx ends. It returns ErrLeaseOver when the cluster has
// ended the lease, or after it has given the lease up because the local table is stuck.
func (k *leaseKeeper) renewLoop(ctx context.Context, id wire.LeaseID) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxRenewals)
	renew := func() { g.TryGo(func() error { return k.renewOnce(ctx, id, k.askLeader) }) }
	g.Go(func() error { return k.renewAfterElections(ctx, renew) })

	for {
		tick := time.After(k.state.times().Renew) // the profile may change
		k.stall.observe(k.table.Index(), k.holder)
		if k.holder.leaseID() == id && k.stalledFor() >= k.state.times().Stall {
			g.TryGo(func() error {
				k.log.Error("the table receives no changes, so this node gives up its lease; " +
					"check its disk, and that the leader can connect to its node port")
				k.holder.resign()
				return ErrLeaseOver
			})
		} else {
			renew()
		}
		if !chans.Wait(ctx, tick) {
			return cmp.Or(g.Wait(), ctx.Err())
		}
	}
}

// renewAfterElections calls renew as soon as a new leader is known, each time until ctx ends. A leader grants nothing before its first
// commit, so the call is repeated with backoff until a renewal is granted, for at most twice Times.RoundTrip.
func (k *leaseKeeper) renewAfterElections(ctx context.Context, renew func()) error {
	for changed := k.roster.leaderChanged(); chans.Wait(ctx, changed); {
		changed = k.roster.leaderChanged()
		elected := k.holder.Now()
		var wait time.Duration
		for k.holder.Now().Sub(elected) < 2*k.state.times().RoundTrip {
			if _, known := k.roster.leader(); !known {
				break
			}
			renew()

			wait = backoff.Next(wait, retryInterval, 4*retryInterval)
			attempt, cancel := context.WithTimeout(ctx, wait)
			_, err := k.holder.waitForRenewal(attempt, elected.Add(-1))
			cancel()
			if err == nil || ctx.Err() != nil { // once ctx has ended, no attempt waits, and the loop would spin
				break
			}
		}
	}
	return ctx.Err()
}

// tableStall counts how long this node's table has not followed the leader's. It detects a node that reaches the leader but cannot apply
// the log, for example because its disk is full. Such a node would keep its backends, and never tell them about new rooms.
type tableStall struct {
	applied   atomic.Uint64 // the index of the local table at the last call of observe
	leaders   uint64        // the index of the leader's table at the last call of observe
	intervals atomic.Int64
}

// observe counts the renewal intervals in which the leader's table advanced, while the local table was behind and did not advance. The
// count resets when the local table advances or is current. An interval in which the leader's table stands still too does not count,
// because no other node would serve the rooms better.
func (s *tableStall) observe(applied uint64, h *leaseHolder) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if applied != s.applied.Load() || applied >= h.index {
		s.intervals.Store(0)
	} else if h.index > s.leaders {
		s.intervals.Add(1)
	}
	s.applied.Store(applied)
	s.leaders = h.index
}

func (k *leaseKeeper) stalledFor() time.Duration {
	if k.table.Index() != k.stall.applied.Load() { // the table has advanced since the last observation
		return 0
	}
	return time.Duration(k.stall.intervals.Load()) * k.state.times().Renew
}

// tableStuck reports whether the local table has stood still for at least half of Times.Stall while the leader's advanced. The node gives
// up its lease only after the whole of Times.Stall.
func (k *leaseKeeper) tableStuck() bool { return k.stalledFor() >= k.state.times().Stall/2 }

// askLeader sends a lease renewal to the leader, which may be this node. If this node loses the leadership meanwhile, askLeader passes
// the renewal on to the peers at once. It cannot rely on the renewal that follows each election, because Raft names the new leader only
// after it has stored the new term, and the disk may hang.
func (k *leaseKeeper) askLeader(ctx context.Context, req renewRequest) (index uint64, err error) {
	if k.leader.isLeader() {
		index, err = k.leader.handleRenew(ctx, k.selfPeer(), req)
		if !errors.Is(err, ErrNoLeader) || k.leader.isLeader() {
			return index, err
		}
	}
	return callLeaderOrPeers(ctx, k.roster, methodRenew, req)
}

// renewOnFreshConnection sends the leader an extra renewal of this node's lease on a new connection. After a few lost packets, TCP's
// backoff can silence the regular connection for longer than a lease, although the leader is reachable.
func (k *leaseKeeper) renewOnFreshConnection(ctx context.Context, leader string) {
	method := methodRenew
	method.Fresh = true
	ask := func(ctx context.Context, req renewRequest) (uint64, error) {
		return method.Call(ctx, k.roster.client, k.roster.addrOf(leader), leader, req)
	}
	_ = k.renewOnce(ctx, k.holder.leaseID(), ask) // renewLoop also learns that the lease has ended
}

// renewOnce sends one renewal of this node's lease through the function ask, and extends the lease if the renewal is granted. If the
// cluster has ended the lease, it gives the lease up and returns ErrLeaseOver. It records any other failure, and returns nil.
func (k *leaseKeeper) renewOnce(ctx context.Context, id wire.LeaseID, ask func(context.Context, renewRequest) (uint64, error)) error {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()

	// The lease counts from before the request, so that it ends here no later than at the leader, however long the answer takes.
	sent := k.holder.Now()
	req := renewRequest{Lease: id, Applied: k.table.Index(), Server: k.state.get().Server, Profile: k.state.get().Cluster.Profile}
	req.AgeMillis = uint32(k.sinceRenewal().Milliseconds())
	req.Level = placement.MaxLevel

	index, err := ask(ctx, req)
	switch {
	case err == nil:
		k.stats.Renewals.Add(1)
		k.holder.extend(sent, req.lease(), index)
	case errors.Is(err, ErrLeaseOver):
		k.holder.resign()
		return ErrLeaseOver
	default:
		k.stats.RenewalsFailed.Add(1)
		k.holder.recordFailure(sent, err)
	}
	return nil
}

// catchUp waits for the next renewal, whose response includes the leader's index, and then for the table to reach that index.
func (k *leaseKeeper) catchUp(ctx context.Context) error {
	index, err := k.holder.waitForRenewal(ctx, k.holder.Now())
	if err != nil {
		return err
	}
	return k.table.WaitIndex(ctx, index)
}

// sinceRenewal returns the time since this node sent its newest granted renewal, capped at Times.Lease. It returns Times.Lease if the
// node holds no valid lease.
func (k *leaseKeeper) sinceRenewal() time.Duration {
	h := k.holder
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.Held() {
		return k.state.times().Lease
	}
	return min(h.Now().Sub(h.sentAt), k.state.times().Lease)
}

// logLapses logs each expiry of the node's lease with its cause, and the renewal that ends the lapse. It ignores a lease that was given up.
func (k *leaseKeeper) logLapses(ctx context.Context) error {
	for chans.Sleep(ctx, max(k.holder.Left(), retryInterval)) {
		if k.holder.Held() || k.holder.hasResigned() {
			continue
		}

		expired := time.Now()
		except := ""
		if k.table.AnyAppServesWithoutQuorum() {
			except = ", except those of apps with --without-quorum serve"
		}
		k.log.Error("this node's lease has expired, so it passes no messages until a leader renews it"+except, "cause", k.describeLapse())
		if k.holder.Wait(ctx.Done()) {
			leader, _ := k.roster.leader()
			k.log.Info("this node's lease is renewed, and it passes messages again", "after", time.Since(expired).Round(time.Millisecond), "leader", leader)
		}
	}
	return ctx.Err()
}

// describeLapse explains to an operator why the node's renewals fail.
func (k *leaseKeeper) describeLapse() string {
	leader, known := k.roster.leader()
	switch err := k.holder.lastFailure(); {
	case err == nil:
		return "this process was paused or had no CPU time"
	case !known:
		return "no leader: the cluster has lost its quorum, or this node is cut off from it"
	case leader == k.roster.self:
		return "this node leads, but no majority of the voters confirms that"
	case errors.Is(err, ErrNoLeader):
		return "the leader " + leader + " is unreachable or has no quorum"
	default:
		return "renewal at the leader " + leader + ": " + describeCallError(err)
	}
}
