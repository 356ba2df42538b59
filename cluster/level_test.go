package cluster_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

// oldLevel is this version's feature level, and newLevel simulates the next version.
const oldLevel, newLevel = placement.MaxLevel, placement.MaxLevel + 1

// laterCommand simulates a command that needs the next feature level.
type laterCommand struct{ placement.PutRecord }

func (*laterCommand) NeedsLevel() uint16 { return newLevel }

func commitLater(t *testing.T, c *clustertest.Cluster) error {
	return cluster.Commit(t.Context(), c.Leader().Get(), &laterCommand{placement.PutRecord{Name: "later"}})
}

// versions returns a function that starts or restarts a node with a given feature level. The leader raises the level at its
// second sweep.
func versions(c *clustertest.Cluster, snapshotBytes int64) func(*clustertest.Node, uint16) *clustertest.Node {
	var levels sync.Map
	c.Change = func(node string, cfg *cluster.Config) {
		cfg.RaiseAfter, cfg.SweepInterval, cfg.SnapshotBytes = time.Second, sweepInterval, snapshotBytes
		if level, ok := levels.Load(node); ok {
			cfg.Level = level.(uint16)
		}
	}
	return func(n *clustertest.Node, level uint16) *clustertest.Node {
		levels.Store(n.Name, level)
		return n.Restart()
	}
}

func TestLevelIsRaisedWhenEveryNodeKnowsIt(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		start, leader, other := versions(c, 0), c.Leader(), c.Follower()
		stays := func(why string, sweeps time.Duration) {
			t.Helper()
			time.Sleep(sweeps * sweepInterval)
			if err := commitLater(t, c); err == nil || !strings.Contains(err.Error(), "needs feature level") {
				t.Fatalf("a command of the next level while %s: %v", why, err)
			}
		}
		start(leader, newLevel).Joined()
		time.Sleep(sweepInterval / 10) // keeps the following steps from racing with a sweep
		stays("a node is old", 2)
		other.Kill()
		stays("a node is down", 2)
		start(other, newLevel).Joined()
		stays("the operator may still go back", 1)
		c.Until("the level is raised", func() bool { return other.Get().Table().Level() == newLevel })
		if err := commitLater(t, c); err != nil {
			t.Error(err)
		}
	})
}

func TestOldVersionCannotJoin(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		start := versions(c, 0)
		start(c.Add("n1", "eu"), newLevel).Joined()
		n := c.Add("n2", "eu")
		if err := start(n, oldLevel).Ended(); err == nil || !strings.Contains(err.Error(), placement.ErrLevel.Error()) {
			t.Errorf("the node ended with: %v", err)
		}
		if server := serverOf(c, n.Name); server != "" {
			t.Errorf("the node has replica %s", server)
		}
		start(n, newLevel).Joined()
	})
}

// An old version must not modify a log or snapshot that a newer version wrote, either at startup or in Recover.
func TestOldVersionLeavesNewerDataAlone(t *testing.T) {
	for name, snapshotBytes := range map[string]int64{"log": 0, "snapshot": 1} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) { oldVersionLeavesNewerDataAlone(t, snapshotBytes) })
		})
	}
}

func oldVersionLeavesNewerDataAlone(t *testing.T, snapshotBytes int64) {
	c := clustertest.NewCluster(t)
	start, n := versions(c, snapshotBytes), c.Add("n1", "eu")
	start(n, newLevel).Joined()
	register(t, n, "a")
	room := create(t, n).Room
	c.Until("there is a snapshot", func() bool { return snapshotBytes == 0 || n.Has("snapshots/*[0-9]/state.bin") })
	if err := start(n, oldLevel).Ended(); !errors.Is(err, placement.ErrLevel) || strings.Contains(err.Error(), "checksum") {
		t.Errorf("the node ended with: %v", err)
	}
	if _, err := cluster.Recover(cluster.RecoverConfig{DataDir: n.Dir, Apply: true}); !errors.Is(err, placement.ErrLevel) {
		t.Errorf("recover: %v", err)
	}
	if _, ok := start(n, newLevel).Joined().Table().Lookup(app, room); !ok {
		t.Error("the room is lost")
	}
}

// The old version can restore a snapshot that the new version saved before raising the level.
func TestSnapshotLeadsBackToTheOldVersion(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		start, n, other := versions(c, 0), c.Leader(), c.Follower()
		start(other, newLevel).Joined()
		register(t, n, "a")
		room := create(t, n).Room
		var saved bytes.Buffer
		if _, err := start(n, newLevel).Joined().SnapshotSave(&saved); err != nil {
			t.Fatal(err)
		}
		c.Until("the level is raised", func() bool { return other.Get().Table().Level() == newLevel })
		other.Crash()
		n.Crash()
		if _, err := cluster.RestoreSnapshot(n.Dir, &saved); err != nil {
			t.Fatal(err)
		}
		if _, ok := start(n, oldLevel).Joined().Table().Lookup(app, room); !ok {
			t.Error("the room is lost")
		}
		if err := os.RemoveAll(filepath.Join(other.Dir, "raft")); err != nil {
			t.Fatal(err)
		}
		start(other, oldLevel).Joined()
	})
}
