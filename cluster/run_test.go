package cluster_test

import (
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/placement"
)

// Reading the gossip address must be safe while a joining node reopens gossip with its cluster's profile.
func TestNodeIsWatchedWhileItJoins(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		c.Configure = func(node string, cfg *cluster.Config) {
			if node == "n1" {
				cfg.Profile = placement.MultiRegion
			}
		}
		c.Add("n1", "us").Start().WaitJoined()
		n := c.Add("n2", "us").Start()
		node := n.Get()
		var wg sync.WaitGroup
		joined := make(chan struct{})
		wg.Go(func() {
			for {
				node.GossipAddr()
				select {
				case <-joined:
					return
				case <-time.After(time.Microsecond):
				}
			}
		})
		n.WaitJoined()
		close(joined)
		wg.Wait()
	})
}

// A node holds its lease as soon as WaitJoined returns.
func TestMemberHoldsItsLease(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		for _, name := range []string{"n1", "n2"} {
			if _, held := c.Add(name, "eu").Start().WaitJoined().LeaseUntil(); !held {
				t.Errorf("%s has joined without a lease", name)
			}
		}
	})
}

func TestJoiningNodeAdoptsTheGossipProfile(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Profile = placement.MultiRegion }
		c.Add("n1", "us").Start().WaitJoined()
		second := c.Add("n2", "eu").Start().WaitJoined()
		c.WaitUntil("n1 is live", func() bool { return second.Members()[0].Status == "live" })
		began := time.Now()
		c.Node("n1").Crash()
		c.WaitUntil("n1 is not live", func() bool { return second.Members()[0].Status != "live" })
		times := gossip.MultiRegion.Timing()
		if took, least := time.Since(began), time.Duration(times.Suspicion)*times.Probe; took < least {
			t.Errorf("gossip gave up n1 after %s, want at least %s", took, least)
		}
	})
}
