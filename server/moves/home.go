package moves

import (
	"context"
	"slices"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file finds the backends in a room's home, and changes the home when an operator moves the room.

// HomeTargets returns the backends in a room's home that may take it from its backend, or the reason why there is none.
func (m *Dispatcher) HomeTargets(r placement.Room, home string) (cluster.Candidates, admin.Obstacle) {
	return m.homeTargetsAmong(m.Cluster.Loads.Candidates(r.App), r, home)
}

// homeTargetsAmong overwrites all.
func (m *Dispatcher) homeTargetsAmong(all cluster.Candidates, r placement.Room, home string) (cluster.Candidates, admin.Obstacle) {
	table := m.Cluster.Table()
	from, _ := table.Backend(r.Backend)
	isNative := func(c placement.Candidate) bool {
		backend, _ := table.Backend(c.ID)
		return backend.Native
	}
	conditions := []struct {
		obstacle admin.Obstacle
		holds    func(placement.Candidate) bool
	}{
		{admin.ObstacleNoBackend, func(c placement.Candidate) bool { return c.Region == home }},
		{admin.ObstacleLegacy, isNative},
		{admin.ObstacleVersion, func(c placement.Candidate) bool { return !r.VersionRequired || c.Version == r.Version }},
		{admin.ObstacleStore, func(c placement.Candidate) bool { return from.Store == 0 || c.Store == from.Store }},
		{admin.ObstacleDraining, func(c placement.Candidate) bool { return !c.Draining }},
		{admin.ObstacleUnhealthy, func(c placement.Candidate) bool { return c.ReportedLoad < wire.LoadDegraded }},
		{admin.ObstacleFull, func(c placement.Candidate) bool { return c.HasCapacity() }},
	}
	for _, condition := range conditions {
		all = slices.DeleteFunc(all, func(c placement.Candidate) bool { return !condition.holds(c) })
		if len(all) == 0 {
			return nil, condition.obstacle
		}
	}
	return all, ""
}

// handOverWithHome returns a HandOver that also makes the target's region the home of the room with the given epoch. It does so between
// the save and the transfer, so a move that is refused changes no home, and the room never runs on the target with its old one.
func (m *Dispatcher) handOverWithHome(epoch wire.Epoch) func(context.Context, owner.Handover) error {
	return func(ctx context.Context, q owner.Handover) error {
		if err := m.HandOver(ctx, q); err != nil || q.Probe {
			return err
		}
		table := m.Cluster.Table()
		to, _ := table.Backend(q.To)
		if table.Level() < placement.HomesLevel || to.Region == "" || to.Region == table.Home(q.App, q.ID).Region {
			return nil
		}
		home := placement.Home{Region: to.Region, Source: placement.HomeOfOperator}
		return m.Cluster.SetHomes(ctx, []placement.SetHome{{App: q.App, Room: q.ID, Epoch: epoch, Home: home}})
	}
}
