package cluster_test

import (
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

func TestLeadershipAvoidsADrainingVoter(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		for round := range 4 {
			leader := c.Leader()
			others := slices.DeleteFunc(c.All(), func(n *clustertest.Node) bool { return n == leader })
			draining, ready := others[round%2], others[1-round%2]
			for _, n := range c.All() {
				n.Get().AnnounceDraining(n == draining)
			}
			c.WaitUntil("the leader sees the marks", func() bool {
				return !slices.ContainsFunc(leader.Get().Members(), func(m cluster.Member) bool { return m.Draining != (m.Node == draining.Name) })
			})
			if err := leader.Get().TransferLeadership(t.Context()); err != nil {
				t.Fatal(err)
			}
			c.WaitUntil("another node leads", func() bool { return c.Leader() != leader })
			if c.Leader() != ready {
				t.Fatalf("%s leads, want %s", c.Leader().Name, ready.Name)
			}
		}
	})
}
