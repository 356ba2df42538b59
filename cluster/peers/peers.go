// Package peers calls the nodes that hold a lease in the table: one node, a backend's owner node, or all of them.
//
// A call to this node runs its handler directly, so that a caller needs no second path for it.
package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Set is one node's view of the cluster's nodes. It is safe for concurrent use.
type Set struct {
	self   string
	table  *placement.Table
	client *rpc.Client
	server *rpc.Server
}

// New returns the set for the node named self.
func New(self string, table *placement.Table, client *rpc.Client, server *rpc.Server) *Set {
	return &Set{self: self, table: table, client: client, server: server}
}

// Serve registers RPC handlers with this node's server, so that nodes can call their methods.
func (s *Set) Serve(handlers ...rpc.Handler) { s.server.Add(handlers...) }

// Leases returns the newest lease of each node, including this one, by node name.
func (s *Set) Leases() map[string]placement.Lease {
	out := map[string]placement.Lease{}
	for _, l := range s.table.Leases() { // oldest first
		out[l.Node] = l
	}
	return out
}

// Lease looks up a node's lease in the table by its ID. If the lease is missing, the error wraps placement.ErrStale.
func (s *Set) Lease(id wire.LeaseID) (placement.Lease, error) {
	l, ok := s.table.Lease(id)
	if !ok {
		return l, fmt.Errorf("look up peer: node lease %d is not in the table: %w", id, placement.ErrStale)
	}
	return l, nil
}

// Call calls the RPC method m on the node that holds the given lease, and returns the response. It runs the handler directly if that is
// this node, and fails if the lease is not in the local table.
func Call[Req, Resp any](ctx context.Context, s *Set, to wire.LeaseID, m rpc.Method[Req, Resp], req Req) (none Resp, _ error) {
	l, err := s.Lease(to)
	switch {
	case err != nil:
		return none, err
	case l.Node == s.self:
		return m.CallLocal(ctx, s.server, s.caller(), req)
	}
	return m.Call(ctx, s.client, l.NodeAddr, l.Node, req)
}

func (s *Set) caller() nodeport.Peer {
	return nodeport.Peer{Claims: nodeport.Claims{NodeID: s.self}, Kind: nodeport.Control}
}

// CallOwner calls an RPC method, which must have rpc.Method.Failures set, on a backend's owner node. If the backend is gone or its owner
// node does not answer, the error tells an operator which commands to run.
func CallOwner[Req any](ctx context.Context, s *Set, id wire.BackendID, m rpc.Method[Req, struct{}], req Req) error {
	backend, found := s.table.Backend(id)
	if !found || backend.Gone {
		return fmt.Errorf("backend %d is gone; see 'trunkline backends'", id)
	}
	owner, _ := s.table.Lease(backend.Node) // Call reports a missing lease
	_, err := Call(ctx, s, backend.Node, m, req)
	if _, answered := errors.AsType[*rpc.Failure](err); err == nil || answered || owner.Node == s.self {
		return err
	}
	return fmt.Errorf("%w; check 'trunkline members' and 'trunkline where'", err)
}

// CallAll calls m on this node and then on the others. It returns the responses, this node's first, and the sorted names of the
// nodes that failed or did not respond before ctx ended.
func CallAll[Req, Resp any](ctx context.Context, s *Set, m rpc.Method[Req, Resp], req Req) (responses []Resp, unresponsive []string) {
	own, err := m.CallLocal(ctx, s.server, s.caller(), req)
	responses, unresponsive = CallOthers(ctx, s, m, req)
	if err != nil {
		return responses, slices.Sorted(slices.Values(append(unresponsive, s.self)))
	}
	return slices.Insert(responses, 0, own), unresponsive
}

// CallOthers calls m concurrently on every other node that holds a lease. It returns the responses, and the sorted names of the nodes that
// failed or did not respond before ctx ended.
func CallOthers[Req, Resp any](ctx context.Context, s *Set, m rpc.Method[Req, Resp], req Req) (responses []Resp, unresponsive []string) {
	var mu sync.Mutex
	var calls sync.WaitGroup
	for name, l := range s.Leases() {
		if name == s.self {
			continue
		}
		calls.Go(func() {
			resp, err := m.Call(ctx, s.client, l.NodeAddr, name, req)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				unresponsive = append(unresponsive, name)
			} else {
				responses = append(responses, resp)
			}
		})
	}

	calls.Wait()
	slices.Sort(unresponsive)
	return responses, unresponsive
}
