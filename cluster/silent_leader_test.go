package cluster_test

import (
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// silenceLeader kills the leader without closing its connections, starts calls, and returns how long they outlast the election.
func silenceLeader(c *clustertest.Cluster, calls ...func()) time.Duration {
	c.Leader().Kill()
	var all sync.WaitGroup
	for _, call := range calls {
		all.Go(call)
	}
	c.WaitUntil("a successor leads", func() bool {
		for _, n := range c.Running() {
			if n.Get().IsLeader() {
				return true
			}
		}
		return false
	})
	elected := time.Now()
	all.Wait()
	return time.Since(elected)
}

func TestProposalsLeaveASilentLeaderAfterTheElection(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		backend := register(t, c.Follower(), "a").Backend
		report := func(err error) {
			if err != nil {
				t.Error(err)
			}
		}

		var calls []func()
		for _, follower := range []string{"n2", "n3"} { // one of them becomes the leader
			n := c.Node(follower).Get()
			calls = append(calls, func() { report(n.Barrier(t.Context())) }, func() { report(n.SetDraining(t.Context(), backend, false)) })
			for i := range 20 { // the later ones queue behind stalled batches
				calls = append(calls, func() {
					time.Sleep(time.Duration(i) * 50 * time.Millisecond)
					_, err := n.Create(t.Context(), placement.CreateRequest{App: app})
					report(err)
				})
			}
		}
		if late := silenceLeader(c, calls...); late > batchingDelay+100*time.Millisecond {
			t.Errorf("the proposals returned %v after the election", late)
		}
		if rows := c.Leader().Get().Table().Stats().Rows; rows != 40 {
			t.Errorf("40 creates have left %d rows", rows)
		}
	})
}

func TestRevocationLeavesASilentLeaderAfterTheElection(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower().Get()
		late := silenceLeader(c, func() {
			if err := n.Revoke(t.Context(), "n1"); err != nil {
				t.Error(err)
			}
		})
		if late > 2500*time.Millisecond { // the new leader first waits 2 s to see which voters respond
			t.Errorf("the revocation returned %v after the election", late)
		}
	})
}

func TestNewNodeLeavesASilentLeaderAfterTheElection(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Add("n4", "eu")
		n.Join = []string{c.Follower().Get().NodeAddr()}
		late := silenceLeader(c, func() {
			if err := n.Start().Get().WaitJoined(t.Context()); err != nil {
				t.Error(err)
			}
		})
		if late > 2*time.Second { // a join alone takes several pauses
			t.Errorf("the node joined %v after the election", late)
		}
	})
}

// The old leader commits a node's proposals, but that node gets no response and retries them at the next leader.
func TestProposalsRetriedAtTheNextLeaderApplyOnce(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		old, next, caller := c.Node("n1").Get(), c.Node("n2").Get(), c.Node("n3").Get()
		register(t, c.Node("n3"), "a")
		backend := register(t, c.Node("n3"), "b").Backend
		isDraining := func() bool { b, _ := next.Table().Backend(backend); return b.Draining }

		c.Net.Cut("n1", "n3")
		var calls sync.WaitGroup
		var created, drained error
		calls.Go(func() { _, created = caller.Create(t.Context(), placement.CreateRequest{App: app}) })
		calls.Go(func() { drained = caller.SetDraining(t.Context(), backend, true) })
		c.WaitUntil("both are committed", func() bool { return isDraining() && next.Table().Stats().Rows == 1 })
		testenv.Check(t, next.SetDraining(t.Context(), backend, false))
		testenv.Check(t, cluster.TransferLeadership(t.Context(), old, next.OwnStatus().Server))

		calls.Wait()
		if rows := next.Table().Stats().Rows; created != nil || drained != nil || rows != 1 || isDraining() {
			t.Errorf("create: %v; drain: %v; %d rows; draining: %v", created, drained, rows, isDraining())
		}
	})
}
