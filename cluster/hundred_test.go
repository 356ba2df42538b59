//go:build nightly

package cluster_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 23.2: A cluster of 100 nodes in ten regions survives the loss of the leader's region. No other node loses its lease, and
// no room is lost. The test runs the control plane in one process, with simulated delays.
//
// A cluster of 100 nodes in ten regions forms, creates rooms at every node, and survives the loss of the leader's region.
func TestHundredNodesSurviveTheLossOfARegion(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c, began := addRegions(t, 10, 10), time.Now()
		c.All()[0].Start().WaitJoined()
		for _, n := range c.All()[1:] {
			n.Start()
		}
		for _, n := range c.All() {
			n.WaitJoined()
		}
		c.WaitUntil("all know of five voters, at most two in a region", func() bool {
			time.Sleep(time.Second)
			return !slices.ContainsFunc(c.All(), func(n *clustertest.Node) bool { return !survivesARegion(c, n) })
		})
		t.Logf("the cluster has formed after %v", time.Since(began))
		lost := c.Leader().Region
		rest := slices.DeleteFunc(c.All(), func(n *clustertest.Node) bool { return n.Region == lost })
		register(t, rest[0], "a")
		rooms := createAtEach(t, c.All())

		dropouts, before := map[string]*atomic.Int32{}, map[string]*cluster.Node{}
		for _, n := range rest {
			_, dropouts[n.Name] = watchDropouts(t, n)
			before[n.Name] = n.Get()
		}
		dialed := sumOfMetric(rest, "node_port_dialled_total")
		var kills sync.WaitGroup
		for _, n := range c.All() {
			if n.Region == lost {
				kills.Go(n.Kill)
			}
		}
		began = time.Now()
		kills.Wait()
		leader := c.Leader()
		t.Logf("%s is lost, and all follow %s after %v", lost, leader.Name, time.Since(began))
		rooms = append(rooms, createAtEach(t, rest)...)
		c.WaitUntil("the leases of the lost nodes have ended", func() bool { return len(leader.Get().Table().Leases()) <= len(rest) })
		dialed = sumOfMetric(rest, "node_port_dialled_total") - dialed
		t.Logf("each node has opened %.0f connections since the loss", dialed/float64(len(rest)))
		if dialed > float64(len(rest)*len(rest)/2) {
			t.Error("the loss has connected most pairs of nodes")
		}
		for _, n := range rest { // with delays, the leader's idle entries keep the distant tables one step behind
			c.Net.SetBoth(leader.Name, n.Name, memnet.Path{})
		}
		c.WaitConverged()
		for _, n := range rest {
			if _, held := n.Get().LeaseUntil(); !held || n.Get() != before[n.Name] || dropouts[n.Name].Load() != 0 {
				t.Errorf("%s: has a lease: %v, has rejoined: %v, dropouts: %d", n.Name, held, n.Get() != before[n.Name], dropouts[n.Name].Load())
			}
			for _, p := range rooms {
				if _, ok := n.Get().Table().Lookup(app, p.Room); !ok {
					t.Fatalf("%s lacks room %v", n.Name, p.Room)
				}
			}
		}
	})
}

// addRegions adds nodes in regions that lie on a ring. A round trip takes 1 ms within a region, and 40 ms for each step on the ring.
func addRegions(t *testing.T, regions, nodesEach int) *clustertest.Cluster {
	c := clustertest.NewCluster(t)
	c.Configure = func(_ string, cfg *cluster.Config) { cfg.Profile = placement.MultiRegion }
	for i := range regions * nodesEach {
		n := c.Add(fmt.Sprintf("n%d", i), fmt.Sprintf("r%d", i%regions))
		for k, other := range c.All()[:i] {
			steps := (i - k) % regions
			rtt := max(time.Millisecond, time.Duration(min(steps, regions-steps))*40*time.Millisecond)
			c.Net.SetBoth(n.Name, other.Name, memnet.Path{Delay: rtt / 2, Jitter: rtt / 20})
		}
	}
	return c
}

// survivesARegion reports whether n sees five voters, and no region with a majority of them.
func survivesARegion(c *clustertest.Cluster, n *clustertest.Node) bool {
	voters, all := map[string]int{}, 0
	for _, p := range n.Get().Peers() {
		if region := c.Node(p.Node).Region; p.Voter {
			if voters[region]++; voters[region] > 2 {
				return false
			}
			all++
		}
	}
	return all == 5
}

// createAtEach creates one room at each node, all at once.
func createAtEach(t *testing.T, nodes []*clustertest.Node) []placement.Placed {
	rooms := make([]placement.Placed, len(nodes))
	var creates sync.WaitGroup
	for i, n := range nodes {
		node := n.Get()
		creates.Go(func() {
			var err error
			if rooms[i], err = node.Create(t.Context(), placement.CreateRequest{App: app, Region: n.Region}); err != nil {
				t.Errorf("create at %s: %v", n.Name, err)
			}
		})
	}
	creates.Wait()
	return rooms
}

func sumOfMetric(nodes []*clustertest.Node, metric string) (sum float64) {
	for _, n := range nodes {
		sum += testenv.Metric(n.Get().Collect, metric)
	}
	return sum
}
