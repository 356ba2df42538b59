package cluster

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// After all nodes are killed at once, no node may report ready with a table older than before the crash.
func TestAllDieAtOnce(t *testing.T) {
	w := startScenario(t)
	l := w.startWorkload(workloadConfig{backends: 3, players: 9, killsNodes: true})
	for range testenv.Scale(1, 5) {
		var before uint64
		for _, n := range w.nodes {
			before = max(before, n.Status().TableIndex)
			n.Kill()
		}
		w.nodes.StartTogether()
		if !w.nodes.All(func(n *harness.Node) bool { return n.Status().TableIndex >= before }) {
			t.Errorf("a node is ready with a table older than index %d", before)
		}
		l.waitForReplies()
	}
	l.verify()
}

// A restarted node detects and advertises its machine's new address.
func TestNodeAdvertisesItsNewAddress(t *testing.T) {
	w := startScenario(t)
	moved := w.nodes[2]
	before := moved.Members()[moved.Name]
	moved.Kill()
	moved.Host.SetAddr(netip.MustParseAddr("10.77.9.1"))
	moved.SetIP(moved.Host.Addr.String())
	moved.Start()
	w.nodes.WaitAll("the new address", func(n *harness.Node) bool {
		m := n.Members()[moved.Name]
		return m.NodeAddr == moved.Node && m.Number == before.Number
	})
}

// The leader loses its data directory twice. The first time, it restarts with --join and --bootstrap-expect and must rejoin.
// The second time, it restarts without those flags and forms a new cluster, which must not affect the other nodes.
func TestRebuiltMachine(t *testing.T) {
	w := newScenario(t, oneRegion)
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
}

// `trunkline recover` turns one of three voters into a new cluster. The other two voters restart later and must adopt the
// recovered table.
func TestRecoverCommandRestoresService(t *testing.T) {
	w := startScenario(t)
	l := w.startWorkload(workloadConfig{backends: 2, players: 6, roomsMayMove: true})
	l.stopRequests() // stop writing first, so that the survivor has every log entry
	l.checkTablesMatch()
	survivor := w.randomNode()
	before, lost := survivor.ClusterStatus(), w.nodes.Running(survivor)
	for _, n := range w.nodes {
		n.Kill()
		n.Join = survivor
	}
	runCLI(t, survivor, "recover", "--data-dir", survivor.DataDir, "--yes")
	survivor.Join = nil
	l.waitCreate(survivor.Start())
	if after := survivor.ClusterStatus(); after.Incarnation == before.Incarnation || after.Generation <= before.Generation {
		t.Errorf("incarnation %s and generation %d became %s and %d", before.Incarnation, before.Generation, after.Incarnation, after.Generation)
	}
	l.startRequests()
	lost.Start()
	w.nodes.WaitHealthy()
	survivor.Kill()
	survivor.Join = lost[0]
	survivor.Start()
	l.verify()
}
