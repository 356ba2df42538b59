package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func (w *world) moveLeader(to *clustertest.Node) {
	if from := w.Leader(); from != to {
		testenv.Check(w.t, cluster.TransferLeadership(w.t.Context(), from.Get(), to.Get().OwnStatus().Server))
	}
	time.Sleep(17 * time.Second) // the followers close their idle connections for calls
}

func (w *world) others(n *clustertest.Node) []*clustertest.Node {
	return slices.DeleteFunc(w.All(), func(other *clustertest.Node) bool { return other == n })
}

func (w *world) cut(a, b *clustertest.Node) {
	w.Net.Cut(a.Name, b.Name)
	w.Net.Cut(b.Name, a.Name)
}

func (w *world) terms() int { return strings.Count(w.Log(), "this node leads the cluster") }

// expectLeases fails if one of the nodes is without its lease at any time within d.
func expectLeases(t *testing.T, d time.Duration, nodes ...*clustertest.Node) {
	t.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(100 * time.Millisecond) {
		for _, n := range nodes {
			if running := n.TryGet(); running == nil || leaseLeft(running) == 0 {
				t.Fatalf("%s has no lease after %v", n.Name, time.Since(began))
			}
		}
	}
}

// Rule distance.11: After the leader's region is lost, the others elect a leader in one round, and keep their leases. The lost lease
// ends as soon as that of any other region would.
func TestLostRegionCostsOneLease(t *testing.T) {
	for _, lost := range []string{"fra", "iad", "syd"} {
		t.Run(lost, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				w := newWorld(t)
				victim := w.Node(lost)
				w.moveLeader(victim)
				rest, term, lease := w.others(victim), victim.Get().OwnStatus().Term, victim.Get()
				w.Partition([]string{lost})
				began := time.Now()
				expectLeases(t, longTimes.FailOver, rest...)
				if st := rest[0].Get().OwnStatus(); st.Term != term+1 || st.Leader == "" || st.Leader == lost {
					t.Errorf("after %v, %q leads term %d, want a successor in term %d", time.Since(began), st.Leader, st.Term, term+1)
				}
				expectLeases(t, longTimes.Lease-longTimes.FailOver, rest...)
				checkFenced(t, w.Cluster, rest[0].Get(), lease)
				if took := time.Since(began); took > longTimes.ExpireAfter+1200*time.Millisecond {
					t.Errorf("the lease has ended after %v", took)
				}
				w.Heal()
			})
		})
	}
}

func TestElectionsInOneRegionTakeOneRound(t *testing.T) {
	for _, voters := range []int{3, 5} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, voters)
				var times []time.Duration
				for range 5 { // later elections meet broken connections in Raft's pool
					c.WaitVoters(voters)
					time.Sleep(2 * time.Second)
					leader, began := c.Leader(), time.Now()
					leader.Kill()
					c.Leader()
					times = append(times, time.Since(began))
					leader.Start().WaitJoined()
				}
				if slices.Sort(times); times[2] > 1500*time.Millisecond { // without distances, two voters can still stand at the same instant
					t.Errorf("the elections took %v", times)
				}
			})
		})
	}
}

// Rule 1.12: A new leader counts a lease from the last time at which a majority of the voters has heard an earlier leader.
//
// One voter has not heard the old leader for long, but the other has helped it to grant renewals until the end.
func TestLeaseOverlapsTheElectionOnlyAfterTheLastRenewal(t *testing.T) {
	for _, deaf := range []int{0, 1} {
		t.Run(fmt.Sprint(deaf), func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 3)
				c.WaitVoters(3)
				w := &world{Cluster: c, t: t}
				leader := c.Leader()
				old, rest := leader.Get(), w.others(leader)
				w.cut(leader, rest[deaf])
				time.Sleep(4 * time.Second)
				c.Partition([]string{leader.Name})
				checkFenced(t, c, rest[1-deaf].Get(), old)
				c.Heal()
			})
		})
	}
}

func TestNodeHasTimeToReturnAfterALongOutage(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		late := w.syd.Get()
		w.Partition([]string{"fra"}, []string{"iad"}, []string{"syd"})
		time.Sleep(time.Minute)
		w.Heal()
		w.Partition([]string{"syd"})
		w.WaitUntil("a leader is elected", func() bool { return w.terms() == 2 })
		time.Sleep(2 * time.Second)
		w.Heal()
		time.Sleep(longTimes.ExpireAfter)
		if w.syd.Get() != late || leaseLeft(late) == 0 {
			t.Error("the node has lost its lease")
		}
	})
}

// Rule distance.12: A leader that has lost its majority lets the other voters go first.
func TestLeaderWithAFailingLineIsNotElectedAgain(t *testing.T) {
	atEachPhase(t, func(t *testing.T, delay time.Duration) {
		w := newWorld(t)
		w.cut(w.iad, w.syd) // the others are slower than the old leader could be
		w.Partition([]string{"fra"})
		w.WaitUntil("the leader steps down", func() bool { return w.fra.Get().OwnStatus().Leader == "" })
		time.Sleep(delay)
		w.Heal()
		w.cut(w.iad, w.syd)
		time.Sleep(2800*time.Millisecond - delay)
		w.Heal()
		if w.Leader() == w.fra {
			t.Error("the old leader leads again")
		}
	})
}

func TestLeaderStandsAgainAtOnceIfNoOtherCanWin(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		w.syd.Kill()
		time.Sleep(20 * time.Second)
		w.Partition([]string{"fra"})
		w.WaitUntil("the leader steps down", func() bool { return w.fra.Get().OwnStatus().Leader == "" })
		w.Heal()
		began := time.Now()
		if w.Leader(); time.Since(began) > 4*time.Second {
			t.Errorf("the election took %v", time.Since(began))
		}
	})
}

// Rule distance.13: If the line between the leader and another region is cut, the lead goes to a voter that reaches both. No node loses
// its lease, or sends anyone away.
func TestEveryRegionStaysThroughOneCutLine(t *testing.T) {
	for _, line := range [][2]string{{"fra", "iad"}, {"fra", "syd"}, {"iad", "fra"}, {"iad", "syd"}, {"syd", "fra"}, {"syd", "iad"}} {
		t.Run(line[0]+" leads without "+line[1], func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				w := newWorld(t)
				leader, victim := w.Node(line[0]), w.Node(line[1])
				w.moveLeader(leader)
				_, dropouts := watchDropouts(t, victim)
				terms := w.terms()
				w.cut(leader, victim)
				expectLeases(t, 12*time.Second, w.All()...)
				if now := w.Leader(); now == leader || now == victim || w.terms() != terms+1 || dropouts.Load() > 0 {
					t.Errorf("%s leads after %d elections and %d dropouts", now.Name, w.terms()-terms, dropouts.Load())
				}
				register(t, victim, "a")
				create(t, victim)
				w.Heal()
			})
		})
	}
}

func TestNodeThatAloneLosesAFarLeaderDropsOutAtOnce(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		victim := w.Add("syd2", "syd")
		victim.Start().WaitJoined()
		s, _ := watchDropouts(t, victim)
		time.Sleep(5 * time.Second)
		w.cut(w.fra, victim)
		time.Sleep(3 * time.Second)
		if s.Dropout() == nil || w.terms() != 1 {
			t.Errorf("dropout %+v, with %d leaders", s.Dropout(), w.terms())
		}
		w.Heal()
	})
}

func TestRegionThatNoLeaderReachesDropsOutWithinItsLease(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := formWithFirewalls(t)
		victim := c.Node("n3")
		s, _ := watchDropouts(t, victim)
		c.firewalls["n2"].blocked.Store(victim.Get().Lease().NodeAddr)
		c.Net.Cut("n1", "n3")
		c.Net.Cut("n3", "n1")
		c.WaitUntil("the node drops out", func() bool { return s.Dropout() != nil })
		if leaseLeft(victim.Get()) == 0 || c.Node("n2").Get().OwnStatus().Leader != "n1" {
			t.Error("the lease has expired first, or the leader has changed")
		}
		c.Heal()
	})
}

func TestLeaderStaysThroughOtherFaultsOfARegion(t *testing.T) {
	for name, fault := range map[string]func(*world){
		"two followers are cut from each other": func(w *world) { w.cut(w.iad, w.syd) },
		"the region is lost":                    func(w *world) { w.Partition([]string{"syd"}) },
		"its node restarts":                     func(w *world) { w.syd.Kill(); time.Sleep(2 * time.Second); w.syd.Start() },
		"its disk is slow":                      func(w *world) { w.syd.Disk.SetSyncDelay(time.Second) },
		"all lines lose packets":                func(w *world) { w.setLoss(0.05); time.Sleep(time.Minute) },
		"it is cut off for moments": func(w *world) {
			for _, outage := range []time.Duration{1100, 1700, 2300, 2900, 3500} {
				w.Partition([]string{"syd"})
				time.Sleep(outage * time.Millisecond)
				w.Heal()
				time.Sleep(5 * time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				w := newWorld(t)
				fault(w)
				expectLeases(t, 15*time.Second, w.fra, w.iad)
				if w.terms() != 1 {
					t.Errorf("the cluster has had %d leaders", w.terms())
				}
				w.Heal()
				w.syd.Disk.Heal()
			})
		})
	}
}
