package cluster_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// A cluster with one voter in each of three regions can create rooms despite delay and packet loss. The new leader's lease
// must survive an election of normal length.
//
// Proves rule 23.5.
func TestThreeRegions(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		c.Configure = func(node string, cfg *cluster.Config) {
			if node == "us1" { // the other nodes adopt us1's profile when they join
				cfg.Profile = placement.MultiRegion
			}
		}
		for _, region := range []string{"us", "eu", "ap"} {
			c.Add(region+"1", region)
		}
		far := func(a, b string, rtt time.Duration) {
			c.Net.SetBoth(a, b, memnet.Path{Delay: rtt / 2, Jitter: rtt / 10, Loss: 0.01})
		}
		far("us1", "eu1", 80*time.Millisecond)
		far("us1", "ap1", 150*time.Millisecond)
		far("eu1", "ap1", 220*time.Millisecond)
		for _, n := range c.All() {
			n.Start().WaitJoined()
		}
		c.WaitVoters(3)
		if info := c.Node("ap1").Get().Table().Cluster(); info.Profile != placement.MultiRegion || info.Region != "us" {
			t.Errorf("cluster %+v", info)
		}
		leases := len(c.Leader().Get().Table().Leases())
		register(t, c.Node("eu1"), "a")
		for _, n := range c.All() {
			began := time.Now()
			create(t, n)
			t.Logf("create at %s took %v", n.Name, time.Since(began))
		}
		// Raft's election timers are random, and a split vote can outlast the lease. Repeat until an election ends in time.
		limit := cluster.TimesOf(placement.MultiRegion).FailOver
		for range 20 {
			leader, began := c.Leader(), time.Now()
			leader.Kill()
			_, held := c.Leader().Get().LeaseUntil()
			took := time.Since(began)
			leader.Start().WaitJoined()
			if now := len(c.Leader().Get().Table().Leases()); now < leases {
				t.Fatalf("%d leases, %d before", now, leases)
			}
			if took <= limit {
				if !held {
					t.Errorf("the new leader's lease expired during an election of %v", took)
				}
				return
			}
			c.WaitUntil("all nodes have renewed their leases", func() bool {
				return !slices.ContainsFunc(c.All(), func(n *clustertest.Node) bool {
					until, _ := n.Get().LeaseUntil()
					return time.Until(until) < limit+3*time.Second
				})
			})
		}
		t.Errorf("20 elections in a row took longer than %v", limit)
	})
}

func TestLeaderHandsOverToADistantVoter(t *testing.T) {
	atEachPhase(t, func(t *testing.T, delay time.Duration) {
		c := formAcrossTheWorld(t, nil)
		setRoundTrips(c, 400*time.Millisecond)
		time.Sleep(5*time.Second + delay) // the clock is simulated
		if err := c.Leader().Get().TransferLeadership(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// Rule 23.11: A distant node keeps up with the leader, even with a 200 ms round trip and 3,000 creates per second.
//
// A distant node keeps up while a client near the leader creates rooms continuously.
func TestFarNodeKeepsUp(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Profile = placement.MultiRegion }
		near, far := c.Add("us1", "us"), c.Add("ap1", "ap")
		c.Net.SetBoth("us1", "ap1", memnet.Path{Delay: 100 * time.Millisecond})
		near.Start().WaitJoined()
		far.Start().WaitJoined()
		register(t, near, "a")
		first, began := near.Get().Table().Index(), time.Now()
		var creates sync.WaitGroup
		for i, tick := 0, time.Tick(time.Second/3000); i < 6000; i++ { // evenly spaced, so that each create needs its own entry
			creates.Go(func() {
				if _, err := near.Get().Create(t.Context(), placement.CreateRequest{App: app}); err != nil {
					t.Error(err)
				}
			})
			<-tick
		}
		creates.Wait()
		last, took := near.Get().Table().Index(), time.Since(began)
		behind := last - far.Get().Table().Index()
		began = time.Now()
		if err := far.Get().Table().WaitIndex(t.Context(), last); err != nil {
			t.Fatal(err)
		}
		late := time.Since(began)
		t.Logf("%.0f entries a second; the far node was %d entries behind, and had them %v later", float64(last-first)/took.Seconds(), behind, late)
		if took > 2100*time.Millisecond || late > time.Second {
			t.Errorf("the creates took %v, and the far node was %v behind", took, late)
		}
	})
}

// The leader prefers voters in the first node's region, and replaces a dead voter.
func TestSevenNodesHaveFiveVoters(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		// Use the longer timeouts, because the handshakes among seven nodes are slow under the race detector.
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Profile = placement.MultiRegion }
		for i := range 7 {
			region := "eu"
			if i == 1 || i == 2 {
				region = "us"
			}
			c.Add(fmt.Sprintf("n%d", i+1), region).Start().WaitJoined()
		}
		inPreferredRegion := func(want int) func() bool {
			return func() bool {
				voters, inRegion := 0, 0
				for _, p := range c.Leader().Get().Peers() {
					if p.Voter {
						voters++
						if c.Node(p.Node).Region == "eu" {
							inRegion++
						}
					}
				}
				return voters == 5 && inRegion == want
			}
		}
		c.WaitUntil("five nodes in the preferred region vote", inPreferredRegion(5))
		var dead *clustertest.Node
		for _, n := range c.All() {
			if n != c.Leader() && n.Region == "eu" {
				dead = n
			}
		}
		dead.Kill()
		c.WaitUntil("one abroad votes instead", inPreferredRegion(4))
		dead.Start().WaitJoined()
		c.WaitUntil("five nodes in the preferred region vote again", inPreferredRegion(5))
	})
}

// Rule 23.1: The cluster survives the loss of a region if it has live nodes in three or more regions. Each region has less than
// half of the voters. The others elect a leader, within about 3 s with `--profile multi-region`.
//
// If the leader's region fails, the other regions elect a new leader without an operator.
func TestLossOfARegion(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Profile = placement.MultiRegion }
		for _, name := range []string{"eu1", "eu2", "eu3", "us1", "us2", "ap1", "ap2"} {
			c.Add(name, name[:2])
		}
		for _, a := range c.All() {
			for _, b := range c.All() {
				if a.Region < b.Region {
					c.Net.SetBoth(a.Name, b.Name, memnet.Path{Delay: 50 * time.Millisecond})
				}
			}
		}
		for _, n := range c.All() {
			n.Start().WaitJoined()
		}
		for range 2 {
			c.WaitUntil("all know of five voters, at most two in a region", func() bool {
				return !slices.ContainsFunc(c.Running(), func(n *clustertest.Node) bool { return !spread(c, n) })
			})
			lost := c.Leader().Region
			var rest []*clustertest.Node
			for _, n := range c.All() {
				if n.Region == lost {
					n.Kill()
				} else {
					rest = append(rest, n)
				}
			}
			began := time.Now()
			leader := c.Leader()
			t.Logf("%s is lost, and %s leads after %v", lost, leader.Name, time.Since(began))
			register(t, rest[0], "a-"+lost)
			for _, n := range rest {
				create(t, n)
			}
			for _, n := range c.All() {
				if n.Region == lost {
					n.Start().WaitJoined()
				}
			}
		}
	})
}

// spread reports whether n sees five voters, with at most two per region.
func spread(c *clustertest.Cluster, n *clustertest.Node) bool {
	voters, all, most := map[string]int{}, 0, 0
	for _, p := range n.Get().Peers() {
		if p.Voter {
			region := c.Node(p.Node).Region
			voters[region]++
			all, most = all+1, max(most, voters[region])
		}
	}
	return all == 5 && most == 2
}
