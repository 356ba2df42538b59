package faults

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/wire"
)

type scenario struct {
	*clustertest.Cluster
	t        *testing.T
	history  *history
	load     *load
	loads    int // workloads started so far
	impostor *impostor
	// registrations counts the backend registrations that the cluster has acknowledged.
	attached atomic.Int64
}

func form(t *testing.T, nodes int) *scenario {
	t.Helper()
	w := newScenario(t, clustertest.Form(t, nodes))
	w.Voters(nodes)
	return w
}

func newScenario(t *testing.T, c *clustertest.Cluster) *scenario {
	return &scenario{Cluster: c, t: t, history: newHistory()}
}

// waitJoined waits until all nodes have joined and the cluster has the given number of voters.
func (w *scenario) waitJoined(voters int) {
	w.t.Helper()
	for _, n := range w.All() {
		n.Joined()
	}
	w.Voters(voters)
}

// startLoad starts the workload and waits for its first results.
func (w *scenario) startLoad() {
	w.t.Helper()
	w.impostor = newImpostor(w.t, w.Cluster, "n1")
	w.load = newLoad(w)
	w.waitAcks(50)
}

// waitAcks waits until the cluster has acknowledged n more create or place operations.
func (w *scenario) waitAcks(n int) {
	w.t.Helper()
	want := w.history.acks() + n
	w.Until("the workload progresses", func() bool { return w.history.acks() >= want })
}

// verify heals the network, stops the workload and checks the history.
func (w *scenario) verify() {
	w.t.Helper()
	w.Heal()
	for _, n := range w.Running() {
		n.Joined()
	}
	w.stopLoad()
	if w.attached.Load() == 0 {
		w.t.Error("no backend was attached")
	}
	w.Same()
	seen := map[wire.RoomID]wire.Epoch{}
	for s := range w.Running()[0].Get().Table().All() {
		seen[s.Room] = s.Epoch
	}
	w.history.check(w.t, seen)
}

func (w *scenario) stopLoad() {
	if w.load != nil {
		w.load.end()
	}
}

// kill randomly either powers off a node's host or crashes its process.
func (w *scenario) kill(n *clustertest.Node) {
	if w.Rand.IntN(2) == 0 {
		n.Kill()
	} else {
		n.Crash()
	}
}

// leases returns the lease IDs of the running nodes.
func (w *scenario) leases() map[string]wire.LeaseID {
	out := map[string]wire.LeaseID{}
	for _, n := range w.Running() {
		out[n.Name] = n.Get().LeaseID()
	}
	return out
}

func (w *scenario) checkLeasesKept(before map[string]wire.LeaseID, nodes ...*clustertest.Node) {
	w.t.Helper()
	for _, n := range nodes {
		node := n.Get()
		if _, open := node.Table().Lease(before[n.Name]); !open || node.LeaseID() != before[n.Name] {
			w.t.Errorf("%s had lease %d and has %d, open %v", n.Name, before[n.Name], node.LeaseID(), open)
		}
	}
}

// findLeader returns the first node that considers itself the leader, or nil.
func findLeader(nodes ...*clustertest.Node) *clustertest.Node {
	for _, n := range nodes {
		if l := n.Now(); l != nil {
			if name, ok := l.Leader(); ok && name == n.Name {
				return n
			}
		}
	}
	return nil
}

func (w *scenario) newLeader(nodes ...*clustertest.Node) (leader *clustertest.Node) {
	w.t.Helper()
	w.Until("there is a new leader", func() bool { leader = findLeader(nodes...); return leader != nil })
	return leader
}

func (w *scenario) others(except *clustertest.Node) []*clustertest.Node {
	return slices.DeleteFunc(w.All(), func(n *clustertest.Node) bool { return n == except })
}

func (w *scenario) cutOff(n *clustertest.Node) { w.Partition([]string{n.Host.Name()}) }

// always checks that a condition holds for the duration d.
func (w *scenario) always(d time.Duration, what string, holds func() bool) {
	w.t.Helper()
	if poll(d, func() bool { return !holds() }) {
		w.t.Fatalf("no longer true: %s", what)
	}
}

func timeoutContext(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d)
}

func (w *scenario) actorRand(client int) *rand.Rand {
	return rand.New(rand.NewPCG(w.Seed, uint64(client)+100))
}
