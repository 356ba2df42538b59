package moves

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file connects the homecoming to the cluster.

// ReturnHome moves the rooms of this node's backends back to their named homes, until ctx ends.
func (m *Dispatcher) ReturnHome(ctx context.Context) error {
	h := newHomecoming(&localHost{mover: m, away: awayRooms{table: m.Cluster.Table()}}, m.Log)
	m.homecoming.Store(h)
	defer h.workers.Wait()
	for tick := time.Tick(returnInterval); chans.Wait(ctx, tick); {
		h.step(ctx)
	}
	return nil
}

// ReturnFailure returns why this node's recent attempt to return a room to its home has failed, or nil.
func (m *Dispatcher) ReturnFailure(key room.Key) error {
	if h := m.homecoming.Load(); h != nil {
		return h.lastFailure(key)
	}
	return nil
}

// CannotSave reports whether a backend has a tunnel to this node, and would lose the state of a room that moves.
func (m *Dispatcher) CannotSave(id wire.BackendID) bool {
	t := m.Router.Owner().Tunnel(id)
	return t != nil && !tunnel.SavesRooms(t.Conn)
}

// localHost implements host for this node.
type localHost struct {
	mover *Dispatcher
	away  awayRooms
}

// exiles puts the rooms with sessions or requests first.
func (l *localHost) exiles() []exile {
	m := l.mover
	var used, empty []exile
	for backend, exiles := range l.away.update(m.Cluster.LeaseID()) {
		if m.Router.Owner().Tunnel(backend) == nil || m.CannotSave(backend) {
			continue
		}
		isUsed := map[room.Key]bool{}
		for _, r := range m.Router.Owner().Rooms(backend) {
			isUsed[r.Key] = true
		}
		for _, e := range exiles {
			if isUsed[e.Key] {
				used = append(used, e)
			} else {
				empty = append(empty, e)
			}
		}
	}
	return append(used, empty...)
}

func (l *localHost) healthy(r appRegion) (healthy []attachment) {
	for _, b := range l.mover.Cluster.Table().Backends(r.app) {
		if b.Region == r.region && !b.Gone && !b.Draining && l.mover.load(b.ID) < wire.LoadDegraded {
			healthy = append(healthy, attachment{b.ID, b.Gen})
		}
	}
	return healthy
}

func (l *localHost) target(e exile, among []wire.BackendID, arriving map[wire.BackendID]int) wire.BackendID {
	m := l.mover
	barred := m.stays.barred(e.Key)
	candidates := slices.DeleteFunc(m.Cluster.Loads.Candidates(e.App), func(c placement.Candidate) bool {
		return !slices.Contains(among, c.ID) || slices.Contains(barred, c.ID)
	})
	for i := range candidates {
		candidates[i].Pending = arriving[candidates[i].ID]
	}
	row, _ := m.Cluster.Table().Lookup(e.App, e.ID)
	targets, _ := m.homeTargetsAmong(candidates, placement.Room{App: e.App, Room: e.ID, Row: row}, e.home)
	needs := m.Cluster.Table().Needs(e.App, e.ID)
	return targets.Choose(placement.Inputs{Needs: placement.Needs{Version: row.Version, AppStore: needs.AppStore}})
}

func (l *localHost) move(ctx context.Context, e exile, to wire.BackendID) (awaitLoad func() error, err error) {
	m := l.mover
	moveCtx, cancel := context.WithTimeout(ctx, Timeout+tunnel.MaxFinishTime)
	defer cancel()
	if err := l.awaitGoodMoment(moveCtx, e); err != nil {
		return nil, fmt.Errorf("%w: %w", errNotNow, err)
	}
	q := owner.MoveRequest{Key: e.Key, Epoch: e.epoch, To: to, Cause: "home", CutsNothing: true}
	if err := m.Router.Owner().Move(moveCtx, q, m.HandOver); err != nil {
		return nil, err
	}
	return func() error {
		ctx, cancel := context.WithTimeout(ctx, Timeout)
		defer cancel()
		return m.AwaitArrival(ctx, q)
	}, nil
}

func (l *localHost) awaitGoodMoment(ctx context.Context, e exile) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if err := l.mover.Router.Owner().AwaitQuickRequests(ctx, e.Key); err != nil {
		return err
	}
	return l.mover.Cluster.Barrier(ctx) // without a leader, the move would pause the room and then fail
}
