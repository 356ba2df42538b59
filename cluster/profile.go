package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
)

// This file changes the profile of a running cluster. Each renewal names the profile whose lease the node will assume, and the leader
// rejects a longer lease than its table allows. A change to longer leases needs one step, because the leader's table determines both
// the leases that it grants and the limit at which it expires them.
//
// A change to shorter leases needs two steps. In the state LeavingMultiRegion, the leader grants short leases but keeps the long
// limit. It commits the second step after it has seen that state for the long limit in its own term. Every long lease counts from a
// request that was sent before this wait began, whichever leader granted it:
//   - This leader read its table after the request arrived.
//   - An earlier leader was confirmed after the request arrived.
//   - A later leader has the state LeavingMultiRegion, and so grants no long lease.
//
// The table rejects a return from that state, which keeps the wait valid.
//
// Converting a table from below placement.ShortLeasesLevel takes the same two steps, through the state ShorteningLeases, because a
// partitioned node of the old version may still hold a lease of 12 s.

// interimExpireAfter replaces Times.ExpireAfter between the two steps. It outlasts every lease that a node may hold.
const interimExpireAfter = 13500 * time.Millisecond

// Profile reads and changes the cluster's profile, which selects the timeouts for one region or for several.
type Profile struct {
	chosen   func() uint8
	leader   *Leader
	proposer *Proposer
	keeper   *leaseKeeper
}

// ProfileOf returns the Profile of a node.
func ProfileOf(n *Node) Profile { return Profile{n.profile, n.leader, n.Proposer, n.keeper} }

// Chosen returns the profile that is set for the cluster: placement.OneRegion or placement.MultiRegion.
func (p Profile) Chosen() uint8 { return p.chosen() }

// NeedsRestart reports whether Raft and gossip still run with the timeouts of another profile. Their libraries read some timeouts only
// at the start.
func (p Profile) NeedsRestart() bool {
	r := p.leader.replica()
	return r != nil && p.keeper.holder.leaseID() != 0 && r.Timing() != raftTiming(p.Chosen())
}

// Set commits a new profile for the cluster, and waits until the local table has it. A change from multi-region to one-region also waits
// until the longer leases have run out. Set fails if the previous change of the leases is not finished.
func (p Profile) Set(ctx context.Context, profile uint8) error {
	err := outcomeError(p.proposer.commitOnce(ctx, &placement.SetProfile{Profile: profile}))
	if errors.Is(err, placement.ErrStale) {
		err = errors.New("the last change of the leases is not finished; retry in 15 seconds")
	}
	if err == nil {
		err = p.keeper.catchUp(ctx)
	}
	for err == nil && p.proposer.table.Cluster().Profile == placement.LeavingMultiRegion {
		chans.Sleep(ctx, leaseCheckInterval)
		err = ctx.Err()
	}
	return wrapf(err, "set profile")
}

func raftTiming(profile uint8) consensus.Timing {
	if profile == placement.MultiRegion {
		return consensus.MultiRegion()
	}
	return consensus.OneRegion()
}

// profile returns the cluster's chosen profile. It uses the state file until the node has joined, because the table may be empty or old.
func (n *Node) profile() uint8 {
	if n.LeaseID() == 0 {
		return n.state.get().Cluster.Profile
	}
	return n.table.Cluster().ChosenProfile()
}

// expireAfter returns the time without a renewal after which the leader ends a lease.
func (l *Leader) expireAfter() time.Duration {
	info := l.table.Cluster()
	if info.HasLongerLeases() {
		return interimExpireAfter
	}
	return TimesOf(info.Profile).ExpireAfter
}

// asksTooMuch reports whether a node asks to renew an open lease for longer than the profile allows. Such a node's table is behind.
func (l *Leader) asksTooMuch(req renewRequest) bool {
	_, open := l.table.Lease(req.Lease)
	missedConversion := req.Profile == placement.MultiRegion && req.Level < placement.ShortLeasesLevel
	return open && (missedConversion || req.lease() > TimesOf(l.table.Cluster().ChosenProfile()).Lease)
}

// finishProfileLoop watches for a change to shorter leases until ctx ends. It then waits in this term until all longer leases have expired,
// and commits FinishProfile, the second step of the change.
func (l *Leader) finishProfileLoop(ctx context.Context, term uint64) {
	for ctx.Err() == nil {
		wait := checkInterval
		leaving := l.table.Cluster().HasLongerLeases()
		if leaving {
			wait = interimExpireAfter
		}
		if !chans.Sleep(ctx, wait) || !leaving {
			continue
		}
		if _, err := l.commitInTerm(ctx, term, &placement.FinishProfile{}); err != nil && ctx.Err() == nil {
			l.log.Warn("finishing the change of the profile failed; retrying", "err", err)
		}
	}
}
