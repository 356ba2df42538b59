package cluster_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// An outdated copy of a voter must not vote. If the original and a second voter crashed, the copy could form a majority with
// the third voter and lose committed entries.
//
// Proves rule membership.3.
func TestCopyOfANodeDoesNotVote(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) { copyDoesNotVote(t, "n2", "n1") })
}

// The leader must reject a caller that has the leader's own node ID.
//
// Proves rule membership.3.
func TestCopyOfTheLeaderDoesNotVote(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) { copyDoesNotVote(t, "n1", "n2") })
}

func copyDoesNotVote(t *testing.T, original, other string) {
	c := clustertest.Form(t, 3)
	c.WaitVoters(3)
	leader, n, behind := c.Node("n1"), c.Node(original), c.Node("n3")
	register(t, leader, "a")
	c.WaitConverged()
	behind.Crash()
	twin := startCopy(t, c, n)
	p := create(t, leader)
	if err := twin.WaitExit(); err == nil || !strings.Contains(err.Error(), "still runs at") {
		t.Fatalf("the copy ended with %v", err)
	}
	c.Node(other).Crash()
	n.Crash()
	behind.Start()
	if _, err := twin.Open(); err == nil || !strings.Contains(err.Error(), "is a copy") {
		t.Errorf("the copy was started again: %v", err)
	}
	c.WaitUntil("the third node waits", func() bool { return behind.Get().WaitingFor() != "" })
	n.Start().WaitJoined()
	if _, ok := behind.WaitJoined().Table().Lookup(app, p.Room); !ok {
		t.Error("a committed room is lost")
	}
}

// startCopy starts a new node with n's ID and a copy of n's data directory.
func startCopy(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) *clustertest.Node {
	t.Helper()
	twin := c.Add("twin", "eu")
	twin.Dir = copyData(t, n)
	c.Configure = func(node string, cfg *cluster.Config) {
		if node == "twin" {
			cfg.NodeID = n.Name
		}
	}
	return twin.Start()
}

func copyData(t *testing.T, n *clustertest.Node) string {
	t.Helper()
	synctest.Wait() // a running node may be replacing its state file
	dir := filepath.Join(t.TempDir(), "copy")
	testenv.Check(t, copyDir(n.Dir, dir))
	return dir
}

// copyDir copies a directory with its permissions. Running cp instead would keep this package out of Go's test cache.
func copyDir(from, to string) error {
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(from), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Stat(filepath.Join(from, name))
		if err != nil {
			return err
		}
		return os.Chmod(filepath.Join(to, name), info.Mode())
	})
}

// A copy of the only voter must stop, because it could elect itself and form a second cluster.
//
// Proves rule membership.3.
func TestCopyOfTheOnlyNodeFormsNoSecondCluster(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		twin := startCopy(t, c, c.Node("n1")) // the copy is configured to join the original
		if err := twin.WaitExit(); err == nil || !strings.Contains(err.Error(), "still runs at") {
			t.Fatalf("the copy ended with %v", err)
		}
	})
}
