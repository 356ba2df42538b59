package cluster_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// A node starts from a backup in which it is the only voter. The node must not become a second leader.
//
// Proves rule membership.3.
func TestDataFromBeforeTheOthersJoinedIsNotUsed(t *testing.T) {
	for _, join := range []bool{true, false} {
		t.Run(fmt.Sprintf("join=%v", join), func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) { dataFromBeforeTheOthersJoinedIsNotUsed(t, join) })
		})
	}
}

func dataFromBeforeTheOthersJoinedIsNotUsed(t *testing.T, join bool) {
	c := clustertest.Form(t, 1)
	n := c.Node("n1")
	old := backUpOnlyVoter(t, n)
	for _, name := range []string{"n2", "n3"} {
		c.Add(name, "eu").Start().WaitJoined()
	}
	c.WaitVoters(3)
	n.Crash()
	register(t, c.Leader(), "a")
	create(t, c.Leader())
	n.Dir = old
	others := []string{c.Node("n2").Host.Addr(clustertest.NodePort)}
	if !join {
		n.Start()
		c.WaitUntil("it does not use its data", func() bool { return strings.Contains(c.Log(), "start it with --join\" node=n1") })
		n.Crash()
	}
	n.Join = others
	n.Start().WaitJoined()
	register(t, c.Node("n2"), "b")
	c.WaitConverged()
}

// A node starts from a backup made while it was the only voter. The other nodes must keep all entries committed since the
// backup.
//
// Proves rule membership.3.
func TestOldDataOfOneNodeDoesNotReplaceTheClusters(t *testing.T) {
	for name, story := range map[string]struct {
		nodes  int // cluster size at the time of the backup
		before func(t *testing.T, c *clustertest.Cluster, n *clustertest.Node)
		start  func(c *clustertest.Cluster, n *clustertest.Node)
	}{
		"all start together":                                          {nodes: 1, start: startTogether},
		"all start together, one known without a vote":                {nodes: 2, start: startTogether},
		"the others start later":                                      {nodes: 2, start: startBeforePeers},
		"the others start later, and are not known yet":               {nodes: 1, start: startBeforePeers},
		"it has restarted before the others":                          {nodes: 2, start: restartBeforePeers},
		"it has restarted before the others, which are not known yet": {nodes: 1, start: restartBeforePeers},
		"it was cut off":                                              {nodes: 2, start: startCutOff},
		"it was removed":                                              {nodes: 1, before: removeNode, start: startAlone},
		"it was rebuilt":                                              {nodes: 1, before: rebuildNode, start: startAlone},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, story.nodes)
				n := c.Node("n1")
				old := backUpOnlyVoter(t, n)
				for i := story.nodes; i < 3; i++ {
					c.Add(fmt.Sprintf("n%d", i+1), "eu").Start().WaitJoined()
				}
				c.WaitVoters(3)
				n.Crash()
				n.Join = []string{c.Node("n2").Host.Addr(clustertest.NodePort)}
				if story.before != nil {
					story.before(t, c, n)
				}
				register(t, c.Leader(), "a")
				p := create(t, c.Leader())
				time.Sleep(time.Second) // wait for replication
				n.Dir = old
				story.start(c, n)
				expectRoomOnAllNodes(t, c, p)
			})
		})
	}
}

func removeNode(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) {
	if err := c.Leader().Get().ForceRemove(t.Context(), n.Name); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * time.Minute) // lets the leader stop contacting the node
	c.Net.SetAll(memnet.Path{Delay: 20 * time.Millisecond})
}

// rebuildNode runs the node with an empty data directory, so that the cluster pins a new key for its name. It then stops the
// node.
func rebuildNode(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) {
	n.Dir = t.TempDir()
	n.Start().WaitJoined()
	c.WaitVoters(3)
	n.Crash()
	time.Sleep(3 * time.Minute)
}

func startAlone(_ *clustertest.Cluster, n *clustertest.Node) { n.Start() }

func startTogether(c *clustertest.Cluster, _ *clustertest.Node) {
	for _, n := range c.Running() {
		n.Crash()
	}
	for _, n := range c.All() {
		n.Start()
	}
}

// startBeforePeers starts n while the other nodes are down, so that n elects itself before it can reach them.
func startBeforePeers(c *clustertest.Cluster, n *clustertest.Node) {
	others := c.Running()
	for _, other := range others {
		other.Crash()
	}
	n.Start().WaitJoined()
	for _, other := range others {
		other.Start()
	}
}

// restartBeforePeers restarts n several times while the other nodes are down, so that n's log has the highest term.
func restartBeforePeers(c *clustertest.Cluster, n *clustertest.Node) {
	others := c.Running()
	for _, other := range others {
		other.Crash()
	}
	for range 5 {
		n.Restart().WaitJoined()
	}
	for _, other := range others {
		other.Start()
	}
}

func startCutOff(c *clustertest.Cluster, n *clustertest.Node) {
	c.Partition([]string{"n1"}, []string{"n2", "n3"})
	n.Start().WaitJoined()
	c.Heal()
}

// Restoring a snapshot over a damaged table restarts the log at term 1. The node must forget the term in which it became the
// only voter. Otherwise it would dismiss its peers' newer entries, which have lower terms, as uncommitted.
func TestOldDataFromAfterARestore(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		n, other := c.Node("n1"), c.Node("n2")
		for range 5 {
			n.Restart().WaitJoined() // each restart starts a new term
		}
		c.WaitUntil("the other one is the only voter", func() bool { return n.Get().Leave(t.Context()) == nil })
		n.Crash()
		time.Sleep(2 * time.Second) // lets the node record its voter status on disk
		restoreDamaged(t, other)
		old := backUpOnlyVoter(t, other)
		n.Join = []string{other.Host.Addr(clustertest.NodePort)}
		n.Start().WaitJoined()
		c.Add("n3", "eu").Start().WaitJoined()
		c.WaitVoters(3)
		other.Crash()
		register(t, c.Leader(), "a")
		p := create(t, c.Leader())
		time.Sleep(time.Second) // wait for replication
		other.Dir, other.Join = old, []string{n.Host.Addr(clustertest.NodePort)}
		restartBeforePeers(c, other)
		expectRoomOnAllNodes(t, c, p)
	})
}

func restoreDamaged(t *testing.T, n *clustertest.Node) {
	t.Helper()
	var saved bytes.Buffer
	if _, err := n.Get().SnapshotSave(&saved); err != nil {
		t.Fatal(err)
	}
	n.Crash()
	n.FlipBit("log-*", 200)
	if _, err := cluster.RestoreSnapshot(cluster.RestoreConfig{DataDir: n.Dir}, &saved); err != nil {
		t.Fatal(err)
	}
	n.Start().WaitJoined()
}

// If the only voter has stale data, an operator can recover the cluster from a non-voter with newer data.
//
// Proves rule membership.3.
func TestOldDataOfTheOnlyVoter(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		c.WaitVoters(1)
		n, other := c.Node("n1"), c.Node("n2")
		old := backUpOnlyVoter(t, n)
		register(t, n, "a")
		p := create(t, n)
		c.WaitConverged()
		n.Crash()
		n.Dir = old
		n.Start()
		c.WaitUntil("it does not use its data", func() bool { return strings.Contains(c.Log(), "node n2 has newer data") })
		other.Crash()
		if _, err := cluster.Recover(cluster.RecoverConfig{DataDir: other.Dir, Apply: true}); err != nil {
			t.Fatal(err)
		}
		other.Start()
		expectRoomOnAllNodes(t, c, p)
	})
}

// The only voter must not wait for the other nodes, because they may never return.
//
// Proves rule membership.3.
func TestOnlyVoterStartsWithoutTheOthers(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		c.WaitVoters(1)
		time.Sleep(2 * time.Second) // lets the node record its voter status on disk
		c.Node("n2").Crash()
		expectRestartWithin(t, c.Node("n1"), 7*time.Second)
		c.Node("n2").Start().WaitJoined()
		expectRestartWithin(t, c.Node("n1"), 3*time.Second) // n2 responds now, so n1 does not wait for a timeout
	})
}

func expectRestartWithin(t *testing.T, n *clustertest.Node, limit time.Duration) {
	t.Helper()
	began := time.Now()
	n.Restart().WaitJoined()
	t.Logf("it was back after %v", time.Since(began))
	if took := time.Since(began); took > limit {
		t.Errorf("it was back after %v, want %v", took, limit)
	}
}

// A node starts from a backup in which it is the only voter, while the current voter is down. The newer data must survive
// when the two nodes reconnect.
//
// Proves rule membership.3.
func TestOldDataOfANodeThatHasLeft(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		c.WaitVoters(1)
		n, other := c.Node("n1"), c.Node("n2")
		old := backUpOnlyVoter(t, n)
		c.WaitUntil("it may leave", func() bool { return n.Get().Leave(t.Context()) == nil })
		n.Crash()
		register(t, other, "a")
		p := create(t, other)
		time.Sleep(5 * time.Second) // lets the node record its voter status on disk
		other.Crash()
		n.Dir = old
		n.Start().WaitJoined()
		other.Start()
		expectRoomOnAllNodes(t, c, p)
	})
}

// A partitioned leader dies with uncommitted entries. The cluster then shrinks to one voter, which restarts. The former
// leader must be able to rejoin, although its log has entries that the voter lacks.
//
// Proves rule membership.3.
func TestFormerLeaderComesBackToTheOnlyVoter(t *testing.T) {
	for name, shrink := range map[string]func(t *testing.T, c *clustertest.Cluster, former string){
		"it was removed": func(t *testing.T, c *clustertest.Cluster, former string) {
			if err := c.Leader().Get().ForceRemove(t.Context(), former); err != nil {
				t.Fatal(err)
			}
		},
		"another node has left": func(t *testing.T, c *clustertest.Cluster, _ string) {
			time.Sleep(10 * time.Second) // wait until the former leader counts as dead
			n := c.Follower()
			if err := n.Get().Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			n.Crash()
		},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 3)
				c.WaitVoters(3)
				former := c.Leader()
				c.Partition([]string{former.Name})
				time.Sleep(2 * time.Second)
				former.Kill()
				c.Heal()
				shrink(t, c, former.Name)
				c.WaitVoters(1)
				time.Sleep(2 * time.Second) // lets the node record its voter status on disk
				n := c.Leader()
				n.Restart().WaitJoined()
				former.Join = []string{n.Host.Addr(clustertest.NodePort)}
				former.Start().WaitJoined()
			})
		})
	}
}

// backUpOnlyVoter waits for n to save its only-voter status, and returns a copy of n's data directory. It stops n for the
// copy and restarts n afterwards.
func backUpOnlyVoter(t *testing.T, n *clustertest.Node) string {
	t.Helper()
	time.Sleep(5 * time.Second)
	n.Crash()
	old := copyData(t, n)
	n.Start().WaitJoined()
	return old
}

// expectRoomOnAllNodes waits until all nodes are members, and checks that every table contains p.Room.
func expectRoomOnAllNodes(t *testing.T, c *clustertest.Cluster, p placement.Placed) {
	t.Helper()
	time.Sleep(30 * time.Second)
	for _, n := range c.All() {
		if _, ok := n.WaitJoined().Table().Lookup(app, p.Room); !ok {
			t.Errorf("%s has lost the room", n.Name)
		}
	}
	c.WaitConverged()
}

// Two nodes that were recovered separately both keep their tables, because only an operator can decide which table to
// discard.
func TestSeparatelyRecoveredNodesKeepTheirData(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Leader(), "a")
		for range 5 {
			create(t, c.Leader())
		}
		c.WaitConverged()
		for _, n := range c.All() {
			n.Kill()
		}
		apart := []*clustertest.Node{c.Node("n1"), c.Node("n2")}
		for i, n := range apart {
			cfg := cluster.RecoverConfig{DataDir: n.Dir, Apply: true} // the fake clock stands still, so both get the same generation
			if _, err := cluster.Recover(cfg); err != nil {
				t.Fatal(err)
			}
			n.Join = []string{apart[1-i].Host.Addr(clustertest.NodePort)}
		}
		first := map[string]*cluster.Node{}
		for _, n := range apart {
			n.Start()
		}
		for _, n := range apart {
			first[n.Name] = n.WaitJoined()
		}
		c.WaitUntil("they have met", func() bool { return strings.Contains(c.Log(), "recovered separately") })
		for _, n := range apart {
			if n.Err() != nil || n.Get() != first[n.Name] || n.Get().Table().Stats().Rows != 5 {
				t.Errorf("%s: %v, %d rows", n.Name, n.Err(), n.Get().Table().Stats().Rows)
			}
		}
		for _, n := range apart {
			n.Kill() // otherwise the test's cleanup would find that the tables differ
		}
	})
}

func TestBackupWithADroppedSecretFormsNoSecondCluster(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n := c.Node("n1")
		backup := copyData(t, n)
		c.Add("n2", "eu").Start().WaitJoined()
		n.Crash()

		n.Dir, n.Join = backup, []string{c.Node("n2").Host.Addr(clustertest.NodePort)}
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Keys = trust.NewKeys(c.Keys.Name()) }
		if err := n.Start().WaitExit(); err == nil || !strings.Contains(err.Error(), "current key file") {
			t.Errorf("Run returned %v, want a request for the current key file", err)
		}
	})
}

// A restarted peer without a leader rejects an unknown secret with ErrInvitesUnavailable. That error must also stop a node
// that starts from an old backup.
func TestBackupWithADroppedSecretStopsWhileItsPeerRestarts(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n, peer := c.Node("n1"), c.Add("n2", "eu")
		backup := copyData(t, n)
		peer.Start().WaitJoined()
		n.Crash()
		peer.Crash()
		peer.Start()
		defer peer.Kill()

		// Simulate the removal of n1. Otherwise the peer would accept its pinned key.
		if err := cluster.ForgetPeers(peer.Get()); err != nil {
			t.Fatal(err)
		}
		n.Dir, n.Join = backup, []string{peer.Host.Addr(clustertest.NodePort)}
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Keys = trust.NewKeys(c.Keys.Name()) }
		if err := n.Start().WaitExit(); err == nil || !strings.Contains(err.Error(), "current key file") {
			t.Errorf("Run returned %v, want a request for the current key file", err)
		}
	})
}
