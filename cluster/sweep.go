package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// minAbsentSweeps is the number of sweeps that a node must go without a lease before the leader removes the node. The
	// delay gives nodes time to rejoin after the whole cluster was stopped.
	minAbsentSweeps = 5
	// minLiveVoters is the number of voters that must be live before the leader removes a dead voter.
	minLiveVoters = 3
)

// A sweeper proposes time-based changes, such as expiring rows, because the table has no clock. The leader creates
// a new sweeper for each term, so the sweeper's timers restart after an election.
//
// It leaves token keys and bans alone, since a wrong clock would erase them. They are removed only when their space is needed.
type sweeper struct {
	*Leader
	term        uint64
	goneSince   map[wire.BackendID]time.Time
	absentSince map[string]time.Time

	oldestLease  wire.LeaseID
	oldestSince  time.Time
	orphansSwept bool // tentative rows older than oldestLease have been removed

	level      uint16 // the feature level that all nodes have supported since levelSince
	levelSince time.Time
}

func (s *sweeper) sweep(ctx context.Context) error {
	now := s.cfg.Now()
	for _, step := range []func(context.Context, time.Time) error{
		s.sweepRows, s.invites.removeExpired, s.raiseLevel, s.forgetNodes,
	} {
		if err := step(ctx, now); err != nil {
			return err
		}
	}
	return nil
}

// sweepRows removes the free rows of apps that are being deleted, and rows that have been free or orphaned for Config.FreeRowTTL within
// this term. A tentative row is orphaned if it predates every open lease.
func (s *sweeper) sweepRows(ctx context.Context, now time.Time) error {
	goneSince := map[wire.BackendID]time.Time{}
	expired := map[wire.BackendID]bool{}
	for _, b := range s.table.GoneBackends() {
		goneSince[b.ID] = cmp.Or(s.goneSince[b.ID], now)
		if now.Sub(goneSince[b.ID]) >= s.cfg.FreeRowTTL {
			expired[b.ID] = true
		}
	}
	s.goneSince = goneSince

	deleting := map[wire.AppID]bool{}
	for _, a := range s.table.DeletingApps() {
		deleting[a.ID] = true
	}
	orphans := s.orphansDue(now)
	if len(expired) == 0 && len(deleting) == 0 && !orphans {
		return nil
	}

	err := s.proposer.removeRows(ctx, func(row *placement.Room) bool {
		if row.Free && (expired[row.Backend] || deleting[row.App]) {
			return true
		}
		return orphans && row.Tentative && row.Epoch.Index() < uint64(s.oldestLease)
	})
	s.orphansSwept = s.orphansSwept || orphans && err == nil
	return err
}

func (s *sweeper) orphansDue(now time.Time) bool {
	open := s.table.Leases()
	if len(open) == 0 {
		return false
	}
	if open[0].ID != s.oldestLease {
		s.oldestLease, s.oldestSince = open[0].ID, now
		s.orphansSwept = false
	}
	return !s.orphansSwept && now.Sub(s.oldestSince) >= s.cfg.FreeRowTTL
}

// raiseLevel raises the feature level to the highest that all nodes support, once all have supported it for Config.RaiseLevelAfter. It
// does not raise the level while any node with a replica has no lease.
func (s *sweeper) raiseLevel(ctx context.Context, now time.Time) error {
	if err := s.serversLock.Acquire(ctx, 1); err != nil { // keeps nodes from joining between the check and the commit
		return err
	}
	defer s.serversLock.Release(1)

	level := s.cfg.Level
	for _, lease := range s.table.Leases() {
		level = min(level, lease.Level)
	}
	if absent, _ := s.absentNodes(); len(absent) > 0 {
		level = 0 // an absent node may return with any version
	}
	if level != s.level {
		s.level, s.levelSince = level, now
	}

	if level <= s.table.Level() || now.Sub(s.levelSince) < s.cfg.RaiseLevelAfter {
		return nil
	}
	if _, err := s.commitInTerm(ctx, s.term, &placement.RaiseLevel{Level: level}); err != nil {
		return err
	}
	s.log.Info("the feature level was raised, since every node supports it", "feature_level", level)
	return nil
}

// raiseLevelIfAlone raises the feature level at once to this node's, if no other node has a replica or a lease. Config.RaiseLevelAfter
// exists for rolling upgrades, and a development node seldom runs that long. The caller must hold serversLock.
func (l *Leader) raiseLevelIfAlone(ctx context.Context, term uint64) error {
	isOfPeer := func(lease placement.Lease) bool { return lease.Node != l.cfg.NodeID }
	if l.table.Level() >= l.cfg.Level || len(l.replica().Servers()) > 1 || slices.ContainsFunc(l.table.Leases(), isOfPeer) {
		return nil
	}
	if _, err := l.commitInTerm(ctx, term, &placement.RaiseLevel{Level: l.cfg.Level}); err != nil {
		return fmt.Errorf("raise the feature level: %w", err)
	}
	l.log.Info("the feature level was raised, since this node is the only one", "feature_level", l.cfg.Level)
	return nil
}

// forgetNodes removes by force the nodes that have had no lease for Config.ForgetAfter, unless that is 0. It keeps revoked nodes, and keeps
// dead voters while fewer than minLiveVoters voters are live.
func (s *sweeper) forgetNodes(ctx context.Context, now time.Time) error {
	if s.cfg.ForgetAfter == 0 {
		return nil
	}

	absent, liveVoters := s.absentNodes()
	since := map[string]time.Time{}
	for node := range absent {
		since[node] = cmp.Or(s.absentSince[node], now)
	}
	s.absentSince = since

	for node, voter := range absent {
		info, _ := s.table.NodeInfo(node)
		ended := since[node]
		if info.Ended > 0 {
			// The table records when the lease ended, so a new leader does not count from zero. It only waits for minAbsentSweeps sweeps.
			ended = time.Unix(info.Ended, 0)
		}
		keep := voter && liveVoters < minLiveVoters || info.Revoked // removing a revoked node would let it join again
		if keep || now.Sub(ended) < s.cfg.ForgetAfter || now.Sub(since[node]) < minAbsentSweeps*s.cfg.SweepInterval {
			continue
		}
		s.log.Warn("removing a node that has had no lease for too long",
			"peer", node, "for", now.Sub(ended).Round(time.Second), "limit", s.cfg.ForgetAfter)
		if err := s.removeNode(ctx, removeRequest{Mode: removeForce, Node: node}); err != nil {
			return err
		}
	}
	return nil
}

// absentNodes returns the nodes that have a replica but no lease, as a map from node ID to whether the node votes. It also
// returns the number of voters that still have a lease.
func (s *sweeper) absentNodes() (isVoter map[string]bool, liveVoters int) {
	isVoter = map[string]bool{}
	for _, server := range s.replica().Servers() {
		isVoter[nodeOf(server.ID)] = server.Voter
	}
	for _, lease := range s.table.Leases() {
		if isVoter[lease.Node] {
			liveVoters++
		}
		delete(isVoter, lease.Node)
	}
	return isVoter, liveVoters
}
