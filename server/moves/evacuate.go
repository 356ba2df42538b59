package moves

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file connects evacuations to the cluster.

var methodSettle = rpc.Method[settleRequest, struct{}]{Name: "settle", Bulk: true, Failures: unfitTarget}

// settleRequest tells the owner node of a target about a room that an evacuation has moved there.
type settleRequest struct {
	Move owner.MoveRequest
	Stay stay
}

// Evacuate moves the rooms of this node's backends that report wire.LoadFailed, until ctx ends. An empty room without a
// store moves only when a client joins, because its content may return with its backend.
func (m *Dispatcher) Evacuate(ctx context.Context) error {
	var running ratelimit.Quota[wire.BackendID]
	var wg sync.WaitGroup
	defer wg.Wait()
	for tick := time.Tick(evacuateInterval); chans.Wait(ctx, tick); {
		m.stays.sweep()
		for _, id := range m.Cluster.Table().BackendsAt(m.Cluster.LeaseID()) {
			t := m.Router.Owner().Tunnel(id)
			if t != nil && m.load(id) == wire.LoadFailed && running.Acquire(id, 1) {
				wg.Go(func() {
					defer running.Release(id)
					m.evacuateBackend(ctx, t)
				})
			}
		}
	}
	return nil
}

func (m *Dispatcher) load(id wire.BackendID) uint32 {
	load, _, _ := m.Cluster.Loads.Of(id)
	return load
}

func (m *Dispatcher) evacuateBackend(ctx context.Context, t *owner.Tunnel) {
	from, _ := m.Cluster.Table().Backend(t.Backend)
	firstWindow := 1
	if t.Conn.Features()&wire.FeatureProxy != 0 { // an agent loads a room without its server, so a step would prove nothing
		firstWindow = maxWindow
	}
	log := m.Log.With("app", from.App.String(), "backend", uint64(from.ID), "name", from.BackendName)
	newEvacuation(failedBackend{mover: m, app: from.App, id: from.ID, hasStore: t.HasStore()}, firstWindow, log).run(ctx)
}

// failedBackend implements source for a backend of this node.
type failedBackend struct {
	mover    *Dispatcher
	app      wire.AppID
	id       wire.BackendID
	hasStore bool
}

// load is 0 for a backend that has left this node, which ends its evacuation.
func (b failedBackend) load() uint32 {
	if b.mover.Router.Owner().Tunnel(b.id) == nil {
		return 0
	}
	return b.mover.load(b.id)
}

func (b failedBackend) key(id wire.RoomID) room.Key { return room.Key{App: b.app, ID: id} }

func (b failedBackend) rooms(ctx context.Context) ([]wire.RoomID, error) {
	cluster := b.mover.Cluster
	if entry, _ := cluster.Table().Backend(b.id); entry.Rows == 0 {
		return nil, nil
	}
	hasTarget := slices.ContainsFunc(cluster.Loads.Candidates(b.app), func(c placement.Candidate) bool {
		return !c.Draining && c.ReportedLoad < wire.LoadDegraded
	})
	if !hasTarget || cluster.Table().Level() < placement.TransferLevel {
		return nil, errNoTarget
	}
	rooms := b.usedThenEmpty()
	if len(rooms) == 0 {
		return nil, nil
	}
	if err := cluster.Barrier(ctx); err != nil { // without a leader, a move would pause the room and then fail
		return nil, err
	}
	return rooms, nil
}

// usedThenEmpty returns the rooms that have clients, and then the others if they are stored.
func (b failedBackend) usedThenEmpty() (rooms []wire.RoomID) {
	isUsed := map[wire.RoomID]bool{}
	for _, r := range b.mover.Router.Owner().Rooms(b.id) {
		isUsed[r.ID] = true
		rooms = append(rooms, r.ID)
	}
	if !b.hasStore {
		return rooms
	}
	for r := range b.mover.Cluster.Table().All() {
		if r.Backend == b.id && !r.Tentative && !isUsed[r.Room] { // an unused tentative row expires
			rooms = append(rooms, r.Room)
		}
	}
	return rooms
}

func (b failedBackend) target(id wire.RoomID, except []wire.BackendID) wire.BackendID {
	return b.mover.HealthyTarget(b.key(id), slices.Concat(except, b.mover.stays.barred(b.key(id))))
}

func (b failedBackend) move(ctx context.Context, id wire.RoomID, to wire.BackendID) (awaitLoad func() error, err error) {
	m := b.mover
	row, _ := m.Cluster.Table().Lookup(b.app, id)
	if row.Backend != b.id || row.Pending {
		return nil, errRoomGone
	}
	moveCtx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if row.Tentative { // only a firm row can be transferred
		if err := m.Cluster.Confirm(moveCtx, b.app, id, row.Epoch); err != nil {
			return nil, err
		}
	}
	q := owner.MoveRequest{Key: b.key(id), Epoch: row.Epoch, To: to, Cause: "failed", Force: true, DiscardState: !b.hasStore}
	if err := m.Router.Owner().Move(moveCtx, q, b.handOver); err != nil {
		return nil, err
	}
	return func() error { return m.settle(ctx, settleRequest{Move: q, Stay: m.stays.next(q.Key, b.id)}) }, nil
}

// handOver marks the errors after which the room can try another target.
func (b failedBackend) handOver(ctx context.Context, q owner.Handover) error {
	err := b.mover.HandOver(ctx, q)
	if err != nil && q.Probe {
		return fmt.Errorf("%w: %w", errUnfitTarget, err)
	}
	return err
}

// settle begins the stay of an evacuated room, and waits until its target has loaded it.
func (m *Dispatcher) settle(ctx context.Context, q settleRequest) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	err := peers.CallOwner(ctx, m.Cluster.Nodes(), q.Move.To, methodSettle, q)
	if errors.Is(err, rpc.ErrUnknownMethod) { // a node of version 0.4.0 keeps no stays
		return m.AwaitArrival(ctx, q.Move)
	}
	return err
}

// settleLocal waits for as long as its caller does, because a slow load is no failure.
func (m *Dispatcher) settleLocal(ctx context.Context, q settleRequest) error {
	start := time.Now()
	m.stays.begin(q.Move.Key, q.Stay)
	err := m.awaitLocalArrival(ctx, q.Move)
	for errors.Is(err, owner.ErrArrivalTimeout) {
		err = m.awaitLocalArrival(ctx, q.Move)
	}
	if err == nil {
		m.stays.begin(q.Move.Key, q.Stay.afterLoad(time.Since(start)))
	}
	return err
}

// HealthyTarget implements owner.Targets. It prefers the version that the room has, because its clients may be about to require it.
func (m *Dispatcher) HealthyTarget(key room.Key, except []wire.BackendID) wire.BackendID {
	table := m.Cluster.Table()
	row, _ := table.Lookup(key.App, key.ID)
	from, _ := table.Backend(row.Backend)
	unfit, otherVersion := slices.Clone(except), []wire.BackendID(nil)
	for _, b := range table.Backends(key.App) {
		if !b.Native || m.load(b.ID) >= wire.LoadDegraded {
			unfit = append(unfit, b.ID)
		} else if b.Version != from.Version {
			otherVersion = append(otherVersion, b.ID)
		}
	}
	to, err := m.ChooseTarget(from, key.ID, row, slices.Concat(unfit, otherVersion)...)
	if err != nil {
		to, _ = m.ChooseTarget(from, key.ID, row, unfit...)
	}
	return to.ID
}
