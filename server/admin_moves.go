package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	moveTimeout     = 45 * time.Second // exceeds the sum of the owner node's timeouts
	handoverTimeout = 3 * time.Second
)

// These methods respond with the text of an error, which is empty on success.
var (
	methodMove     = rpc.Raw{Name: "move", Bulk: true}
	methodHandover = rpc.Raw{Name: "handover", Bulk: true}
	methodArrival  = rpc.Raw{Name: "arrival", Bulk: true}
)

func (n *node) moveRoom(r *http.Request, f sessionFilter) (any, error) {
	var req admin.MoveRequest
	if err := cmp.Or(admin.Decode(r, &req), n.checkMoveLevel()); err != nil {
		return nil, err
	}
	if req.Cause = cmp.Or(req.Cause, "move"); !slices.Contains([]string{"move", "drain", "rebalance"}, req.Cause) {
		return nil, admin.BadRequest.Errorf("invalid cause %.64q: must be move, drain or rebalance", req.Cause)
	}
	ctx, cancel := context.WithTimeout(r.Context(), moveTimeout)
	defer cancel()
	if err := n.cluster.Barrier(r.Context()); err != nil { // without a leader, the room would pause in vain
		return nil, admin.Unavailable.Errorf("move room %q: %v; check 'trunkline status'", f.Room, err)
	}
	table, id, start := n.cluster.Table(), roomID(f.App, f.Room), time.Now()
	row, _ := table.Lookup(f.App, id)
	from, found := table.Backend(row.Backend)
	switch {
	case !found || row.Free:
		return nil, admin.Refused.Errorf("move room %q: the room has no backend; its next client causes a new placement", f.Room)
	case row.Pending || row.Tentative:
		return nil, admin.NotYet.Errorf("move room %q: its backend has not accepted the room yet; retry later", f.Room)
	case req.From != 0 && req.From != uint64(from.ID):
		return nil, admin.Refused.Errorf("move room %q: the room is on backend %d, not %d; see 'trunkline where'", f.Room, from.ID, req.From)
	}
	to, err := n.findTarget(from, row, req.To)
	if err != nil {
		return nil, admin.Refused.Errorf("move room %q: %v", f.Room, err)
	}
	q := edge.MoveRequest{Epoch: row.Epoch, To: to.ID, Cause: req.Cause, DiscardState: req.DiscardState}
	q.App, q.ID = f.App, id
	err = callOwnerNode(ctx, n, from.ID, methodMove, n.moveLocalRoom, q)
	for tried := []wire.BackendID{to.ID}; req.To == "" && edge.IsUnfitTarget(err); tried = append(tried, to.ID) {
		if to, _ = n.chooseTarget(from, row, tried...); to.ID == 0 {
			break
		}
		q.To = to.ID
		err = callOwnerNode(ctx, n, from.ID, methodMove, n.moveLocalRoom, q)
	}
	if err != nil {
		return nil, admin.Unavailable.Errorf("move room %q: %v", f.Room, err)
	}
	err = callOwnerNode(ctx, n, to.ID, methodArrival, n.awaitArrival, q)
	took := time.Since(start)
	_ = n.cluster.Barrier(ctx) // lets the next request see the move; a failure only leaves this node's table behind

	if err != nil && !errors.Is(err, rpc.ErrUnknownMethod) { // a node of version 0.2.0 cannot tell
		return nil, admin.Unavailable.Errorf("move room %q: the room has left backend %q, but %v; see the log of backend %q and 'trunkline rooms why'",
			f.Room, from.BackendName, err, to.BackendName)
	}
	return admin.Move{
		App: f.App.String(), Room: id.String(), From: uint64(from.ID), FromName: from.BackendName, To: uint64(to.ID), ToName: to.BackendName,
		Millis: millis(took),
	}, nil
}

func (n *node) checkMoveLevel() error {
	if n.cluster.Table().Level() < placement.TransferLevel {
		return admin.NotYet.Errorf("moves need feature level %d; upgrade all nodes, and see 'trunkline status'", placement.TransferLevel)
	}
	return nil
}

// findTarget checks the backend that the operator has named. Without a name, it chooses a backend.
func (n *node) findTarget(from placement.Backend, row placement.Row, name string) (to placement.Backend, err error) {
	if name == "" {
		return n.chooseTarget(from, row)
	}
	switch to, err = findBackend(n.cluster.Table().Backends(from.App), name); {
	case err != nil:
	case to.ID == from.ID:
		err = fmt.Errorf("the room is already on backend %q; choose another backend", name)
	case to.Draining:
		err = fmt.Errorf("backend %q is draining; choose another backend, or use 'trunkline drain --cancel'", name)
	case row.VersionRequired && to.Version != row.Version:
		err = fmt.Errorf("the room's clients require version %q, but backend %q has %q; choose another backend", row.Version, name, to.Version)
	case !to.Native && to.BackendName == row.Taint:
		err = fmt.Errorf("backend %q may have a stale copy of the room; choose another backend", name)
	}
	return to, err
}

func (n *node) chooseTarget(from placement.Backend, row placement.Row, except ...wire.BackendID) (placement.Backend, error) {
	table := n.cluster.Table()
	in := placement.Inputs{Region: from.Region, Taint: row.Taint, Random: rand.Uint64()}
	in.Candidates = slices.DeleteFunc(table.Candidates(from.App, nil), func(c placement.Candidate) bool {
		return c.ID == from.ID || slices.Contains(except, c.ID)
	})
	for i, c := range in.Candidates {
		in.Candidates[i].ReportedLoad, _, _ = n.cluster.Load(c.ID)
	}
	if row.VersionRequired {
		in.Version = row.Version
	}
	id, _ := placement.Choose(in) // returns 0 on failure
	switch to, found := table.Backend(id); {
	case found:
		return to, nil
	case in.Version != "":
		return to, fmt.Errorf("no other backend with the required version %q can take rooms; start such a backend", in.Version)
	default:
		return to, errors.New("no other backend of the app can take rooms; start another backend")
	}
}

// findBackend returns the live backend with the given ID, or else the only one with the given name.
func findBackend(list []placement.Backend, text string) (placement.Backend, error) {
	var named []placement.Backend
	for _, b := range list {
		switch {
		case b.Gone:
		case strconv.FormatUint(uint64(b.ID), 10) == text:
			return b, nil
		case b.BackendName == text:
			named = append(named, b)
		}
	}
	switch len(named) {
	case 0:
		return placement.Backend{}, admin.NotFound.Errorf("backend %.64q not found; see 'trunkline backends'", text)
	case 1:
		return named[0], nil
	}
	return placement.Backend{}, admin.BadRequest.Errorf("%d backends are named %.64q; use an ID from 'trunkline backends'", len(named), text)
}

// callOwnerNode calls method on a backend's owner node. It calls local instead if that is this node.
func callOwnerNode[Request any](
	ctx context.Context, n *node, id wire.BackendID, method rpc.Raw, local func(context.Context, Request) string, request Request,
) error {
	var failure string
	switch backend, found := n.cluster.Table().Backend(id); {
	case !found || backend.Gone:
		return fmt.Errorf("backend %d is gone; see 'trunkline backends'", id)
	case backend.Node == n.cluster.LeaseID():
		failure = local(ctx, request)
	default:
		body, _ := json.Marshal(request) // cannot fail, because requests contain only strings and numbers
		response, err := n.cluster.Call(ctx, backend.Node, method, body)
		if err = cmp.Or(err, json.Unmarshal(response, &failure)); err != nil {
			return fmt.Errorf("%w; check 'trunkline members' and 'trunkline where'", err)
		}
	}
	if failure != "" {
		return errors.New(failure)
	}
	return nil
}

func (n *node) moveLocalRoom(ctx context.Context, q edge.MoveRequest) (failure string) {
	err := n.cluster.Table().WaitIndex(ctx, max(q.Epoch.Index(), uint64(q.To)))
	if err == nil {
		err = n.router.MoveRoom(ctx, q, n.handOver)
	}
	if err != nil {
		return err.Error()
	}
	n.log.Info("an operator moved a room", "app", q.App.String(), "room", q.ID.String(), "backend", uint64(q.To))
	return ""
}

func (n *node) handOver(ctx context.Context, q edge.Handover) error {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	return callOwnerNode(ctx, n, q.To, methodHandover, n.acceptHandover, q)
}

func (n *node) acceptHandover(ctx context.Context, q edge.Handover) (failure string) {
	err := n.router.AcceptHandover(q)
	if err == nil && q.Probe {
		err = n.router.ProbeTarget(ctx, q.To)
	}
	return failureText(err)
}

func (n *node) awaitArrival(ctx context.Context, q edge.MoveRequest) (failure string) {
	err := n.cluster.Table().WaitIndex(ctx, q.Epoch.Index())
	if err == nil {
		err = n.router.AwaitArrival(ctx, q)
	}
	return failureText(err)
}

func failureText(err error) string {
	if err != nil {
		return err.Error()
	}
	return ""
}

func (n *node) drainBackend(r *http.Request) (any, error) {
	var req admin.DrainRequest
	apps, err := n.selectedApps(r)
	if err := cmp.Or(err, admin.Decode(r, &req), n.checkMoveLevel()); err != nil {
		return nil, err
	}
	var list []placement.Backend
	for _, app := range apps {
		list = append(list, n.cluster.Table().Backends(app)...)
	}
	backend, err := findBackend(list, req.Backend)
	if err != nil {
		return nil, err
	}
	if _, err := n.chooseTarget(backend, placement.Row{}); err != nil && !req.Cancel {
		return nil, admin.Refused.Errorf("drain backend %q: %v", req.Backend, err)
	}
	if !req.DryRun {
		backend.Draining = !req.Cancel
		err = n.cluster.SetDraining(r.Context(), backend.ID, backend.Draining)
	}
	return n.describeBackend(backend), apiError(err)
}
