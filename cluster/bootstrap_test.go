package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

// newBootstrapCluster adds nodes n1, n2, ... that are configured to bootstrap a cluster together.
func newBootstrapCluster(t *testing.T, nodes int) *clustertest.Cluster {
	c := clustertest.NewCluster(t)
	c.Configure = func(_ string, cfg *cluster.Config) { cfg.BootstrapExpect = nodes }
	var all []string
	for i := range nodes {
		all = append(all, c.Add(fmt.Sprintf("n%d", i+1), "eu").Host.Addr(clustertest.NodePort))
	}
	for _, n := range c.All() {
		n.Join = all
	}
	return c
}

// startBootstrapCluster bootstraps a cluster and waits until all its nodes are voters.
func startBootstrapCluster(t *testing.T, nodes int) *clustertest.Cluster {
	t.Helper()
	c := newBootstrapCluster(t, nodes)
	for _, n := range c.All() {
		n.Start()
	}
	expectOneCluster(t, c)
	c.WaitVoters(nodes)
	return c
}

// expectOneCluster waits until all nodes are members, and checks that they are in the same cluster.
func expectOneCluster(t *testing.T, c *clustertest.Cluster) {
	t.Helper()
	want := c.Node("n1").WaitJoined().Table().Incarnation()
	for _, n := range c.All() {
		if got := n.WaitJoined().Table().Incarnation(); got != want {
			t.Errorf("%s is in cluster %x, n1 in %x", n.Name, got, want)
		}
	}
}

func startWithEmptyDisk(t *testing.T, n *clustertest.Node) *clustertest.Node {
	n.Dir = t.TempDir()
	return n.Start()
}

// hasLogLine reports whether a node has logged a line with all of the texts.
func hasLogLine(c *clustertest.Cluster, node string, texts ...string) bool {
	for line := range strings.Lines(c.Log()) {
		if strings.Contains(line, "node="+node+" ") && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			return true
		}
	}
	return false
}

// expectWaiting checks that n has not joined, and that it logs the given reason for waiting.
func expectWaiting(t *testing.T, c *clustertest.Cluster, n *clustertest.Node, what string) {
	t.Helper()
	c.WaitUntil(n.Name+" waits for "+what, func() bool { return hasLogLine(c, n.Name, "waiting to form the cluster", what) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if n.Get().WaitJoined(ctx) == nil {
		t.Errorf("%s is a member", n.Name)
	}
}

// Proves rules membership.2 and membership.3.
func TestFirstNodesFormOneCluster(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startBootstrapCluster(t, 3)
		incarnation := c.Node("n1").Get().Table().Incarnation()
		for _, n := range []*clustertest.Node{c.Node("n1"), c.Leader()} {
			n.Kill()
			if got := startWithEmptyDisk(t, n).WaitJoined().Table().Incarnation(); got != incarnation {
				t.Errorf("%s is in cluster %x after it was rebuilt, was in %x", n.Name, got, incarnation)
			}
			c.WaitVoters(3)
		}
	})
}

// Rule membership.2: Initial nodes with the same flags form exactly one cluster. While a node that may have the cluster's data
// is missing, they wait and log the reason. Two clusters with the same name and secret reject each other, and their nodes keep
// running.
//
// Bootstrapping waits for every node, because an unreachable node may already have the cluster's data.
func TestFirstNodesWaitForEachOther(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := newBootstrapCluster(t, 3)
		c.Node("n1").Start()
		c.Node("n2").Start()
		expectWaiting(t, c, c.Node("n1"), "10.0.0.3:7947")
		expectWaiting(t, c, c.Node("n2"), "10.0.0.3:7947")
		c.Net.Partition([]string{"n1"})
		c.Node("n3").Start()
		expectWaiting(t, c, c.Node("n3"), "10.0.0.1:7947")
		c.Heal()
		expectOneCluster(t, c)
	})
}

// Nodes outside the bootstrap list must not form the cluster, even if their names sort first.
//
// Proves rule membership.2.
func TestLaterNodesStartedWithTheFirstOnesJoinThem(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := newBootstrapCluster(t, 3)
		for i, name := range []string{"a1", "a2"} {
			c.Add(name, "eu").Join = c.Node("n1").Join[i:]
		}
		for _, n := range c.All() {
			n.Start()
		}
		expectOneCluster(t, c)
	})
}

// Rule membership.3: A rebuilt node joins under its old name with the same command. No other node can use a live node's name. A
// node started from a copy of a live node's data directory stops without voting. A node with an old backup does not overwrite
// its peers' data.
//
// A node that loses its disk while all others are down must not form a new cluster.
func TestRebuiltNodeWaitsForItsCluster(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startBootstrapCluster(t, 3)
		for _, n := range c.All() {
			n.Crash()
		}
		expectWaiting(t, c, startWithEmptyDisk(t, c.Node("n1")), "10.0.0.2:7947")
		c.Node("n2").Start()
		c.Node("n3").Start()
		expectOneCluster(t, c)
	})
}

// A node that is rebuilt without --join forms its own cluster. The old members still reach the node at its address, and must
// not switch to the new cluster.
//
// Proves rule membership.2.
func TestMembersOutliveASecondCluster(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startBootstrapCluster(t, 3)
		old, others := c.Node("n1"), []*clustertest.Node{c.Node("n2"), c.Node("n3")}
		incarnation := old.Get().Table().Incarnation()
		others[0].Kill()
		old.Kill()
		c.Configure, old.Join = nil, nil
		if startWithEmptyDisk(t, old).WaitJoined().Table().Incarnation() == incarnation {
			t.Fatal("the node has joined the old cluster")
		}
		c.WaitUntil("a member has met the second cluster", func() bool { return strings.Contains(c.Log(), "belongs to another cluster") })
		others[0].Start()
		for _, n := range others {
			if got := n.WaitJoined().Table().Incarnation(); got != incarnation {
				t.Errorf("%s is in cluster %x, was in %x", n.Name, got, incarnation)
			}
			register(t, n, n.Name)
		}
		old.Kill() // otherwise the test's cleanup would find that the tables differ
	})
}

// The founder loses its disk after the other nodes have seen its cluster, but before they have joined. The founder must then
// form the cluster again.
//
// Proves rule membership.2.
func TestFirstNodeThatLosesItsDiskFormsTheClusterAgain(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := newBootstrapCluster(t, 3)
		first := c.Node("n1")
		first.Disk.Hang() // keeps the founder from committing any join
		for _, n := range c.All() {
			n.Start()
		}
		for _, name := range []string{"n2", "n3"} {
			c.WaitUntil(name+" has seen the cluster", func() bool { return hasLogLine(c, name, "has not joined the cluster yet") })
		}
		c.Net.Partition([]string{"n1"})
		first.Disk.Heal()
		first.Kill()
		c.Heal()
		startWithEmptyDisk(t, first)
		expectOneCluster(t, c)
	})
}

func TestFirstNodesAreReadyOnceTheyCanLoseAnyOne(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := newBootstrapCluster(t, 3)
		for _, n := range c.All() {
			n.Start()
		}
		for _, n := range c.All() {
			n.WaitJoined()
		}
		c.WaitUntil("all nodes are ready", func() bool {
			return !slices.ContainsFunc(c.All(), func(n *clustertest.Node) bool { return n.Get().CheckVoters() != nil })
		})
		c.Node("n1").Kill()
		if leader := c.Leader(); leader.Name == "n1" {
			t.Error("the others have not elected a leader")
		}
	})
}

func TestFirstNodesGetReadyWithoutOneThatHasFailed(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := newBootstrapCluster(t, 3)
		for _, n := range c.All() {
			n.Start()
		}
		expectOneCluster(t, c)
		c.Node("n3").Kill()
		if c.Node("n1").Get().CheckVoters() == nil {
			t.Error("the founder is ready at once")
		}
		c.WaitUntil("the founder is ready", func() bool { return c.Node("n1").Get().CheckVoters() == nil })
	})
}
