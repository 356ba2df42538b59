package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var worldTimes = cluster.TimesOf(placement.MultiRegion)

func leaseLeft(n *cluster.Node) time.Duration { return n.Deadline().Left() }

// checkFenced waits until the observer's table has ended the lease of a node that is cut off. The node must have had a second to stop.
func checkFenced(t *testing.T, c *clustertest.Cluster, observer, cutOff *cluster.Node) {
	t.Helper()
	var lastHeld time.Time
	c.WaitUntil("the lease has ended", func() bool {
		if leaseLeft(cutOff) > 0 {
			lastHeld = time.Now()
		}
		_, open := observer.Table().Lease(cutOff.LeaseID())
		return !open
	})
	if margin := time.Since(lastHeld); margin < time.Second {
		t.Errorf("the leader has ended a lease %v after its node last held it", margin)
	}
}

// Rule 1.11: A shorter profile applies only after every longer lease has expired, also across a change of leader and for a node
// that is cut off.
func TestProfileChangeWaitsForLongerLeases(t *testing.T) {
	for _, level := range []uint16{placement.ShortestLeasesLevel - 1, placement.ShortestLeasesLevel} {
		for name, changeLeader := range map[string]bool{"one leader": false, "two leaders": true} {
			t.Run(fmt.Sprint(name, " at level ", level), func(t *testing.T) {
				clustertest.Bubble(t, func(t *testing.T) { changeProfileTwice(t, level, changeLeader) })
			})
		}
	}
}

func changeProfileTwice(t *testing.T, level uint16, changeLeader bool) {
	long, short := placement.MultiRegion, placement.OneRegion
	if level >= placement.ShortestLeasesLevel {
		long, short = short, long
	}
	longTimes, shortTimes := cluster.TimesAt(long, level), cluster.TimesAt(short, level)
	c, _ := formAs(t, release{"test", level, placement.MinLevel}, "n1", "n2", "n3")
	c.WaitVoters(3)
	first, second, victim := c.Node("n1").Get(), c.Node("n2").Get(), c.Node("n3").Get()
	testenv.Check(t, cluster.ProfileOf(second).Set(t.Context(), short))
	testenv.Check(t, cluster.ProfileOf(second).Set(t.Context(), long))
	c.WaitUntil("the lease is longer", func() bool { return leaseLeft(victim) > longTimes.Lease-longTimes.Tick })
	c.Partition([]string{"n3"})
	testenv.Check(t, cluster.ProfileOf(first).Set(t.Context(), short))
	if changeLeader {
		testenv.Check(t, cluster.TransferLeadership(t.Context(), first, second.OwnStatus().Server))
	}
	checkFenced(t, c, second, victim)

	c.WaitUntil("the change is finished", func() bool { return second.Table().Cluster().Profile == short })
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

// Proves rule 1.11.
func TestUpgradeShortensLeasesOnlyAfterTheOldOnesHaveExpired(t *testing.T) {
	const oldLease = 7800 * time.Millisecond // of release 0.8.0
	for name, tc := range map[string]struct {
		leader, victim release
		raisesLevel    bool
	}{
		"a new leader":        {thisRelease, release080, false},
		"an old leader":       {release080, thisRelease, false},
		"the level is raised": {thisRelease, thisRelease, true},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c, restart := formAs(t, release080, "n1", "n2", "n3")
				c.WaitVoters(3)
				testenv.Check(t, cluster.ProfileOf(c.Leader().Get()).Set(t.Context(), placement.MultiRegion))
				leader := restart(c.Node("n2"), tc.leader).WaitJoined()
				victim := restart(c.Node("n3"), tc.victim).WaitJoined()
				restart(c.Node("n1"), tc.leader).WaitJoined()
				(&world{Cluster: c, t: t}).moveLeader(c.Node("n2"))

				c.WaitUntil("the victim holds the old lease", func() bool { return leaseLeft(victim) > oldLease-100*time.Millisecond })
				c.Partition([]string{"n3"})
				if tc.raisesLevel {
					testenv.Check(t, cluster.Commit(t.Context(), leader, &placement.RaiseLevel{Level: placement.ShortestLeasesLevel}))
				}
				checkFenced(t, c, leader, victim)
				if left := leaseLeft(leader); left == 0 || tc.raisesLevel != (left <= worldTimes.Lease) {
					t.Errorf("the leader's own lease has %v left", left)
				}
				c.Node("n3").Kill()
			})
		})
	}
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
