package server

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/dns"
	"github.com/trunkline-edge/trunkline/server/adminapi"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file empties a node, for 'trunkline drain' and for the shutdown. Both set the same mark, and redirect the clients
// before the tunnels. The command line paces its own drain with one request per step.

const (
	// redirectTimeout is how long a step waits for a tunnel to leave. It exceeds a backend's timeout for one dead address.
	redirectTimeout = 5 * time.Second
	// A shutdown redirects one tunnel per shutdownTunnelGap, or faster if there are many. It waits shutdownTunnelWait at most.
	shutdownTunnelGap  = 20 * time.Millisecond
	shutdownTunnelWait = 2 * time.Second
)

var (
	errStopping = errors.New("the node is stopping")
	errDrained  = errors.New("the node is draining; restart it, or use 'trunkline drain NODE --cancel'")
	errLastNode = errors.New("no other node is ready for its clients and backends; start another node, or cancel another node's drain")
)

// drainMark holds the reasons for which a node is draining.
type drainMark struct {
	mu                   sync.Mutex
	byOperator, stopping bool
}

// reason returns nil unless the node is draining.
func (m *drainMark) reason() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.stopping:
		return errStopping
	case m.byOperator:
		return errDrained
	}
	return nil
}

func (n *node) isDraining() bool { return n.mark.reason() != nil }

// updateMark calls change under the mark's lock, and passes the result to the router and to the other nodes.
func (n *node) updateMark(change func(m *drainMark)) {
	m := &n.mark
	m.mu.Lock()
	defer m.mu.Unlock()
	change(m)
	if n.joined.Load() != nil {
		n.router.SetDraining(m.byOperator || m.stopping)
		n.cluster.AnnounceDraining(m.byOperator || m.stopping)
	}
}

// drainForShutdown sends all clients and backends to other nodes, within --drain.
func (n *node) drainForShutdown(ctx context.Context) {
	defer n.router.Drain()
	if _, held := n.cluster.LeaseUntil(); !held { // the node passes no messages, so waiting would only extend the clients' pause
		_ = n.client.Redirect(ctx, math.MaxInt, 0, true) // cannot fail without a spread
		return
	}
	timeout := n.cfg.Drain.Duration()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// Spread the reconnects over half of the timeout to avoid a burst at the other nodes.
	if err := n.client.Drain(ctx, timeout/2); err != nil && ctx.Err() == nil {
		n.log.Warn("failed to drain clients", "err", err)
	}
	// Drain backends last, so that they keep serving the clients that have not moved yet.
	if slices.ContainsFunc(n.publicNodes(), func(other dns.Node) bool { return other.Ready }) {
		n.redirectTunnels(ctx)
	}
}

// redirectTunnels overlaps its waits, so that a backend without another address delays no other backend.
func (n *node) redirectTunnels(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, shutdownTunnelWait)
	defer cancel()
	var redirects sync.WaitGroup
	defer redirects.Wait()
	backends := n.router.AttachedBackends()
	for _, b := range backends {
		redirects.Go(func() { n.router.RedirectTunnel(ctx, b.ID, false) })
		select {
		case <-time.After(min(shutdownTunnelGap, shutdownTunnelWait/time.Duration(2*len(backends)))):
		case <-ctx.Done():
			return
		}
	}
}

func (n *node) drainStep(ctx context.Context, req admin.NodeDrainRequest) adminapi.DrainResponse {
	switch {
	case errors.Is(n.mark.reason(), errStopping):
		return adminapi.DrainResponse{Refusal: errStopping.Error() + "; wait until it has restarted"}
	case !req.Cancel && !n.isDraining() && !n.hasReadyPeer(ctx):
		return adminapi.DrainResponse{Refusal: errLastNode.Error()}
	case req.DryRun:
		return n.describeDrain()
	}
	n.updateMark(func(m *drainMark) {
		if m.byOperator == req.Cancel {
			n.log.Info("an operator changed the node's draining mark", "draining", !req.Cancel)
		}
		m.byOperator = !req.Cancel
	})
	if !req.Cancel {
		n.redirectSome(ctx, req)
	}
	return n.describeDrain()
}

// hasReadyPeer asks the other nodes, because gossip may not show a drain that has just begun.
func (n *node) hasReadyPeer(ctx context.Context) bool {
	return slices.ContainsFunc(n.cluster.Status(ctx), func(st cluster.NodeStatus) bool {
		other := adminapi.DescribeNode(st)
		return other.NodeID != n.cfg.NodeID && other.LeaseHeld && !other.Draining
	})
}

func (n *node) redirectSome(ctx context.Context, req admin.NodeDrainRequest) {
	transferCtx, cancel := context.WithTimeout(ctx, leadershipTransferTimeout)
	defer cancel()
	if err := n.cluster.TransferLeadership(transferCtx); err != nil {
		n.log.Warn("failed to transfer leadership", "err", err)
	}
	if req.Clients > 0 {
		count, others := n.client.Clients()
		if req.Force {
			count += others
		}
		count = min(count, req.Clients)
		_ = n.client.Redirect(ctx, count, time.Second*time.Duration(count)/time.Duration(req.Clients), req.Force) // fails only if ctx ends
	} else if req.Backend != 0 {
		ctx, cancel := context.WithTimeout(ctx, redirectTimeout)
		defer cancel()
		n.router.RedirectTunnel(ctx, wire.BackendID(req.Backend), req.Force)
	}
}

func (n *node) describeDrain() adminapi.DrainResponse {
	leader, _ := n.cluster.Leader()
	d := admin.NodeDrain{NodeID: n.cfg.NodeID, Draining: n.isDraining(), Leader: leader == n.cfg.NodeID, Tunnels: []admin.NodeTunnel{}}
	d.SDKClients, d.OtherClients = n.client.Clients()
	for _, b := range n.router.AttachedBackends() {
		entry, _ := n.cluster.Table().Backend(b.ID)
		d.Tunnels = append(d.Tunnels, admin.NodeTunnel{Backend: uint64(b.ID), BackendName: entry.BackendName, App: entry.App.String(), CanRedirect: b.CanRedirect})
	}
	return adminapi.DrainResponse{NodeDrain: d}
}
