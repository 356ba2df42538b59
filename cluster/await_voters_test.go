package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// waitReady waits until a node has joined and passes CheckVoters, and returns the time between the two.
func waitReady(c *clustertest.Cluster, n *clustertest.Node) time.Duration {
	n.WaitJoined()
	joined := time.Now()
	c.WaitUntil(n.Name+" is ready", func() bool { return n.Get().CheckVoters() == nil })
	return time.Since(joined)
}

// formReady starts nodes one after another, each as soon as the previous one is ready.
func formReady(t *testing.T, nodes, maxVoters int) *clustertest.Cluster {
	c := clustertest.NewCluster(t)
	c.Configure = func(_ string, cfg *cluster.Config) { cfg.MaxVoters = maxVoters }
	for i := range nodes {
		if waited := waitReady(c, c.Add(fmt.Sprintf("n%d", i+1), "eu").Start()); waited > 10*time.Second {
			t.Fatalf("node %d was ready only after %v", i+1, waited)
		}
	}
	return c
}

func joinRunning(c *clustertest.Cluster, n *clustertest.Node) *clustertest.Node {
	n.Join = nil
	for _, other := range c.Running() {
		n.Join = append(n.Join, other.Host.Addr(clustertest.NodePort))
	}
	return n
}

func terminate(t *testing.T, n *clustertest.Node) {
	testenv.Check(t, n.Get().AnnounceStop(t.Context()))
	testenv.Check(t, n.Get().HandOver(t.Context()))
	n.Crash()
}

// Rule membership.12: Replacing each node as soon as the previous replacement is ready keeps the quorum.
func TestReplacingNodesByReadinessKeepsTheQuorum(t *testing.T) {
	stops := map[string]func(*testing.T, *clustertest.Node){
		"SIGTERM":   terminate,
		"power cut": func(_ *testing.T, n *clustertest.Node) { n.Kill() },
	}
	for _, size := range []struct{ nodes, maxVoters int }{{3, 5}, {4, 5}, {5, 5}, {5, 3}} {
		for stopName, stop := range stops {
			for _, method := range []string{"same name", "new name", "new node first"} {
				t.Run(fmt.Sprintf("%d nodes/at most %d voters/%s/%s", size.nodes, size.maxVoters, stopName, method), func(t *testing.T) {
					clustertest.Bubble(t, func(t *testing.T) {
						c := formReady(t, size.nodes, size.maxVoters)
						replaceAll(t, c, method, stop)
					})
				})
			}
		}
	}
}

func replaceAll(t *testing.T, c *clustertest.Cluster, method string, stop func(*testing.T, *clustertest.Node)) {
	backend := register(t, c.Leader(), "a").Backend
	old := c.All()
	c.Rand.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })

	for _, n := range old {
		if method != "new node first" {
			stop(t, n)
		}
		next := n
		if method != "same name" {
			next = c.Add("new-"+n.Name, "eu")
		}
		if waited := waitReady(c, startWithEmptyDisk(t, joinRunning(c, next))); waited > 30*time.Second {
			t.Errorf("%s was ready only after %v", next.Name, waited)
		}
		if method == "new node first" {
			stop(t, n)
		}
	}

	if next := register(t, c.Leader(), "b").Backend; next <= backend {
		t.Errorf("backend %d follows backend %d, so the table was lost", next, backend)
	}
}

func TestNewNodeWaitsForTheSuccessorOfAStoppingVoter(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := formReady(t, 3, 5)
		stopping := c.Follower()
		testenv.Check(t, stopping.Get().AnnounceStop(t.Context()))
		n := c.Add("n4", "eu").Start()
		n.WaitJoined()
		time.Sleep(10 * time.Second)
		if n.Get().CheckVoters() == nil {
			t.Error("the new node is ready while a voter is stopping")
		}

		stopping.Crash()
		waitReady(c, n)
		if role := n.Get().OwnStatus().Role; role != "voter" {
			t.Errorf("the new node is ready as a %s", role)
		}
	})
}

func TestNewNodeKeepsWaitingAfterARestart(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := formReady(t, 3, 5)
		stopping := c.Follower()
		testenv.Check(t, stopping.Get().AnnounceStop(t.Context()))
		n := c.Add("n4", "eu").Start()
		n.WaitJoined()
		if n.Restart().WaitJoined().CheckVoters() == nil {
			t.Error("the restart has made the new node ready while a voter is stopping")
		}

		stopping.Crash()
		waitReady(c, n)
	})
}

func TestNodesThatCannotAddAVoteAreReadyImmediately(t *testing.T) {
	for _, size := range []struct{ nodes, maxVoters int }{{1, 5}, {3, 5}, {3, 1}} {
		t.Run(fmt.Sprintf("%d nodes/at most %d voters", size.nodes, size.maxVoters), func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := formReady(t, size.nodes, size.maxVoters)
				c.Leader().Get().AnnounceDraining(true) // a drained node keeps voting
				if waited := waitReady(c, c.Add("extra", "eu").Start()); waited > time.Second {
					t.Errorf("the extra node was ready after %v", waited)
				}
			})
		})
	}
}

func TestMissingVoterMakesNoMemberUnready(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := formReady(t, 4, 5)
		c.Node("n2").Kill()
		for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			if slices.ContainsFunc(c.Running(), func(n *clustertest.Node) bool { return n.Get().CheckVoters() != nil }) {
				t.Fatal("a running node is not ready")
			}
		}

		c.Node("n3").Kill()
		if waited := waitReady(c, c.Node("n4").Restart()); waited > 0 {
			t.Errorf("a restarted node was ready after %v", waited)
		}
	})
}
