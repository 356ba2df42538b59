package cluster_test

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

var fiveRegions = []string{"fra", "iad", "syd", "gru", "sin"}

// newFiveRegions returns a cluster with one voter on each of five continents.
func newFiveRegions(t *testing.T) *world {
	c := clustertest.NewCluster(t)
	c.Configure = func(_ string, cfg *cluster.Config) { cfg.Profile = placement.MultiRegion }
	for _, region := range fiveRegions {
		c.Add(region, region)
	}
	roundTrips := [][]time.Duration{{}, {90}, {280, 200}, {200, 120, 310}, {160, 220, 95, 330}}
	for i, row := range roundTrips {
		for j, ms := range row {
			c.Net.SetBoth(fiveRegions[i], fiveRegions[j], memnet.Path{Delay: ms * time.Millisecond / 2})
		}
	}
	for _, n := range c.All() {
		n.Start().WaitJoined()
	}
	c.WaitVoters(5)
	return &world{Cluster: c, t: t}
}

// leastLease returns the least time that any of the nodes has left on its lease within d.
func leastLease(d time.Duration, nodes ...*clustertest.Node) time.Duration {
	least := time.Hour
	for began := time.Now(); time.Since(began) < d; time.Sleep(20 * time.Millisecond) {
		for _, n := range nodes {
			least = min(least, leaseLeft(n.Get()))
		}
	}
	return least
}

// Whichever region is lost with the leader, the other nodes keep enough of their leases to renew those of their backends.
//
// Proves rule distance.11.
func TestElectionAcrossFiveRegionsPausesNoNode(t *testing.T) {
	for _, lost := range fiveRegions {
		t.Run(lost, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				w := newFiveRegions(t)
				victim := w.Node(lost)
				w.moveLeader(victim)
				rest, old := w.others(victim), victim.Get()
				w.Partition([]string{lost})
				if least := leastLease(5*time.Second, rest...); least < worldTimes.BackendRenew {
					t.Errorf("a healthy node had only %v left on its lease", least)
				}
				checkFenced(t, w.Cluster, rest[0].Get(), old)
				w.Heal()
			})
		})
	}
}
