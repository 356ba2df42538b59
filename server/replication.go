package server

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/auth/logins"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/internal/spread"
	"github.com/trunkline-edge/trunkline/placement"
)

var methodSpread = rpc.Raw{Name: "spread", Bulk: true}

// isPolled reports whether a node runs release 0.2.0 or an earlier one. Such a node pushes no records, so its peers poll it for
// logins, usage and round trips. It polls them with methodLogins, methodUsage and methodRTTs.
func isPolled(l placement.Lease) bool { return l.Level < 3 }

// replication tells package spread and the login store who their peers are.
type replication struct {
	cluster *cluster.Node
	spread  *spread.Node
	logins  *logins.Store
}

func (r replication) run(ctx context.Context) error {
	var mu sync.Mutex
	var polled []logins.Peer
	polledChanged := make(chan struct{}, 1)
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() {
		_ = r.logins.Follow(ctx, func() ([]logins.Peer, <-chan struct{}) { // returns no error
			mu.Lock()
			defer mu.Unlock()
			return polled, polledChanged
		})
	})
	watchLeases(ctx, r.cluster.Table(), func() {
		pushing, old := r.peers()
		r.spread.SetPeers(uint64(r.cluster.LeaseID()), pushing)
		mu.Lock()
		polled = old
		mu.Unlock()
		select {
		case polledChanged <- struct{}{}:
		default:
		}
	})
	return nil
}

func (r replication) peers() (pushing []spread.Peer, polled []logins.Peer) {
	for name, lease := range r.cluster.Nodes().Leases() {
		switch {
		case name == r.cluster.Lease().Node:
		case isPolled(lease):
			polled = append(polled, logins.Peer{Name: name, Poll: func(ctx context.Context, request []byte) ([]byte, error) {
				response, err := r.cluster.Call(ctx, r.cluster.Nodes().Leases()[name].ID, methodLogins, request)
				if errors.Is(err, nodeport.ErrJoining) {
					return nil, logins.ErrPeerJoining
				}
				return response, err
			}})
		default:
			pushing = append(pushing, spread.Peer{Name: name, Region: lease.Region, Start: uint64(lease.ID), Call: func(ctx context.Context, request []byte) ([]byte, error) {
				return r.cluster.Call(ctx, lease.ID, methodSpread, request)
			}})
		}
	}
	return pushing, polled
}

// watchLeases calls changed at once, and after each change of the node leases, until ctx ends.
func watchLeases(ctx context.Context, table *placement.Table, changed func()) {
	const pause = 100 * time.Millisecond // bounds the wake-ups in a busy cluster
	var changes []placement.Change
	for index, first := uint64(0), true; ctx.Err() == nil; first = false {
		next, latest := table.Changed(), table.Index()
		complete := false
		if !first {
			changes, complete = table.Changes(index, changes[:0])
		}
		if index = latest; !complete || slices.ContainsFunc(changes, func(c placement.Change) bool { return c.Kind == placement.NodesChanged }) {
			changed()
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
}
