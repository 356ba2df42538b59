//go:build e2e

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
	t             *testing.T
	history       *history
	workload      *workload
	workloadCount int
	impostor      *impostor
	// registrations counts the backend registrations that the cluster has acknowledged.
	registrations atomic.Int64
}

func startScenario(t *testing.T, nodes int) *scenario {
	t.Helper()
	w := newScenario(t, clustertest.Form(t, nodes))
	w.WaitVoters(nodes)
	return w
}

func newScenario(t *testing.T, c *clustertest.Cluster) *scenario {
	return &scenario{Cluster: c, t: t, history: newHistory()}
}

// waitJoined waits until all nodes have joined and the cluster has the given number of voters.
func (w *scenario) waitJoined(voters int) {
	w.t.Helper()
	for _, n := range w.All() {
		n.WaitJoined()
	}
	w.WaitVoters(voters)
}

// startWorkload starts the workload and waits for its first results.
func (w *scenario) startWorkload() {
	w.t.Helper()
	w.impostor = newImpostor(w.t, w.Cluster, "n1")
	w.workload = newWorkload(w)
	w.waitAcks(50)
}

// waitAcks waits until the cluster has acknowledged n more create or place operations.
func (w *scenario) waitAcks(n int) {
	w.t.Helper()
	want := w.history.ackCount() + n
	w.WaitUntil("the workload progresses", func() bool { return w.history.ackCount() >= want })
}

// verify heals the network, stops the workload and checks the history.
func (w *scenario) verify() {
	w.t.Helper()
	w.Heal()
	for _, n := range w.Running() {
		n.WaitJoined()
	}
	w.stopWorkload()
	if w.registrations.Load() == 0 {
		w.t.Error("no backend was attached")
	}
	w.WaitConverged()
	seen := map[wire.RoomID]wire.Epoch{}
	for s := range w.Running()[0].Get().Table().All() {
		seen[s.Room] = s.Epoch
	}
	w.history.check(w.t, seen)
}

func (w *scenario) stopWorkload() {
	if w.workload != nil {
		w.workload.stopAndWait()
	}
}

// kill simulates a power failure or a process crash, chosen at random.
func (w *scenario) kill(n *clustertest.Node) {
	if w.Rand.IntN(2) == 0 {
		n.Kill()
	} else {
		n.Crash()
	}
}

// leases returns the lease ID of each running node, keyed by node name.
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
		if l := n.TryGet(); l != nil {
			if name, ok := l.Leader(); ok && name == n.Name {
				return n
			}
		}
	}
	return nil
}

func (w *scenario) waitForLeader(nodes ...*clustertest.Node) (leader *clustertest.Node) {
	w.t.Helper()
	w.WaitUntil("there is a new leader", func() bool { leader = findLeader(nodes...); return leader != nil })
	return leader
}

func (w *scenario) nodesExcept(except *clustertest.Node) []*clustertest.Node {
	return slices.DeleteFunc(w.All(), func(n *clustertest.Node) bool { return n == except })
}

func (w *scenario) cutOff(n *clustertest.Node) { w.Partition([]string{n.Host.Name()}) }

func (w *scenario) checkHoldsFor(d time.Duration, what string, holds func() bool) {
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
