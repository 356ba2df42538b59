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
// placement.ShortLeasesLevel shortens the leases of multi-region in the same two steps, through the state ShorteningLeases.

// Profile reads and changes the cluster's profile, which selects the timeouts for one region or for several.
type Profile struct {
	leader   *Leader
	proposer *Proposer
	keeper   *leaseKeeper
}

// ProfileOf returns the Profile of a node.
func ProfileOf(n *Node) Profile { return Profile{n.leader, n.Proposer, n.keeper} }

// Chosen returns the profile that is set for the cluster: placement.OneRegion or placement.MultiRegion.
func (p Profile) Chosen() uint8 { return p.leader.profile().ChosenProfile() }

// NeedsRestart reports whether Raft and gossip still run with the timeouts of another profile. Their libraries read some timeouts only
// at the start.
func (p Profile) NeedsRestart() bool {
	r := p.leader.replica()
	return r != nil && p.keeper.holder.leaseID() != 0 && r.Timing() != raftTiming(p.Chosen())
}

// Set commits a new profile for the cluster, and waits until the local table has it. A change from multi-region to one-region also waits
// until the longer leases have run out. Set fails if the previous change of the leases is not finished.
func (p Profile) Set(ctx context.Context, profile uint8) error {
	err := outcomeError(p.proposer.commit(ctx, &placement.SetProfile{Profile: profile}))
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

// profile returns a ClusterInfo with the profile that is in force: the table's, or below placement.ProfileLevel the one in this node's
// state file. The table may then have another profile, if an earlier release has restored the snapshot of another cluster.
func (l *Leader) profile() placement.ClusterInfo {
	if l.table.Level() < placement.ProfileLevel {
		return placement.ClusterInfo{Profile: l.state.get().Cluster.Profile}
	}
	return l.table.Cluster()
}

// keepProfile is a SetProfile command that writes the profile in force into the table. It follows a RaiseLevel in the same log entry,
// so that raising the feature level does not change the profile.
type keepProfile struct{ placement.SetProfile }

func (*keepProfile) NeedsLevel() uint16 { return 0 }

// raiseLevelCommands returns the commands of the log entry that raises the feature level. If the table has another profile than the one in
// force, and level reaches placement.ProfileLevel, they also write the profile in force into the table.
func (l *Leader) raiseLevelCommands(level uint16) []placement.Command {
	var cmds []placement.Command
	if inForce := l.profile().Profile; level >= placement.ProfileLevel && inForce != l.table.Cluster().Profile {
		// Set the profile before raising the level further, because the effect of the higher levels depends on the profile.
		cmds = append(cmds, &placement.RaiseLevel{Level: placement.ProfileLevel}, &keepProfile{placement.SetProfile{Profile: inForce}})
	}
	return append(cmds, &placement.RaiseLevel{Level: level})
}

// expireAfter returns the time without a renewal after which the leader ends a lease. It is the profile's Times.ExpireAfter, or that of
// longLeaseTimes during a change to shorter leases, so that it outlasts every lease that a node may hold.
func (l *Leader) expireAfter() time.Duration {
	level := l.table.Level() // read first, because the entry that raises it also begins the change of the leases
	if profile := l.profile(); !profile.HasLongerLeases() {
		return timesAt(profile.Profile, level).ExpireAfter
	}
	return longLeaseTimes.ExpireAfter
}

// asksTooMuch reports whether a node asks to renew an open lease for longer than the profile allows. Such a node's table is behind.
func (l *Leader) asksTooMuch(req renewRequest) bool {
	_, open := l.table.Lease(req.Lease)
	return open && req.lease() > timesAt(l.profile().ChosenProfile(), l.table.Level()).Lease
}

// finishProfileLoop watches for a change to shorter leases until ctx ends. It then waits in this term until all longer leases have expired,
// and commits FinishProfile, the second step of the change.
func (l *Leader) finishProfileLoop(ctx context.Context, term uint64) {
	for ctx.Err() == nil {
		wait := checkInterval
		leaving := l.table.Cluster().HasLongerLeases()
		if leaving {
			wait = longLeaseTimes.ExpireAfter
		}
		if !chans.Sleep(ctx, wait) || !leaving {
			continue
		}
		if _, err := l.commitInTerm(ctx, term, &placement.FinishProfile{}); err != nil && ctx.Err() == nil {
			l.log.Warn("finishing the change of the profile failed; retrying", "err", err)
		}
	}
}
