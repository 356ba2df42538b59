package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/wire"
)

// formLarge returns a cluster in which some nodes neither vote nor belong to another node's sample.
func formLarge(t *testing.T) (c *clustertest.Cluster, nonVoters []*clustertest.Node) {
	c = clustertest.NewCluster(t)
	c.Configure = func(_ string, cfg *cluster.Config) { cfg.MaxVoters = 3 }
	for i := range 10 {
		c.Add(fmt.Sprintf("n%d", i+1), "eu").Start().WaitJoined()
	}
	c.WaitVoters(3)
	for _, p := range c.Leader().Get().Peers() {
		if !p.Voter {
			nonVoters = append(nonVoters, c.Node(p.Node))
		}
	}
	return c, nonVoters
}

func TestLoadsOfALargeClusterTravelThroughTheLeader(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c, nonVoters := formLarge(t)
		c.WaitGossip() // the leader sends loads only to the peers that it knows
		owner, other := nonVoters[0], nonVoters[1]
		id := register(t, owner, "a").Backend
		allHave := func(want uint32) func() bool {
			return func() bool {
				return !slices.ContainsFunc(c.All(), func(n *clustertest.Node) bool { got, _, _ := n.Get().Loads.Of(id); return got != want })
			}
		}
		c.Net.Cut(owner.Name, other.Name)
		for _, load := range []uint32{300, wire.LoadFailed} {
			began := time.Now()
			owner.Get().Report(id, load, 1)
			c.WaitUntil("all nodes have the load", func() bool {
				if got, _, _ := owner.Get().Loads.Of(id); got != load {
					t.Fatalf("the owner node has load %d after a report of %d", got, load)
				}
				return allHave(load)()
			})
			if took := time.Since(began); took > 2100*time.Millisecond {
				t.Errorf("load %d reached all nodes after %v", load, took)
			}
		}
		c.Heal()
	})
}

func TestNodeAsksASampleBeforeAllPeers(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c, nonVoters := formLarge(t)
		victim, friend := nonVoters[0], nonVoters[len(nonVoters)-1]
		if asked := cluster.Sample(victim.Get()); len(asked) != 1+3+3 {
			t.Errorf("a survey asks %d nodes, want this one, three voters and three others", len(asked))
		}
		if addrs := cluster.PossibleLeaders(victim.Get()); len(addrs) != 3+3 {
			t.Errorf("a renewal tries %v, want three voters and three others", addrs)
		}
		s, _ := watchDropouts(t, victim)
		for _, n := range c.All() {
			if n != victim && n != friend {
				c.Net.Cut(victim.Name, n.Name)
				c.Net.Cut(n.Name, victim.Name)
			}
		}
		time.Sleep(1500 * time.Millisecond) // the clock is simulated
		if d := s.Dropout(); d == nil || len(d.Reached) != 1 {
			t.Fatalf("after the first survey: dropout %+v", d)
		}
		for range 3 {
			time.Sleep(650 * time.Millisecond)
			if d := s.Dropout(); d == nil || !d.PeerIsRenewed || len(d.Reached) != 2 {
				t.Fatalf("after a later survey: dropout %+v", d)
			}
		}
		c.Heal()
	})
}
