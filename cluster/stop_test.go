package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

// Rule 42.2: Every wait of a proposal can be canceled.
//
// A stopping node cancels the contexts of its parts, and waits for them.
func TestEveryWaitOfAProposalEndsWithItsContext(t *testing.T) {
	for name, block := range map[string]func(*clustertest.Cluster) *clustertest.Node{
		"the local table is stuck": func(c *clustertest.Cluster) *clustertest.Node {
			n := c.Follower()
			n.Disk.Hang()
			return n
		},
		"the leader is silent": func(c *clustertest.Cluster) *clustertest.Node {
			n := c.Follower()
			c.Net.Cut(c.Leader().Name, n.Name)
			return n
		},
		"all disks hang under the leader": func(c *clustertest.Cluster) *clustertest.Node {
			leader := c.Leader()
			for _, n := range c.All() {
				n.Disk.Hang()
			}
			return leader
		},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Form(t, 3)
				c.WaitVoters(3)
				for _, n := range c.All() {
					defer n.Disk.Heal()
				}
				n := block(c).Get()
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(100*time.Millisecond, cancel)
				began := time.Now()
				err := n.Barrier(ctx)
				if took := time.Since(began); !errors.Is(err, placement.ErrUnknown) || took > 1100*time.Millisecond {
					t.Errorf("%v after %v", err, took)
				}
			})
		})
	}
}

func TestStoppingNodeWaitsOnlyBrieflyToUnlock(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		follower := c.Follower()
		n := follower.Get()
		if err := errors.Join(n.Lock(t.Context(), "order"), n.HandOver(t.Context())); err != nil {
			t.Fatal(err)
		}
		c.Net.Cut(follower.Name, c.Leader().Name)
		began := time.Now()
		err := n.Unlock(t.Context(), "order")
		if took := time.Since(began); err == nil || took > 3*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestCanceledNodeReportsAStuckReplica(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		only := clustertest.NewCluster(t).Add("n1", "eu")
		n, err := only.Open()
		if err != nil {
			t.Fatal(err)
		}
		defer only.Disk.Heal()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		time.AfterFunc(5*time.Second, func() {
			only.Disk.Hang()
			_ = n.Barrier(ctx) // its write blocks the replica
		})
		if err := n.Run(ctx); !errors.Is(err, cluster.ErrStuck) {
			t.Errorf("Run returned %v", err)
		}
	})
}
