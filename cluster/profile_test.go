package cluster_test

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var shortTimes, longTimes = cluster.TimesOf(placement.OneRegion), cluster.TimesOf(placement.MultiRegion)

func leaseLeft(n *cluster.Node) time.Duration { return n.Deadline().Left() }

// checkFenced waits until the observer's table has ended the lease of a node that is cut off. The node must have stopped by then.
func checkFenced(t *testing.T, c *clustertest.Cluster, observer, cutOff *cluster.Node) {
	t.Helper()
	c.WaitUntil("the lease has ended", func() bool {
		_, open := observer.Table().Lease(cutOff.LeaseID())
		return !open
	})
	if left := leaseLeft(cutOff); left > 0 {
		t.Errorf("the leader has ended a lease that its node holds for another %v", left)
	}
}

// Rule 1.11: A shorter profile applies only after every longer lease has expired, also across a change of leader and for a node
// that is cut off.
func TestProfileChangeWaitsForLongerLeases(t *testing.T) {
	for name, changeLeader := range map[string]bool{"one leader": false, "two leaders": true} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) { changeProfileTwice(t, changeLeader) })
		})
	}
}

func changeProfileTwice(t *testing.T, changeLeader bool) {
	c := clustertest.Form(t, 3)
	c.WaitVoters(3)
	first, second, victim := c.Node("n1").Get(), c.Node("n2").Get(), c.Node("n3").Get()
	testenv.Check(t, cluster.ProfileOf(second).Set(t.Context(), placement.MultiRegion))
	c.WaitUntil("the lease is longer", func() bool { return leaseLeft(victim) > longTimes.Lease-longTimes.Tick })
	c.Partition([]string{"n3"})
	testenv.Check(t, cluster.Commit(t.Context(), first, &placement.SetProfile{Profile: placement.OneRegion}))
	if changeLeader {
		testenv.Check(t, cluster.TransferLeadership(t.Context(), first, second.OwnStatus().Server))
	}
	checkFenced(t, c, second, victim)

	testenv.Check(t, cluster.ProfileOf(second).Set(t.Context(), placement.OneRegion))
	if c.Node("n1").Get() != first || c.Node("n2").Get() != second || leaseLeft(second) == 0 || leaseLeft(second) > shortTimes.Lease {
		t.Errorf("a connected node has restarted, or its lease has %v left", leaseLeft(second))
	}
	c.Heal()
	c.WaitUntil("n3 has rejoined", func() bool { n := c.Node("n3").TryGet(); return n != nil && n != victim })
	victim = c.Node("n3").WaitJoined()
	c.Partition([]string{"n3"})
	cut := time.Now()
	if checkFenced(t, c, second, victim); time.Since(cut) > shortTimes.ExpireAfter+time.Second {
		t.Errorf("with the shorter profile, the lease has ended after %v", time.Since(cut))
	}
	c.Heal()
}

func TestProfileReachesRaftAtTheNextStart(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		testenv.Check(t, cluster.ProfileOf(n.Get()).Set(t.Context(), placement.MultiRegion))
		if !cluster.ProfileOf(n.Get()).NeedsRestart() {
			t.Error("the node asks for no restart")
		}
		if p := cluster.ProfileOf(n.Restart().WaitJoined()); p.NeedsRestart() || p.Chosen() != placement.MultiRegion {
			t.Errorf("after a restart, the profile is %d, or the node asks for another", p.Chosen())
		}
	})
}
