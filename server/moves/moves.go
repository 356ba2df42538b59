// Package moves moves rooms between backends: on an operator's command, towards their players or their home, and off a failed backend.
//
// The owner node of a room's backend runs the move, and hands the room over to the owner node of the target. Package edge/owner
// has the steps on each node. [Dispatcher.Evacuate] and [Dispatcher.ReturnHome] own the only goroutines.
package moves

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// Timeout exceeds the sum of the owner node's timeouts, without its wait for requests.
	Timeout         = 45 * time.Second
	handoverTimeout = 3 * time.Second
)

// unfitTarget lists the failures after which a move to another backend may succeed.
var unfitTarget = map[rpc.Code]error{"other-store": owner.ErrOtherStore, "target-silent": owner.ErrTargetSilent}

var (
	methodMove     = rpc.Method[owner.MoveRequest, struct{}]{Name: "move", Bulk: true, ExtraTime: tunnel.MaxFinishTime, Failures: unfitTarget}
	methodHandover = rpc.Method[owner.Handover, struct{}]{Name: "handover", Bulk: true, Failures: unfitTarget}
	methodArrival  = rpc.Method[owner.MoveRequest, struct{}]{Name: "arrival", Bulk: true, Failures: unfitTarget}
)

// Dispatcher moves rooms. The router needs [Dispatcher.Follow] when it is created, so Router may be set later, but before the router runs.
type Dispatcher struct {
	Cluster *cluster.Node
	Router  *edge.Router
	Log     *slog.Logger

	stays      stays
	homecoming atomic.Pointer[homecoming] // nil until ReturnHome runs
}

// Handlers returns this node's part in the moves that any node starts.
func (m *Dispatcher) Handlers() []rpc.Handler {
	return []rpc.Handler{
		methodMove.Action(m.moveLocal), methodHandover.Action(m.acceptHandover),
		methodArrival.Action(m.awaitLocalArrival), methodSettle.Action(m.settleLocal),
	}
}

// Move makes the owner node of the backend from move a room. If it fails with [owner.ErrOtherStore] or [owner.ErrTargetSilent],
// another target may succeed.
func (m *Dispatcher) Move(ctx context.Context, from wire.BackendID, q owner.MoveRequest) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout+methodMove.ExtraTime)
	defer cancel()
	return peers.CallOwner(ctx, m.Cluster.Nodes(), from, methodMove, q)
}

// AwaitArrival waits until the target of a finished Move has loaded the room.
func (m *Dispatcher) AwaitArrival(ctx context.Context, q owner.MoveRequest) error {
	err := peers.CallOwner(ctx, m.Cluster.Nodes(), q.To, methodArrival, q)
	if errors.Is(err, rpc.ErrUnknownMethod) { // a node of version 0.2.0 cannot tell
		return nil
	}
	return err
}

// ChooseTarget chooses the next backend for the room with the given row. It prefers the room's home, and then the region nearest to it.
func (m *Dispatcher) ChooseTarget(from placement.Backend, id wire.RoomID, row placement.Row, except ...wire.BackendID) (placement.Backend, error) {
	home := m.Cluster.Table().Home(from.App, id)
	in := placement.Inputs{Region: home.Region, Fallback: from.Region, Distances: m.Cluster.Loads.Distances(), Taint: row.Taint}
	in.Needs.AppStore = from.Store // only a preference, because --discard-state allows any store
	if row.VersionRequired {
		in.Version = row.Version
	}
	others := slices.DeleteFunc(m.Cluster.Loads.Candidates(from.App), func(c placement.Candidate) bool {
		return c.ID == from.ID || slices.Contains(except, c.ID)
	})
	switch to, found := m.Cluster.Table().Backend(others.Choose(in)); {
	case found:
		return to, nil
	case in.Version != "":
		return to, fmt.Errorf("no other backend with the required version %q can take rooms; start such a backend", in.Version)
	default:
		return to, errors.New("no other backend of the app can take rooms; start another backend")
	}
}

// Follow moves a room from a backend of this node to the region of its users.
func (m *Dispatcher) Follow(ctx context.Context, q owner.FollowRequest) error {
	table := m.Cluster.Table()
	row, _ := table.Lookup(q.App, q.ID)
	// The target must be a native backend in that region, with the same version and spare capacity.
	to := slices.DeleteFunc(m.Cluster.Loads.Candidates(q.App), func(c placement.Candidate) bool {
		backend, _ := table.Backend(c.ID)
		return c.Region != q.Region || c.Version != row.Version || !backend.Native || !c.HasCapacity()
	}).Choose(placement.Inputs{})
	if to == 0 {
		return owner.ErrNoTarget
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if err := m.Cluster.Barrier(ctx); err != nil { // without a leader, the move would pause the room and then fail
		return err
	}
	handOver := m.HandOver
	if table.Home(q.App, q.ID).Source == placement.HomeOfOperator { // otherwise each rebalance would undo this move
		handOver = m.handOverWithHome(q.Epoch)
	}
	return m.Router.Owner().Move(ctx, owner.MoveRequest{Key: q.Key, Epoch: q.Epoch, To: to, Cause: "follow"}, handOver)
}

func (m *Dispatcher) moveLocal(ctx context.Context, q owner.MoveRequest) error {
	tableCtx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if err := m.Cluster.Table().WaitIndex(tableCtx, max(q.Epoch.Index(), uint64(q.To))); err != nil {
		return err
	}
	handOver := m.HandOver
	if q.Cause == "move" {
		handOver = m.handOverWithHome(q.Epoch)
	}
	err := m.Router.Owner().Move(ctx, q, handOver)
	if row, found := m.Cluster.Table().Lookup(q.App, q.ID); found && errors.Is(err, owner.ErrOvertaken) {
		q.Epoch = row.Epoch
		return m.Move(ctx, row.Backend, q)
	}
	if err != nil {
		return err
	}
	m.Log.Info("an operator moved a room", "app", q.App.String(), "room", q.ID.String(), "backend", uint64(q.To))
	return nil
}

// HandOver implements owner.Targets.
func (m *Dispatcher) HandOver(ctx context.Context, q owner.Handover) error {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	return peers.CallOwner(ctx, m.Cluster.Nodes(), q.To, methodHandover, q)
}

func (m *Dispatcher) acceptHandover(ctx context.Context, q owner.Handover) error {
	if err := m.Router.Owner().AcceptHandover(q); err != nil || !q.Probe {
		return err
	}
	if err := m.Router.Owner().ProbeTarget(ctx, q.To); err != nil || !q.ProbesStore {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	return m.Router.Owner().ProbeStore(ctx, q.To)
}

func (m *Dispatcher) awaitLocalArrival(ctx context.Context, q owner.MoveRequest) error {
	if err := m.Cluster.Table().WaitIndex(ctx, q.Epoch.Index()); err != nil {
		return err
	}
	return m.Router.Owner().AwaitArrival(ctx, q)
}
