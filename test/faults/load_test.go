//go:build e2e

package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

var app = wire.AppIDOf("faults")

const (
	creators, placers, movers, backends = 4, 3, 1, 3
	// maxPending is the maximum number of requests in flight to each node.
	maxPending = 3
	// hotRooms is the number of rooms that the actors place and move concurrently, to provoke conflicts.
	hotRooms = 24
	// maxPause is an actor's longest pause between requests.
	maxPause = 50 * time.Millisecond
	// requestTimeout is the upper bound for request timeouts, most of which are randomized.
	requestTimeout = 4 * time.Second
)

// workload runs the actors that send requests to the nodes during a scenario.
type workload struct {
	w      *scenario
	stop   context.CancelFunc
	actors sync.WaitGroup
	busy   map[string]*atomic.Int64 // number of requests in flight, keyed by node name
}

func newWorkload(w *scenario) *workload {
	ctx, cancel := context.WithCancel(context.Background())
	l := &workload{w: w, stop: cancel, busy: map[string]*atomic.Int64{}}
	for _, n := range w.All() {
		l.busy[n.Name] = new(atomic.Int64)
	}
	w.t.Cleanup(l.stopAndWait)
	client := 100 * w.workloadCount
	w.workloadCount++
	for _, part := range []struct {
		count int
		act   func(a *actor)
	}{{creators, (*actor).createRoom}, {placers, (*actor).placeRoom}, {movers, (*actor).moveRoom}, {backends, (*actor).updateBackend}} {
		for range part.count {
			client++
			a := &actor{scenario: w, busy: l.busy, client: client, rand: w.actorRand(client)}
			l.actors.Go(func() { a.run(ctx, part.act) })
		}
	}
	return l
}

func (l *workload) stopAndWait() {
	l.stop()
	l.actors.Wait()
}

// actor is one client of the workload. It sends one request at a time.
type actor struct {
	*scenario
	busy   map[string]*atomic.Int64
	client int
	rand   *rand.Rand

	backend backend
}

func (a *actor) run(ctx context.Context, act func(*actor)) {
	for ctx.Err() == nil {
		act(a)
		select {
		case <-time.After(time.Duration(a.rand.Int64N(int64(maxPause)))):
		case <-ctx.Done():
		}
	}
}

// pickNode reserves a request slot at a random node, and returns the node and a function that releases the slot. Both
// results are nil if the node is stopped, has no lease or has no free slot. Limiting the slots keeps an isolated node from
// blocking all actors.
func (a *actor) pickNode() (*cluster.Node, func()) {
	all := a.All()
	node := all[a.rand.IntN(len(all))]
	n, busy := node.TryGet(), a.busy[node.Name]
	if n == nil || n.LeaseID() == 0 {
		return nil, nil
	}
	if busy.Add(1) > maxPending {
		busy.Add(-1)
		return nil, nil
	}
	return n, func() { busy.Add(-1) }
}

// request sends a request to a random node and records the result.
func (a *actor) request(e entry, do func(ctx context.Context, n *cluster.Node, e *entry) error) (entry, error) {
	n, release := a.pickNode()
	if n == nil {
		return e, placement.ErrStopped
	}
	defer release()
	ctx, cancel := timeoutContext(requestTimeout/2 + time.Duration(a.rand.Int64N(int64(requestTimeout)/2)))
	defer cancel()
	e.client, e.call = a.client, a.history.now()
	err := do(ctx, n, &e)
	a.history.add(e, err)
	return e, err
}

// createRoom creates a room, and sometimes tries to delete it.
func (a *actor) createRoom() {
	e, err := a.request(entry{kind: create}, func(ctx context.Context, n *cluster.Node, e *entry) error {
		p, err := n.Create(ctx, placement.CreateRequest{App: app, Region: "eu"})
		e.room, e.epoch = p.Room, p.Epoch
		return err
	})
	if err != nil {
		return
	}
	switch a.rand.IntN(4) {
	case 0:
		_, _ = a.updateRow(release, e.room, e.epoch)
	case 1: // for the row, that is a release
		_, _ = a.request(entry{kind: release, room: e.room, expect: e.epoch}, func(ctx context.Context, n *cluster.Node, _ *entry) error {
			return n.Abandon(ctx, app, e.room, e.epoch)
		})
	case 2:
		_, _ = a.updateRow(remove, e.room, e.epoch)
	}
}

func (a *actor) updateRow(kind kind, room wire.RoomID, epoch wire.Epoch) (entry, error) {
	return a.request(entry{kind: kind, room: room, expect: epoch}, func(ctx context.Context, n *cluster.Node, _ *entry) error {
		switch kind {
		case confirm:
			return n.Confirm(ctx, app, room, epoch)
		case release:
			return n.Release(ctx, app, room, epoch)
		default:
			return n.Remove(ctx, app, room, epoch)
		}
	})
}

func (a *actor) randomHotRoom() wire.RoomID { return wire.RoomID(1 + a.rand.IntN(hotRooms)) }

// placeRoom places a contended room and sometimes removes or confirms it. Only one actor confirms these rooms, because a
// node answers a repeated confirmation from its possibly stale local table.
func (a *actor) placeRoom() {
	wanted := entry{kind: place, room: a.randomHotRoom(), expect: a.history.highestEpoch()}
	e, err := a.request(wanted, func(ctx context.Context, n *cluster.Node, e *entry) error {
		row, err := n.Place(ctx, placement.PlaceRequest{App: app, Room: e.room, Region: "eu"})
		e.epoch = row.Epoch
		return err
	})
	if err != nil {
		return
	}
	switch a.rand.IntN(4) {
	case 0:
		_, _ = a.updateRow(remove, e.room, e.epoch)
	case 1:
		_, _ = a.updateRow(release, e.room, e.epoch)
	case 2:
		if a.client%100 == creators+1 && e.epoch > e.expect { // a higher epoch means that the room was newly assigned
			_, _ = a.updateRow(confirm, e.room, e.epoch)
		}
	}
}

// moveRoom proposes a move directly to the leader. The expected epoch comes from a random node's table and may be stale.
func (a *actor) moveRoom() {
	n, release := a.pickNode()
	if n == nil {
		return
	}
	release()
	room := a.randomHotRoom()
	row, ok := n.Table().Lookup(app, room)
	list := slices.DeleteFunc(n.Table().Backends(app), func(i placement.Backend) bool { return i.Gone })
	leader := findLeader(a.All()...)
	if !ok || len(list) == 0 || leader == nil {
		return
	}
	expect := row.Epoch
	if a.rand.IntN(4) == 0 {
		expect -= wire.Epoch(a.rand.IntN(3)) // sometimes send a stale epoch on purpose
	}
	e := entry{kind: move, room: room, expect: expect, client: a.client, call: a.history.now()}
	to := list[a.rand.IntN(len(list))].ID
	epoch, err := a.impostor.move(leader, &placement.Move{App: app, Room: room, Expect: expect, To: to})
	e.epoch = epoch
	a.history.add(e, err)
}

// backend holds the expected state of the backend that an actor registers.
type backend struct {
	backendName          string
	incarnation          [16]byte
	id                   wire.BackendID
	gen                  wire.Gen
	attempt              wire.Gen       // number of the latest registration
	node                 wire.LeaseID   // lease of the owner node
	unknownRegistrations wire.Gen       // registrations with an unknown outcome since the last success
	possibleLeases       []wire.LeaseID // the leases to which those registrations may have attached the backend
	maybeRecreated       bool           // whether an abandoned registration may commit after the backend has ended, and add it again
	maybeRemoved         bool           // whether a removal with an unknown outcome may have been applied
	turn                 int
}

// updateBackend registers, re-registers or removes the actor's backend. No other actor uses that backend, so an unexpected
// result reveals a request that was applied twice.
func (a *actor) updateBackend() {
	b := &a.backend
	b.turn++
	switch {
	case b.incarnation == [16]byte{}:
		*b = backend{backendName: fmt.Sprintf("b%d", a.client), incarnation: [16]byte{1}}
		for i := 8; i < 16; i++ {
			b.incarnation[i] = byte(a.rand.Uint32())
		}
		a.register()
	case b.id == 0 || b.turn%7 != 0:
		a.register()
	default:
		a.deregister()
	}
}

// register numbers its attempts, as the SDKs do. Otherwise an abandoned registration could commit after a later one.
func (a *actor) register() {
	b := &a.backend
	n, release := a.pickNode()
	if n == nil {
		return
	}
	defer release()
	ctx, cancel := timeoutContext(requestTimeout)
	defer cancel()
	b.attempt++
	at, err := n.Register(ctx, placement.RegisterRequest{
		App: app, BackendName: b.backendName, Native: true, Incarnation: b.incarnation, Attempt: b.attempt, Region: "eu",
	})
	var held *placement.HeldError
	switch {
	case errors.As(err, &held):
		a.history.fail("a native backend was refused: %v", err)
	case outcomeOf(err) == unknown:
		b.unknownRegistrations++
		b.possibleLeases = append(b.possibleLeases, n.LeaseID())
		b.maybeRecreated = true
	case outcomeOf(err) == stale:
		a.history.fail("registration %d of %s was applied twice: %v", b.attempt, b.backendName, err)
	case err != nil:
	case at.Gen != b.attempt:
		a.history.fail("registration %d of backend %d received generation %d", b.attempt, at.Backend, at.Gen)
	case at.Reattached && at.Backend != b.id && !b.maybeRecreated:
		a.history.fail("backend %d received the existing ID %d", b.id, at.Backend)
	case at.Backend != b.id && b.id != 0 && !b.maybeRemoved && !anyLeaseEnded(n, append(b.possibleLeases, b.node)):
		a.history.fail("backend %d of open node lease %d received the new ID %d", b.id, b.node, at.Backend)
	}
	if err == nil {
		b.id, b.gen, b.node = at.Backend, at.Gen, n.LeaseID()
		b.unknownRegistrations, b.possibleLeases, b.maybeRemoved = 0, nil, false
		a.registrations.Add(1)
	}
}

func anyLeaseEnded(n *cluster.Node, leases []wire.LeaseID) bool {
	return slices.ContainsFunc(leases, func(lease wire.LeaseID) bool {
		_, open := n.Table().Lease(lease)
		return !open
	})
}

func (a *actor) deregister() {
	b := &a.backend
	n, release := a.pickNode()
	if n == nil {
		return
	}
	defer release()
	ctx, cancel := timeoutContext(requestTimeout)
	defer cancel()
	err := n.MarkGone(ctx, b.id, b.gen)
	switch end := outcomeOf(err); {
	case end == done:
		a.backend = backend{}
	case end == stale && b.unknownRegistrations == 0:
		a.history.fail("remove backend %d, generation %d: %v", b.id, b.gen, err)
	case end == unknown:
		b.maybeRemoved = true
	}
}
