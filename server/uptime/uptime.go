// Package uptime decides whether an app is served, for its public health URL: one of its backends must respond, and write to its store.
//
// Only a request causes a probe, so a database can sleep while nobody polls. A backend's owner node caches the probe's result for all
// nodes, so they agree, and the work is bounded at any rate of requests. The package's goroutines end with the call that starts
// them.
package uptime

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// patience is how long an app has to pass. It covers a backend's restart and a database's wakeup, and is below the 10 s that an API
	// request may take.
	patience = 8 * time.Second
	// nextBackendAfter is how long a probe may take before another backend is probed too.
	nextBackendAfter = 500 * time.Millisecond
	// probeInterval is the shortest time between two probes of a backend, and verdictInterval between two searches for one that passes.
	probeInterval   = 10 * time.Second
	verdictInterval = time.Second
)

var methodProbe = rpc.Method[attachment, bool]{Name: "probe-writes"}

// attachment identifies one tunnel of a backend, so that a failure does not outlast a reconnection.
type attachment struct {
	Backend wire.BackendID
	Gen     wire.Gen
}

// Checker probes the backends of apps on demand. It is safe for concurrent use.
type Checker struct {
	cluster    *cluster.Node
	owner      *owner.Owner
	checkTable func() error

	lifetime context.Context // callers share a probe, so none of them may cancel it
	stop     context.CancelFunc
	verdicts results[wire.AppID]
	probes   results[attachment]
}

// New returns a Checker. checkTable fails while the node's routing table may be stale.
func New(node *cluster.Node, o *owner.Owner, checkTable func() error) *Checker {
	c := &Checker{cluster: node, owner: o, checkTable: checkTable}
	c.lifetime, c.stop = context.WithCancel(context.Background())
	c.verdicts.ttl, c.probes.ttl = verdictInterval, probeInterval
	return c
}

// Run waits until ctx ends, and then cancels all probes.
func (c *Checker) Run(ctx context.Context) error {
	<-ctx.Done()
	c.stop()
	return nil
}

// Handler returns the RPC handler that probes a backend of this node.
func (c *Checker) Handler() rpc.Handler {
	return methodProbe.Answer(func(ctx context.Context, a attachment) bool {
		t := c.owner.Tunnel(a.Backend)
		return t != nil && c.probes.get(ctx, a, func() bool {
			ctx, cancel := context.WithTimeout(c.lifetime, patience)
			defer cancel()
			return t.Conn.ProbeWrites(ctx) == nil
		})
	})
}

// IsServed reports whether one of an app's backends passes a probe within patience.
func (c *Checker) IsServed(ctx context.Context, app wire.AppID) bool {
	if _, exists := c.cluster.Table().App(app); !exists { // anyone can make up IDs
		return false
	}
	return c.verdicts.get(ctx, app, func() bool { return c.search(app) })
}

// HasBackend reports whether a backend could run an app's rooms, without probing it.
func (c *Checker) HasBackend(app wire.AppID) bool { return len(c.backendsOf(app)) > 0 }

// search probes one backend after another. It reads the table again for each, because a deploy may replace all backends meanwhile.
func (c *Checker) search(app wire.AppID) bool {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithTimeout(c.lifetime, patience)
	defer cancel()

	passed, pass := context.WithCancel(context.Background())
	defer pass()
	tries := map[wire.BackendID]int{}
	for tick := time.Tick(nextBackendAfter); ; {
		if backends := c.backendsOf(app); len(backends) > 0 {
			// A tie goes to the oldest backend, so all nodes start with the same one.
			b := slices.MinFunc(backends, func(x, y placement.Backend) int { return tries[x.ID] - tries[y.ID] })
			tries[b.ID]++
			calls.Go(func() {
				if ok, _ := peers.Call(ctx, c.cluster.Nodes(), b.Node, methodProbe, attachment{b.ID, b.Gen}); ok {
					pass()
				}
			})
		}
		select {
		case <-tick:
		case <-passed.Done():
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// backendsOf returns the backends that could run an app's rooms, oldest first. A degraded one counts, because it gets rooms if there is no
// other.
func (c *Checker) backendsOf(id wire.AppID) (backends []placement.Backend) {
	if c.checkTable() != nil {
		return nil
	}
	table := c.cluster.Table()
	for _, candidate := range c.cluster.Loads.Candidates(id) {
		b, exists := table.Backend(candidate.ID)
		if exists && b.IsUsable() && candidate.ReportedLoad != wire.LoadFailed && !candidate.LacksStore {
			backends = append(backends, b)
		}
	}
	return backends
}
