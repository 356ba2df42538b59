package server

import (
	"context"
	"errors"
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/server/scaling"
	"github.com/trunkline-edge/trunkline/wire"
)

var methodDemand = rpc.Raw{Name: "demand", Bulk: true}

// demandLevel is the feature level from which every node serves methodDemand.
const demandLevel = 3

// scaler connects package scaling to a node. Only serveReport may be called before the node has joined.
type scaler struct{ n *node }

func (s scaler) newSignal() *scaling.Signal {
	c := s.n.cluster
	return scaling.New(scaling.Config{
		Node: s.n.cfg.NodeID, Apps: c.Table().Apps, Backends: s.backends, Demand: s.n.router.Demand, IsLeader: c.IsLeader, CallLeader: s.callLeader,
	})
}

func (s scaler) backends(app wire.AppID) []placement.Candidate {
	list := s.n.cluster.Table().Candidates(app, nil)
	for i := range list {
		list[i].ReportedLoad, _, _ = s.n.cluster.Load(list[i].ID)
	}
	return list
}

func (s scaler) callLeader(ctx context.Context, body []byte) ([]byte, error) {
	c := s.n.cluster
	if c.Table().Level() < demandLevel {
		return nil, errors.ErrUnsupported
	}
	leader, _ := c.Leader()
	lease, ok := latestLeases(c.Table())[leader]
	if !ok {
		return nil, cluster.ErrNoLeader
	}
	return c.Call(ctx, lease.ID, methodDemand, body)
}

func (s scaler) serveReport(_ context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
	if s.n.joined.Load() == nil {
		return nil, errStarting
	}
	return s.n.scaling.ServeReport(body)
}

// get fails on a node without a lease, because an autoscaler should rather keep its backends than act on a stale table.
func (s scaler) get(r *http.Request, app wire.AppID) (any, error) {
	if err := s.n.checkClusterReady(); err != nil {
		return nil, admin.Unavailable.Errorf("read scaling signal: %v", err)
	}
	if _, ok := s.n.cluster.Table().App(app); !ok {
		return nil, apiError(placement.ErrNoApp)
	}
	return s.n.scaling.Read(r.Context(), app), nil
}

func (s scaler) collect(emit admin.Emit) {
	if s.n.checkClusterReady() == nil {
		s.n.scaling.Collect(emit)
	}
}
