package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

// TestNodeWithAnotherKeyFileIsNotLetIn: it retries, logs the reason, and joins with the right one.
func TestNodeWithAnotherKeyFileIsNotLetIn(t *testing.T) {
	clustertest.Bubble(t, nodeWithAnotherKeyFileIsNotLetIn)
}

func nodeWithAnotherKeyFileIsNotLetIn(t *testing.T) {
	c := clustertest.Form(t, 1)
	stranger := c.Add("n2", "eu")
	c.Change = func(node string, cfg *cluster.Config) {
		if node == "n2" {
			cfg.Keys = trust.NewKeys("test")
		}
	}
	stranger.Start()
	c.Until("it says why it is not let in", func() bool { return strings.Contains(c.Log(), "have no secret in common") })
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if err := stranger.Get().Joined(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("joined without the secret: %v", err)
	}
	stranger.Crash()
	c.Change = nil
	stranger.Start().Joined()
}

// TestNameOfALivingNodeIsNotTaken: a second node with that name waits, logs the reason, and joins after the first one has died.
func TestNameOfALivingNodeIsNotTaken(t *testing.T) {
	clustertest.Bubble(t, nameOfALivingNodeIsNotTaken)
}

func nameOfALivingNodeIsNotTaken(t *testing.T) {
	c := clustertest.Form(t, 2)
	second := c.Add("n3", "eu")
	c.Change = func(node string, cfg *cluster.Config) {
		if node == "n3" {
			cfg.NodeID = "n2"
		}
	}
	second.Start()
	c.Until("it says why it waits", func() bool { return strings.Contains(c.Log(), "give this one another --node-id") })
	first := c.Node("n2").Get()
	if info, _ := first.Table().NodeInfo("n2"); info.Key != first.Lease().Key {
		t.Error("the name of a living node was taken")
	}
	c.Node("n2").Kill()
	second.Joined()
	c.Node("n2").Start()
	if err := c.Node("n2").Ended(); !errors.Is(err, cluster.ErrBound) {
		t.Errorf("a node whose name was taken over ended with %v", err)
	}
}

// TestSecondNodeOfANameStops after a while. Otherwise it would take the name when the first node restarts.
func TestSecondNodeOfANameStops(t *testing.T) {
	clustertest.Bubble(t, secondNodeOfANameStops)
}

func secondNodeOfANameStops(t *testing.T) {
	c := clustertest.Form(t, 2)
	second := c.Add("n3", "eu")
	c.Change = func(node string, cfg *cluster.Config) {
		if node == "n3" {
			cfg.NodeID = "n2"
		}
	}
	second.Start()
	if err := second.Ended(); !errors.Is(err, cluster.ErrBound) {
		t.Errorf("it ended with %v", err)
	}
}

// TestCopyOfALivingNodeIsNotLetIn, as on a cloned machine. The original stays a member.
func TestCopyOfALivingNodeIsNotLetIn(t *testing.T) {
	clustertest.Bubble(t, copyOfALivingNodeIsNotLetIn)
}

func copyOfALivingNodeIsNotLetIn(t *testing.T) {
	c := clustertest.Form(t, 3)
	c.Voters(3)
	n := c.Follower()
	n.Crash()
	twin := c.Add("twin", "eu")
	twin.Dir = filepath.Join(t.TempDir(), "copy")
	if out, err := exec.Command("cp", "-Rp", n.Dir, twin.Dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c.Change = func(node string, cfg *cluster.Config) {
		if node == "twin" {
			cfg.NodeID = n.Name
		}
	}
	n.Start().Joined()
	twin.Start()
	want := fmt.Sprintf("node %s still runs at %s", n.Name, n.Host.Addr(clustertest.NodePort))
	if err := twin.Ended(); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the copy ended with %v", err)
	}
	register(t, c.Leader(), "a")
	c.Same()
}

// TestNodeThatHasLeftFreesItsName at once, also if it led. The new machine has another key and another address.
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
	c.Voters(3)
	n := choose(c)
	if err := n.Get().Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.Crash()
	n.Join = []string{c.Leader().Host.Addr(clustertest.NodePort)}
	n.Move("10.0.9.9")
	began := time.Now()
	rebuild(t, n).Joined()
	if took := time.Since(began); took > 2*time.Second || strings.Contains(c.Log(), "another --node-id") {
		t.Errorf("it had to wait %v for its name", took)
	}
}

// TestDataOfAnotherNodeIsRefused, and so is a key file of another cluster.
func TestDataOfAnotherNodeIsRefused(t *testing.T) {
	clustertest.Bubble(t, dataOfAnotherNodeIsRefused)
}

func dataOfAnotherNodeIsRefused(t *testing.T) {
	c := clustertest.Form(t, 1)
	n := c.Node("n1")
	n.Crash()
	n.Host.Start()
	for want, change := range map[string]func(*cluster.Config){
		`of node "n1"`:       func(cfg *cluster.Config) { cfg.NodeID = "other" },
		`of cluster "test"`:  func(cfg *cluster.Config) { cfg.Keys = trust.NewKeys("games") },
		"must be odd":        func(cfg *cluster.Config) { cfg.MaxVoters = 4 },
		"needs its key file": func(cfg *cluster.Config) { cfg.Keys, cfg.Join = nil, []string{"10.0.0.9"} },
	} {
		c.Change = func(_ string, cfg *cluster.Config) { change(cfg) }
		if node, err := n.Open(); err == nil || !strings.Contains(err.Error(), want) {
			if err == nil {
				node.Close()
			}
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestJoinThatReachesNobodyGoesOn until somebody is there.
func TestJoinThatReachesNobodyGoesOn(t *testing.T) {
	clustertest.Bubble(t, joinThatReachesNobodyGoesOn)
}

func joinThatReachesNobodyGoesOn(t *testing.T) {
	c := clustertest.NewCluster(t)
	first, second := c.Add("n1", "eu"), c.Add("n2", "eu")
	second.Start()
	c.Until("it retries", func() bool { return strings.Contains(c.Log(), "retrying") })
	first.Start().Joined()
	second.Joined()
}

// TestLoadReportsReachTheLeader by gossip, and count there.
func TestLoadReportsReachTheLeader(t *testing.T) {
	clustertest.Bubble(t, loadReportsReachTheLeader)
}

func loadReportsReachTheLeader(t *testing.T) {
	c := clustertest.Form(t, 2)
	at := register(t, c.Node("n2"), "a")
	c.Until("the leader knows", func() bool {
		c.Node("n2").Get().Report(at.Backend, 900, 12)
		permille, leases, ok := c.Node("n1").Get().Load(at.Backend)
		return ok && permille == 900 && leases == 12
	})
}

// TestPlacementWaitsAfterARecovery for those that hold rooms to say so.
func TestPlacementWaitsAfterARecovery(t *testing.T) {
	clustertest.Bubble(t, placementWaitsAfterARecovery)
}

func placementWaitsAfterARecovery(t *testing.T) {
	c := clustertest.Form(t, 1)
	n := c.Node("n1")
	register(t, n, "a")
	p := create(t, n)
	n.Kill()
	if _, err := cluster.Recover(cluster.RecoverConfig{DataDir: n.Dir, Apply: true}); err != nil {
		t.Fatal(err)
	}
	n.Start().Joined()
	register(t, n, "b")
	place := func() error {
		_, err := n.Get().Place(t.Context(), placement.PlaceRequest{App: app, Room: p.Room})
		return err
	}
	if err := place(); !errors.Is(err, placement.ErrNoBackend) {
		t.Errorf("a free row was placed at once: %v", err)
	}
	create(t, n) // a new room is nobody's
	c.Until("free rows are placed", func() bool { return place() == nil })
}

// TestLeaderDoesNotWaitForTheDead: a node that leads again has nobody to ask for its place, whoever else was a member.
func TestLeaderDoesNotWaitForTheDead(t *testing.T) {
	clustertest.Bubble(t, leaderDoesNotWaitForTheDead)
}

func leaderDoesNotWaitForTheDead(t *testing.T) {
	c := clustertest.Form(t, 2)
	c.Voters(1)
	c.Node("n2").Kill()
	began := time.Now()
	c.Node("n1").Restart().Joined()
	if took := time.Since(began); took > 9*time.Second { // a call to a dead node would take ten
		t.Errorf("it was a member after %v", took)
	}
}
