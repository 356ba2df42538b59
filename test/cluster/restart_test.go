//go:build e2e

package cluster

import (
	"os"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// The leader loses its data directory twice. The first time, it restarts with --join and --bootstrap-expect and must rejoin.
// The second time, it restarts without those flags and forms a new cluster, which must not affect the other nodes.
func TestFakeTimeRebuiltMachine(t *testing.T) {
	inFakeTime(t, oneRegion, nil, func(t *testing.T, w *scenario) {
		bootstrap := []string{"--join", w.nodes[0].IP + "," + w.nodes[1].IP + "," + w.nodes[2].IP, "--bootstrap-expect", "3"}
		for _, n := range w.nodes {
			n.Join = nil
		}
		w.nodes.AddFlags(bootstrap...)
		w.nodes.StartTogether()
		w.nodes.WaitHealthy()
		rebuild := func(n *harness.Node) {
			n.Kill()
			harness.Check(t, os.RemoveAll(n.DataDir))
			n.Start()
		}
		rebuild(w.nodes.WaitLeader())
		w.nodes.WaitHealthy()

		n := w.nodes.WaitLeader()
		members, before := w.nodes.Running(n), n.ClusterStatus().Incarnation
		n.Args = n.Args[:len(n.Args)-len(bootstrap)]
		rebuild(n)
		if !strings.Contains(n.Log(), "formed a NEW cluster") {
			t.Error("the node did not log that it formed a new cluster")
		}
		members.WaitLeader()
		for _, m := range members {
			m.WaitReady()
			if after := m.ClusterStatus().Incarnation; after != before {
				t.Errorf("%s moved from cluster %s to %s", m.Name, before, after)
			}
		}
	})
}

// A node without a lease serves none of its clients. So it sends them away immediately, instead of within --drain.
func TestNodeRejoinsWithoutADrainAfterItsLeaseExpired(t *testing.T) {
	w := newScenario(t, oneRegion)
	w.nodes.AddFlags("--drain", "1h")
	w.nodes.Start()
	w.nodes.WaitHealthy()
	leader := w.nodes.WaitLeader()
	n := w.nodes.Running(leader)[0]
	w.startWorkload(workloadConfig{backends: 1, kind: native, players: 3, clientNodes: harness.Cluster{n}, fewRequests: true, roomsMayMove: true})
	lease, resume := n.Status().LeaseID, pause(n.Process)
	harness.WaitFor(t, "the lease to expire", func() bool { return leader.Members()[n.Name].Status == "gone" })
	resume()
	w.waitRejoined(n, lease)
}
