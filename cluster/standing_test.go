package cluster_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

// watchStanding runs the node's Standing until the test ends. found counts the surveys that have found a dropout.
func watchStanding(t *testing.T, n *clustertest.Node) (s *cluster.Standing, found *atomic.Int32) {
	s, found = cluster.NewStanding(n.Get()), new(atomic.Int32)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx, func() { found.Add(1) }) })
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
	return s, found
}

func TestFollowerNoticesThatItHasDroppedOut(t *testing.T) {
	for name, cutFromAll := range map[string]bool{"cut from the leader": false, "cut from all": true} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 3)
				c.WaitVoters(3)
				victim, leader := c.Follower(), c.Leader()
				s, _ := watchStanding(t, victim)
				c.WaitUntil("the follower hears the leader", s.HearsLeader)
				for _, n := range c.All() {
					if n == leader || cutFromAll && n != victim {
						c.Net.Cut(victim.Name, n.Name)
						c.Net.Cut(n.Name, victim.Name)
					}
				}
				time.Sleep(1500 * time.Millisecond) // the clock is simulated
				d := s.Dropout()
				if d == nil || d.PeerIsRenewed == cutFromAll || slices.Contains(d.Reached, leader.Get().LeaseID()) || s.HearsLeader() {
					t.Fatalf("dropout %+v, hears the leader: %v", d, s.HearsLeader())
				}
				c.Heal()
				c.WaitUntil("the renewals return", s.HearsLeader)
				if d := s.Dropout(); d != nil {
					t.Errorf("dropout %+v after a renewal", d)
				}
			})
		})
	}
}

func TestLeaderNoticesThatItIsCutOff(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		leader := c.Leader()
		s, _ := watchStanding(t, leader)
		for _, n := range c.All() {
			c.Net.Cut(n.Name, leader.Name)
		}
		time.Sleep(2 * time.Second)
		if d := s.Dropout(); d == nil || d.PeerIsRenewed {
			t.Errorf("dropout %+v", d)
		}
	})
}

func TestNodeWithAStuckTableDropsOutWhileItIsRenewed(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		victim := c.Follower()
		s, _ := watchStanding(t, victim)
		victim.Disk.Hang()
		defer victim.Disk.Heal()
		c.WaitUntil("the node drops out", func() bool { return s.Dropout() != nil })
		if since := victim.Get().SinceRenewal(); since > time.Second {
			t.Errorf("the node noticed it only %v after its last renewal", since)
		}
	})
}

func TestElectionIsNoDropout(t *testing.T) {
	for name, fault := range map[string]func(*clustertest.Node){"kill": (*clustertest.Node).Kill, "crash": (*clustertest.Node).Crash} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 3)
				c.WaitVoters(3)
				leader, counts := c.Leader(), map[string]*atomic.Int32{}
				for _, n := range c.All() {
					if n != leader {
						_, counts[n.Name] = watchStanding(t, n)
					}
				}
				fault(leader)
				time.Sleep(10 * time.Second)
				for node, found := range counts {
					if found.Load() != 0 {
						t.Errorf("%s took the election for a dropout", node)
					}
				}
			})
		})
	}
}
