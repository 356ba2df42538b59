package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// startWorld starts nodes whose names begin with their region, which is us, eu or ap.
func startWorld(t *testing.T, profile uint8, names ...string) *clustertest.Cluster {
	c := clustertest.NewCluster(t)
	c.Configure = func(_ string, cfg *cluster.Config) { cfg.Profile = profile }
	for _, name := range names {
		c.Add(name, name[:2])
	}
	t.Cleanup(func() { c.Net.SetAll(memnet.Path{}) }) // a far follower may never have the leader's index, which the final check waits for
	setDistance(c, "us", "eu", 80*time.Millisecond)
	setDistance(c, "us", "ap", 150*time.Millisecond)
	setDistance(c, "eu", "ap", 220*time.Millisecond)
	for _, n := range c.All() {
		n.Start().WaitJoined()
	}
	return c
}

func setDistance(c *clustertest.Cluster, from, to string, roundTrip time.Duration) {
	for _, a := range c.All() {
		for _, b := range c.All() {
			if a != b && a.Region == from && b.Region == to {
				c.Net.SetBoth(a.Name, b.Name, memnet.Path{Delay: roundTrip / 2})
			}
		}
	}
}

// allMeasure reports whether every running node knows the round trip between two regions.
func allMeasure(c *clustertest.Cluster, a, b string, want time.Duration) bool {
	return !slices.ContainsFunc(c.Running(), func(n *clustertest.Node) bool {
		got, _ := n.Get().Loads.Distances().Between(a, b)
		return (got - want).Abs() > time.Millisecond
	})
}

func TestEveryNodeKnowsTheDistances(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := startWorld(t, placement.MultiRegion, "us1", "eu1", "ap1")
		expect := func(when, a, b string, want time.Duration) {
			t.Helper()
			if !allMeasure(c, a, b, want) {
				t.Fatalf("%s, not every node has %v between %s and %s", when, want, a, b)
			}
		}
		time.Sleep(10 * time.Second) // probes come in a random order, and a node needs two to learn of the other pair
		expect("after the start", "us", "eu", 80*time.Millisecond)
		expect("after the start", "us", "ap", 150*time.Millisecond)
		expect("after the start", "eu", "ap", 220*time.Millisecond)

		setDistance(c, "us", "eu", 400*time.Millisecond)
		for range 4 {
			time.Sleep(time.Second)
			expect("during a short delay", "us", "eu", 80*time.Millisecond)
		}
		setDistance(c, "us", "eu", 120*time.Millisecond)
		time.Sleep(30 * time.Second)
		expect("after a lasting change", "us", "eu", 120*time.Millisecond)

		c.WaitVoters(3)
		c.Node("ap1").Kill()
		for _, n := range c.Running() {
			time.Sleep(time.Minute)
			n.Kill()
			n.Start().WaitJoined()
		}
		time.Sleep(15 * time.Second)
		expect("after restarts without ap", "us", "ap", 150*time.Millisecond)
		expect("after restarts without ap", "eu", "ap", 220*time.Millisecond)
	})
}
