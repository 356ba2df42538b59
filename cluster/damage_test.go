package cluster_test

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/consensus"
)

// recoverTable recovers a stopped node, after checking that repeated dry runs succeed.
func recoverTable(t *testing.T, n *clustertest.Node) {
	t.Helper()
	for range 2 {
		if report, err := cluster.Recover(cluster.RecoverConfig{DataDir: n.Dir}); err != nil || report.Index == 0 {
			t.Fatalf("unexpected report %+v, error %v", report, err)
		}
	}
	if _, err := cluster.Recover(cluster.RecoverConfig{DataDir: n.Dir, Apply: true}); err != nil {
		t.Fatal(err)
	}
}

// A node keeps a damaged table until it has rejoined, because that table may be the cluster's last copy.
func TestDamagedTableIsKeptUntilTheNodeIsAMember(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Leader(), "a")
		p := create(t, c.Leader())
		c.WaitConverged()
		for _, n := range c.All() {
			n.Crash()
		}
		kept, other := c.Node("n2"), c.Node("n3") // n1 never returns
		for _, n := range []*clustertest.Node{kept, other} {
			n.FlipBit("log-*", 200)
			for range 2 { // the second start must keep the damaged files too
				n.Start()
				c.WaitUntil("its table is set aside", func() bool { return n.HasRaftFile("aside/log-*") && !n.HasRaftFile("log-*") })
				n.Crash()
			}
		}
		kept.FlipBit("aside/log-*", 200) // flipping the bit back repairs the log
		recoverTable(t, kept)
		kept.Join, other.Join = nil, []string{kept.Host.Addr(clustertest.NodePort)}
		kept.Start().WaitJoined()
		other.Start().WaitJoined()
		if _, ok := other.Get().Table().Lookup(app, p.Room); !ok {
			t.Error("a room is lost")
		}
		c.WaitUntil("the old tables are removed", func() bool { return !kept.HasRaftFile("aside") && !other.HasRaftFile("aside") })
	})
}

// The node has moved its damaged table aside and rejoined, but has not fetched a new table yet. Recover must use the old
// table.
func TestRecoverRestoresATableThatWasNotReplaced(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Leader(), "a")
		create(t, c.Leader())
		c.WaitConverged()
		n := c.Follower()
		n.Crash()
		n.FlipBit("log-*", 200)
		n.Disk.SetFull(true) // the node is admitted but cannot create its log
		n.Start()
		c.WaitUntil("it has ended", func() bool { return n.Err() != nil })
		n.FlipBit("aside/log-*", 200) // flipping the bit back repairs the log
		recoverTable(t, n)
	})
}

// Even a dry run of Recover moves the node's previous table back into place. That table must never run under the node's new
// server ID.
func TestNodeFetchesTheNewTableAfterADryRun(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		kept, lost := c.Node("n1"), c.Node("n2")
		c.WaitConverged()
		kept.Crash()
		register(t, lost, "a") // the surviving node never receives this backend
		for range 20 {
			create(t, lost)
		}
		for _, n := range c.Running() {
			n.Crash()
		}
		recoverTable(t, kept)
		kept.Start().WaitJoined()
		lost.Disk.SetFull(true) // the node is admitted but cannot create its log
		lost.Start()
		c.WaitUntil("it has ended", func() bool { return lost.Err() != nil })
		lost.Disk.SetFull(false)
		if report, err := cluster.Recover(cluster.RecoverConfig{DataDir: lost.Dir}); err != nil || report.Index == 0 {
			t.Fatalf("unexpected report %+v, error %v", report, err)
		}
		lost.Start().WaitJoined()
		register(t, kept, "b")
		c.WaitConverged()
	})
}

// Rule 24.6: A snapshot always contains a member's table, never the stale or empty table of a starting node. It can be restored
// over a damaged or missing table.
//
// A node that has not rejoined must reject snapshot requests, because its stale table could replace a good backup. It must
// also reject requests to list or change secrets.
func TestNodeThatWaitsForItsClusterSavesNoSnapshot(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		for _, n := range c.All() {
			n.Crash()
		}
		n := c.Node("n1").Start().Get()
		c.WaitUntil("it waits", func() bool { return n.WaitingFor() != "" })
		if _, err := n.SnapshotSave(io.Discard); !errors.Is(err, cluster.ErrNotMember) {
			t.Errorf("save a snapshot: %v", err)
		}
		if _, err := n.Rotation.Add(t.Context(), nil); !errors.Is(err, cluster.ErrNotMember) {
			t.Errorf("add a secret: %v", err)
		}
		if _, err := n.Rotation.Status(t.Context()); !errors.Is(err, cluster.ErrNotMember) {
			t.Errorf("list the secrets: %v", err)
		}
	})
}

// Proves rule 24.6.
func TestSnapshotReplacesADamagedTable(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n := c.Node("n1")
		register(t, n, "a")
		p := create(t, n)
		var saved bytes.Buffer
		if _, err := n.Get().SnapshotSave(&saved); err != nil {
			t.Fatal(err)
		}
		n.Crash()
		n.FlipBit("log-*", 200)
		for _, damage := range []string{"damaged", "gone"} {
			if damage == "gone" {
				n.Crash()
				if err := consensus.Wipe(filepath.Join(n.Dir, "raft")); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := n.Open(); err == nil || !strings.Contains(err.Error(), "snapshot restore") {
				t.Fatalf("with a table that is %s: %v", damage, err)
			}
			if _, err := cluster.RestoreSnapshot(cluster.RestoreConfig{DataDir: n.Dir}, bytes.NewReader(saved.Bytes())); err != nil {
				t.Fatalf("with a table that is %s: %v", damage, err)
			}
			n.Start().WaitJoined()
			if _, ok := n.Get().Table().Lookup(app, p.Room); !ok {
				t.Error("a room is lost")
			}
		}
	})
}
