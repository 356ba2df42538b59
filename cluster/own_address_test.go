package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

func TestNodesRememberTheAddressAtWhichPeersReachThem(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		time.Sleep(time.Minute)
		if addr := cluster.ReachedAddr(c.Node("n1").Dir); addr != "" {
			t.Errorf("a node without peers has saved %s", addr)
		}

		c.Add("n2", "eu").Start()
		for _, n := range c.All() {
			c.WaitUntil(n.Name+" has saved its address", func() bool { return cluster.ReachedAddr(n.Dir) == n.Get().NodeAddr() })
		}
		if strings.Contains(c.Log(), "--advertise-addr") {
			t.Error("a reachable node has warned about its address")
		}
	})
}

func TestUnreachableNodeNamesItsAddressAndTheFlag(t *testing.T) {
	for name, isMember := range map[string]bool{"new node": false, "member": true} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 1)
				n := c.Add("n2", "eu")
				if isMember {
					n.Start().WaitJoined()
					n.Crash()
				}

				const unreachable = "10.9.9.9:7947"
				c.Configure = func(_ string, cfg *cluster.Config) { cfg.AdvertiseNode = unreachable }
				n.Start()
				c.WaitUntil("the node explains the problem", func() bool { return hasLogLine(c, "n2", "WARN", unreachable, "--advertise-addr") })
				if cluster.ReachedAddr(n.Dir) == unreachable {
					t.Error("the node has saved the unreachable address")
				}
				n.Crash()
			})
		})
	}
}
