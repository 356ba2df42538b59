package moves

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	evacuateInterval = 500 * time.Millisecond
	// evacuateMoves is the number of rooms of one backend that move at a time.
	evacuateMoves = 32
)

// Evacuate moves the rooms of this node's backends that report wire.LoadFailed, until ctx ends. Empty rooms move when a
// client joins.
func (m *Mover) Evacuate(ctx context.Context) error {
	var running ratelimit.Quota[wire.BackendID]
	var wg sync.WaitGroup
	defer wg.Wait()
	for tick := time.Tick(evacuateInterval); chans.Wait(ctx, tick); {
		for _, id := range m.Cluster.Table().BackendsAt(m.Cluster.LeaseID()) {
			if m.load(id) == wire.LoadFailed && running.Acquire(id, 1) {
				wg.Go(func() {
					defer running.Release(id)
					m.evacuateBackend(ctx, id)
				})
			}
		}
	}
	return nil
}

func (m *Mover) load(id wire.BackendID) uint32 {
	load, _, _ := m.Cluster.Loads.Of(id)
	return load
}

func (m *Mover) evacuateBackend(ctx context.Context, id wire.BackendID) {
	from, _ := m.Cluster.Table().Backend(id)
	rooms := m.Router.Owner().Rooms(id)
	hasTarget := slices.ContainsFunc(m.Cluster.Loads.Candidates(from.App), func(c placement.Candidate) bool {
		return !c.Draining && c.ReportedLoad < wire.LoadDegraded
	})
	// Without a leader, a move would pause the room and then fail.
	if len(rooms) == 0 || !hasTarget || m.Cluster.Table().Level() < placement.TransferLevel || m.Cluster.Barrier(ctx) != nil {
		return
	}
	var moves errgroup.Group
	moves.SetLimit(evacuateMoves)
	for _, room := range rooms {
		moves.Go(func() error { return m.evacuateRoom(ctx, from, room.ID) })
	}
	if err := moves.Wait(); err != nil && ctx.Err() == nil {
		m.Log.Warn("a room failed to leave a backend that cannot serve it", "app", from.App.String(), "backend", uint64(id), "err", err)
	}
}

// evacuateRoom does nothing if the backend has recovered, or no healthy backend can take the room.
func (m *Mover) evacuateRoom(ctx context.Context, from placement.Backend, room wire.RoomID) error {
	row, _ := m.Cluster.Table().Lookup(from.App, room)
	to, err := m.ChooseTarget(from, row)
	if err != nil || row.Backend != from.ID || row.Pending || m.load(from.ID) != wire.LoadFailed || m.load(to.ID) >= wire.LoadDegraded {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if row.Tentative { // only a firm row can be transferred
		if err := m.Cluster.Confirm(ctx, from.App, room, row.Epoch); err != nil {
			return err
		}
	}
	q := owner.MoveRequest{Epoch: row.Epoch, To: to.ID, Cause: "failed", DiscardState: true}
	q.App, q.ID = from.App, room
	return m.Router.Owner().Move(ctx, q, m.handOver)
}
