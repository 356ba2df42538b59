package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	evacuateInterval = 500 * time.Millisecond
	// evacuateMoves is the number of rooms of one backend that move at a time.
	evacuateMoves = 32
)

// evacuator moves the rooms of this node's backends that report wire.LoadFailed. Empty rooms move when a client joins.
type evacuator struct{ n *node }

func (e evacuator) run(ctx context.Context) error {
	var running ratelimit.Quota[wire.BackendID]
	var wg sync.WaitGroup
	defer wg.Wait()
	for tick := time.Tick(evacuateInterval); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		for _, id := range e.n.cluster.Table().BackendsAt(e.n.cluster.LeaseID()) {
			if e.load(id) == wire.LoadFailed && running.Acquire(id, 1) {
				wg.Go(func() {
					defer running.Release(id)
					e.evacuate(ctx, id)
				})
			}
		}
	}
}

func (e evacuator) load(id wire.BackendID) uint32 {
	load, _, _ := e.n.cluster.Load(id)
	return load
}

func (e evacuator) evacuate(ctx context.Context, id wire.BackendID) {
	from, _ := e.n.cluster.Table().Backend(id)
	rooms := e.n.router.HostedRooms(id)
	hasTarget := slices.ContainsFunc(e.n.cluster.Table().Candidates(from.App, nil), func(c placement.Candidate) bool {
		return !c.Draining && e.load(c.ID) < wire.LoadDegraded
	})
	// Without a leader, a move would pause the room and then fail.
	if len(rooms) == 0 || !hasTarget || e.n.checkMoveLevel() != nil || e.n.cluster.Barrier(ctx) != nil {
		return
	}
	var moves errgroup.Group
	moves.SetLimit(evacuateMoves)
	for _, room := range rooms {
		moves.Go(func() error { return e.move(ctx, from, room) })
	}
	if err := moves.Wait(); err != nil && ctx.Err() == nil {
		e.n.log.Warn("a room failed to leave a backend that cannot serve it", "app", from.App.String(), "backend", uint64(id), "err", err)
	}
}

// move does nothing if the backend has recovered, or no healthy backend can take the room.
func (e evacuator) move(ctx context.Context, from placement.Backend, room wire.RoomID) error {
	row, _ := e.n.cluster.Table().Lookup(from.App, room)
	to, err := e.n.chooseTarget(from, row)
	if err != nil || row.Backend != from.ID || row.Pending || e.load(from.ID) != wire.LoadFailed || e.load(to.ID) >= wire.LoadDegraded {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	if row.Tentative { // only a firm row can be transferred
		if err := e.n.cluster.Confirm(ctx, from.App, room, row.Epoch); err != nil {
			return err
		}
	}
	q := edge.MoveRequest{Epoch: row.Epoch, To: to.ID, Cause: "failed", DiscardState: true}
	q.App, q.ID = from.App, room
	return e.n.router.MoveRoom(ctx, q, e.n.handOver)
}
