package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

func TestNodeWithAnotherKeyFileIsRejected(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		outsider := c.Add("n2", "eu")
		c.Configure = func(node string, cfg *cluster.Config) {
			if node == "n2" {
				cfg.Keys = trust.NewKeys("test")
			}
		}
		outsider.Start()
		c.WaitUntil("it logs the rejection", func() bool { return strings.Contains(c.Log(), "have no secret in common") })
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		if err := outsider.Get().WaitJoined(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("joined without the secret: %v", err)
		}
		outsider.Crash()
		c.Configure = nil
		outsider.Start().WaitJoined()
	})
}

// A node that reuses the name of a live node can join only after the live node has died.
//
// Proves rule membership.3.
func TestNameOfALiveNodeIsNotTaken(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		second := c.Add("n3", "eu")
		c.Configure = func(node string, cfg *cluster.Config) {
			if node == "n3" {
				cfg.NodeID = "n2"
			}
		}
		second.Start()
		c.WaitUntil("it logs why it waits", func() bool { return strings.Contains(c.Log(), "choose another --node-id") })
		first := c.Node("n2").Get()
		if info, _ := first.Table().NodeInfo("n2"); info.Key != first.Lease().Key {
			t.Error("the name of a live node was taken")
		}
		c.Node("n2").Kill()
		second.WaitJoined()
		c.Node("n2").Start()
		if err := c.Node("n2").WaitExit(); !errors.Is(err, cluster.ErrNameTaken) {
			t.Errorf("a node whose name was taken over ended with %v", err)
		}
	})
}

// A second node with the same name must exit. If it kept retrying, it would take over the name when the first node restarts.
//
// Proves rule membership.3.
func TestSecondNodeOfANameStops(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		second := c.Add("n3", "eu")
		c.Configure = func(node string, cfg *cluster.Config) {
			if node == "n3" {
				cfg.NodeID = "n2"
			}
		}
		second.Start()
		if err := second.WaitExit(); !errors.Is(err, cluster.ErrNameTaken) {
			t.Errorf("the node ended with %v", err)
		}
	})
}

// A clone of a running node must stop, and the original must stay a member.
//
// Proves rule membership.3.
func TestCopyOfALiveNodeIsRejected(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower()
		n.Crash()
		twin := c.Add("twin", "eu")
		twin.Dir = copyData(t, n)
		c.Configure = func(node string, cfg *cluster.Config) {
			if node == "twin" {
				cfg.NodeID = n.Name
			}
		}
		n.Start().WaitJoined()
		twin.Start()
		want := fmt.Sprintf("node %s still runs at %s", n.Name, n.Host.Addr(clustertest.NodePort))
		if err := twin.WaitExit(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the copy ended with %v", err)
		}
		register(t, c.Leader(), "a")
		c.WaitConverged()
	})
}

// After a node leaves, a machine with another key and address can reuse its name immediately.
//
// Proves rule membership.3.
func TestNodeThatHasLeftFreesItsName(t *testing.T) {
	for name, choose := range map[string]func(*clustertest.Cluster) *clustertest.Node{
		"a follower": (*clustertest.Cluster).Follower, "the leader": (*clustertest.Cluster).Leader,
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) { nodeThatHasLeftFreesItsName(t, choose) })
		})
	}
}

func nodeThatHasLeftFreesItsName(t *testing.T, choose func(*clustertest.Cluster) *clustertest.Node) {
	c := clustertest.Form(t, 3)
	c.WaitVoters(3)
	n := choose(c)
	if err := n.Get().Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.Crash()
	n.Join = []string{c.Leader().Host.Addr(clustertest.NodePort)}
	n.Move("10.0.9.9")
	began := time.Now()
	startWithEmptyDisk(t, n).WaitJoined()
	if took := time.Since(began); took > 2*time.Second || strings.Contains(c.Log(), "another --node-id") {
		t.Errorf("the node had to wait %v for its name", took)
	}
}

func TestDataOfAnotherNodeIsRefused(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n := c.Node("n1")
		n.Crash()
		n.Host.Start()
		for want, change := range map[string]func(*cluster.Config){
			`to node "n1"`:       func(cfg *cluster.Config) { cfg.NodeID = "other" },
			`to cluster "test"`:  func(cfg *cluster.Config) { cfg.Keys = trust.NewKeys("games") },
			"must be odd":        func(cfg *cluster.Config) { cfg.MaxVoters = 4 },
			"Invite is required": func(cfg *cluster.Config) { cfg.Keys, cfg.Join = nil, []string{"10.0.0.9"} },
		} {
			c.Configure = func(_ string, cfg *cluster.Config) { change(cfg) }
			if node, err := n.Open(); err == nil || !strings.Contains(err.Error(), want) {
				if err == nil {
					node.Close()
				}
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}

func TestJoinRetriesUntilANodeIsUp(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		first, second := c.Add("n1", "eu"), c.Add("n2", "eu")
		second.Start()
		c.WaitUntil("it retries", func() bool { return strings.Contains(c.Log(), "retrying") })
		first.Start().WaitJoined()
		second.WaitJoined()
	})
}

func TestLoadReportsReachTheLeader(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		at := register(t, c.Node("n2"), "a")
		c.WaitUntil("the leader knows", func() bool {
			c.Node("n2").Get().Report(at.Backend, 900, 12)
			permille, leases, ok := c.Node("n1").Get().Loads.Of(at.Backend)
			return ok && permille == 900 && leases == 12
		})
	})
}

// After a recovery, the leader delays placing free rooms, so that their backends have time to reclaim them.
func TestPlacementWaitsAfterARecovery(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n := c.Node("n1")
		register(t, n, "a")
		p := create(t, n)
		n.Kill()
		if _, err := cluster.Recover(cluster.RecoverConfig{DataDir: n.Dir, Apply: true}); err != nil {
			t.Fatal(err)
		}
		n.Start().WaitJoined()
		register(t, n, "b")
		place := func() error {
			_, err := n.Get().Place(t.Context(), placement.PlaceRequest{App: app, Room: p.Room})
			return err
		}
		if err := place(); !errors.Is(err, placement.ErrNoBackend) {
			t.Errorf("a free row was placed at once: %v", err)
		}
		create(t, n) // new rooms are placed without delay
		c.WaitUntil("free rows are placed", func() bool { return place() == nil })
	})
}

func TestRestartedLeaderDoesNotWaitForDeadNodes(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		c.WaitVoters(1)
		c.Node("n2").Kill()
		began := time.Now()
		c.Node("n1").Restart().WaitJoined()
		if took := time.Since(began); took > 9*time.Second { // a dial to a dead node times out after 10 s
			t.Errorf("the node took %v to join, want at most 9s", took)
		}
	})
}
