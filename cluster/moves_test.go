package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

// Containers that get their addresses from a pool may swap addresses when they restart. Each node must keep its replica.
func TestNodesComeBackWithEachOthersAddresses(t *testing.T) {
	for name, moved := range map[string]int{"all": 3, "all but the leader": 2} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) { nodesComeBackWithEachOthersAddresses(t, moved) })
		})
	}
}

func nodesComeBackWithEachOthersAddresses(t *testing.T, moved int) {
	c := clustertest.Form(t, 3)
	c.WaitVoters(3)
	nodes := c.All()
	if leader := c.Leader(); moved < len(nodes) {
		nodes = slices.DeleteFunc(nodes, func(n *clustertest.Node) bool { return n == leader })
	}
	var join, servers []string
	for _, n := range nodes {
		join = append(join, n.Host.Addr(clustertest.NodePort))
		servers = append(servers, n.Get().OwnStatus().Server)
		n.Crash()
	}
	first := nodes[0].Host
	for i, n := range nodes[1:] {
		nodes[i].Host = n.Host
	}
	nodes[len(nodes)-1].Host = first
	began := time.Now()
	for _, n := range nodes {
		n.Join = join // simulates a DNS name that resolves to all nodes
		n.Start()
	}
	for i, n := range nodes {
		n.WaitJoined()
		if now := n.Get().OwnStatus().Server; now != servers[i] {
			t.Errorf("node %s has replica %s, before %s", n.Name, now, servers[i])
		}
	}
	if took := time.Since(began); took > 15*time.Second {
		t.Errorf("the nodes were members again after %v, want 15s at most", took)
	}
	c.WaitVoters(3)
}

// Rule membership.1: Joining needs one flag. A restart needs no change of flags, even at a new address.
//
// A node that restarts at another address keeps its replica.
func TestNodeOnAnotherAddress(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower()
		before := n.Get().OwnStatus()
		n.Kill()
		n.Move("10.0.9.9")
		n.Start().WaitJoined()
		c.WaitConverged()
		if now := n.Get().OwnStatus(); now.Server != before.Server {
			t.Errorf("replica %s, was %s", now.Server, before.Server)
		}
		c.WaitUntil("the leader has its address", func() bool {
			for _, p := range c.Leader().Get().Peers() {
				if p.Node == n.Name {
					return p.Addr == n.Host.Addr(clustertest.NodePort)
				}
			}
			return false
		})
		register(t, c.Leader(), "a")
		create(t, n)
	})
}

// Two of five voters are dead when a third voter restarts at another address. The remaining voters must find the moved
// voter, because an election needs its vote.
//
// Proves rule membership.1.
func TestVoterOnAnotherAddressCompletesTheMajority(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 5)
		c.WaitVoters(5)
		for _, n := range c.All()[:2] {
			n.Kill()
		}
		c.Leader()
		n := c.Node("n5")
		n.Kill()
		n.Move("10.0.9.9")
		began := time.Now()
		n.Start().WaitJoined()
		// If the moved voter's log is behind, another node must win the election and needs the voter's new address. Peers
		// accept the new address once gossip declares the voter dead, which can take 12 s. The limit also allows for an
		// election and two 5 s join rounds.
		if took := time.Since(began); took > 35*time.Second {
			t.Errorf("the node was a member after %v", took)
		}
	})
}

// All nodes restart at new addresses, so they can find each other only through the join address.
func TestAllNodesOnOtherAddresses(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Leader(), "a")
		create(t, c.Leader())
		c.WaitConverged()
		for _, n := range c.All() {
			n.Kill()
		}
		for i, n := range c.All() {
			n.Move(fmt.Sprintf("10.0.8.%d", i+1))
		}
		for _, n := range c.All() {
			n.Join = []string{c.Node("n1").Host.Addr(clustertest.NodePort)}
			n.Start()
		}
		for _, n := range c.All() {
			n.WaitJoined()
		}
		register(t, c.Leader(), "b")
		create(t, c.Follower())
	})
}

// A node that advertises the address of a live node logs the conflict. It can join once it has its own address.
func TestTwoLiveNodesWithOneAddress(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		n := c.Add("n3", "eu")
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.AdvertiseNode = c.Node("n2").Host.Addr(clustertest.NodePort) }
		n.Start()
		c.WaitUntil("it logs which node has its address", func() bool {
			return strings.Contains(c.Log(), "10.0.0.2:7947 is already the address of node n2; give each node its own address")
		})
		n.Crash()
		c.Configure = nil
		n.Start().WaitJoined()
	})
}

// An address learned after a recovery must replace the stored address, even if the stored address has a higher log index.
func TestNodeLostInARecoveryFindsNodesThatHaveMoved(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		kept, moved, lost := c.Node("n1"), c.Node("n2"), c.Node("n3")
		kept.Kill()
		register(t, c.Leader(), "a")
		for range 100 {
			create(t, c.Leader())
		}
		moved.Crash()
		moved.Move("10.0.9.8")
		moved.Start().WaitJoined()
		c.WaitConverged()
		lost.Crash()
		moved.Crash()
		if _, err := cluster.Recover(cluster.RecoverConfig{DataDir: kept.Dir, Apply: true}); err != nil {
			t.Fatal(err)
		}
		kept.Start().WaitJoined()
		moved.Move("10.0.9.9")
		moved.Start().WaitJoined()
		lost.Start().WaitJoined()
		c.WaitUntil("it knows the present address", func() bool {
			return slices.ContainsFunc(lost.Get().Peers(), func(p cluster.Peer) bool { return p.Addr == moved.Host.Addr(clustertest.NodePort) })
		})
	})
}
