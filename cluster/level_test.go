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

// nextLevelCommand simulates a command that needs the next feature level.
type nextLevelCommand struct{ placement.PutRecord }

func (*nextLevelCommand) NeedsLevel() uint16 { return newLevel }

func commitNextLevelCommand(t *testing.T, c *clustertest.Cluster) error {
	return cluster.Commit(t.Context(), c.Leader().Get(), &nextLevelCommand{placement.PutRecord{Name: "later"}})
}

// levelStarter returns a function that starts or restarts a node with a given feature level. It configures the leader to raise
// the level after two sweeps.
func levelStarter(c *clustertest.Cluster, snapshotBytes int64) func(*clustertest.Node, uint16) *clustertest.Node {
	var levels sync.Map
	c.Configure = func(node string, cfg *cluster.Config) {
		cfg.RaiseLevelAfter, cfg.SweepInterval, cfg.SnapshotBytes = time.Second, sweepInterval, snapshotBytes
		if level, ok := levels.Load(node); ok {
			cfg.Level = level.(uint16)
		}
	}
	return func(n *clustertest.Node, level uint16) *clustertest.Node {
		levels.Store(n.Name, level)
		return n.Restart()
	}
}

// Rule 28.10: The feature level rises only when every node supports it. After that, an older version exits without damaging
// data.
func TestLevelIsRaisedWhenEveryNodeKnowsIt(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		start, leader, other := levelStarter(c, 0), c.Leader(), c.Follower()
		stays := func(why string, sweeps time.Duration) {
			t.Helper()
			time.Sleep(sweeps * sweepInterval)
			if err := commitNextLevelCommand(t, c); err == nil || !strings.Contains(err.Error(), "needs feature level") {
				t.Fatalf("a command of the next level while %s: %v", why, err)
			}
		}
		start(leader, newLevel).WaitJoined()
		time.Sleep(sweepInterval / 10) // keeps the following steps from racing with a sweep
		stays("a node is old", 2)
		other.Kill()
		stays("a node is down", 2)
		start(other, newLevel).WaitJoined()
		stays("the operator may still go back", 1)
		c.WaitUntil("the level is raised", func() bool { return other.Get().Table().Level() == newLevel })
		if err := commitNextLevelCommand(t, c); err != nil {
			t.Error(err)
		}
	})
}

func TestLoneNodeRaisesTheLevelAsItStarts(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		if got := levelStarter(c, 0)(c.Leader(), newLevel).WaitJoined().Table().Level(); got != newLevel {
			t.Errorf("the node has joined at level %d", got)
		}
	})
}

// Proves rule 28.10.
func TestOldVersionCannotJoin(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		start := levelStarter(c, 0)
		start(c.Add("n1", "eu"), newLevel).WaitJoined()
		n := c.Add("n2", "eu")
		if err := start(n, oldLevel).WaitExit(); err == nil || !strings.Contains(err.Error(), placement.ErrLevel.Error()) {
			t.Errorf("the node ended with: %v", err)
		}
		if server := serverOf(c, n.Name); server != "" {
			t.Errorf("the node has replica %s", server)
		}
		start(n, newLevel).WaitJoined()
	})
}

// An old version must not modify a log or snapshot that a newer version wrote, either at startup or in Recover.
//
// Proves rule 28.10.
func TestOldVersionLeavesNewerDataAlone(t *testing.T) {
	for name, snapshotBytes := range map[string]int64{"log": 0, "snapshot": 1} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) { oldVersionLeavesNewerDataAlone(t, snapshotBytes) })
		})
	}
}

func oldVersionLeavesNewerDataAlone(t *testing.T, snapshotBytes int64) {
	c := clustertest.NewCluster(t)
	start, n := levelStarter(c, snapshotBytes), c.Add("n1", "eu")
	start(n, newLevel).WaitJoined()
	register(t, n, "a")
	room := create(t, n).Room
	c.WaitUntil("there is a snapshot", func() bool { return snapshotBytes == 0 || n.HasRaftFile("snapshots/*[0-9]/state.bin") })
	if err := start(n, oldLevel).WaitExit(); !errors.Is(err, placement.ErrLevel) || strings.Contains(err.Error(), "corrupt") {
		t.Errorf("the node ended with: %v", err)
	}
	if _, err := cluster.Recover(cluster.RecoverConfig{DataDir: n.Dir, Apply: true}); !errors.Is(err, placement.ErrLevel) {
		t.Errorf("recover: %v", err)
	}
	if _, ok := start(n, newLevel).WaitJoined().Table().Lookup(app, room); !ok {
		t.Error("the room is lost")
	}
}

// The old version can restore a snapshot that the new version saved before raising the level.
//
// Proves rule 28.10.
func TestSnapshotLeadsBackToTheOldVersion(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		start, n, other := levelStarter(c, 0), c.Leader(), c.Follower()
		start(other, newLevel).WaitJoined()
		register(t, n, "a")
		room := create(t, n).Room
		var saved bytes.Buffer
		if _, err := start(n, newLevel).WaitJoined().SnapshotSave(&saved); err != nil {
			t.Fatal(err)
		}
		c.WaitUntil("the level is raised", func() bool { return other.Get().Table().Level() == newLevel })
		other.Crash()
		n.Crash()
		if _, err := cluster.RestoreSnapshot(cluster.RestoreConfig{DataDir: n.Dir}, &saved); err != nil {
			t.Fatal(err)
		}
		if _, ok := start(n, oldLevel).WaitJoined().Table().Lookup(app, room); !ok {
			t.Error("the room is lost")
		}
		if err := os.RemoveAll(filepath.Join(other.Dir, "raft")); err != nil {
			t.Fatal(err)
		}
		start(other, oldLevel).WaitJoined()
	})
}
