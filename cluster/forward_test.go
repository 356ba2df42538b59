package cluster_test

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

// TestRefusedAskFailsAloneAndAtOnce: an ask that the leader does not understand returns the reason and is not retried. Creates in the same
// batches succeed at the first try.
func TestRefusedAskFailsAloneAndAtOnce(t *testing.T) {
	clustertest.Bubble(t, refusedAskFailsAloneAndAtOnce)
}

func refusedAskFailsAloneAndAtOnce(t *testing.T) {
	c := clustertest.Form(t, 2)
	register(t, c.Leader(), "a")
	n := c.Node("n2").Get()
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			err := cluster.AskNewer(t.Context(), n)
			if err == nil || errors.Is(err, placement.ErrUnknown) || !strings.Contains(err.Error(), "200") {
				t.Errorf("a command of a later version: %v", err)
			}
		})
		wg.Go(func() { create(t, c.Node("n2")) })
	}
	wg.Wait()
}

func TestBarrierUpdatesTheLocalTable(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		leader, follower := c.Leader(), c.Follower().Get()
		register(t, leader, "a")
		before := leader.Get().Table().Index()
		if err := follower.Barrier(t.Context()); err != nil || follower.Table().Index() <= before {
			t.Errorf("index %d, %v, want an index above %d", follower.Table().Index(), err, before)
		}
	})
}
