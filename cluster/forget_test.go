package cluster_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

// sweepInterval is shorter than the default of one minute, because simulating idle nodes costs CPU time.
const sweepInterval = 10 * time.Second

// serverOf returns a node's server ID in the leader's configuration, or "".
func serverOf(c *clustertest.Cluster, node string) string {
	for _, p := range c.Leader().Get().Peers() {
		if p.Node == node {
			return p.Server
		}
	}
	return ""
}

// Rule membership.6: A node that is gone for `--forget-after` is removed, even if the leader changes or the cluster is stopped
// in between. A dead voter stays while fewer than three voters are live.
//
// A change of leader does not reset the ForgetAfter timer.
func TestNodeThatIsGoneForLongIsRemoved(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		const limit = time.Minute
		c := clustertest.NewCluster(t)
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.ForgetAfter, cfg.SweepInterval = limit, time.Second }
		for _, name := range []string{"n1", "n2", "n3", "n4"} {
			c.Add(name, "eu").Start().WaitJoined()
		}
		c.WaitVoters(3)
		n := c.Follower()
		n.Kill()
		began := time.Now()
		time.Sleep(limit / 3)
		c.Leader().Restart().WaitJoined()
		time.Sleep(time.Until(began.Add(limit)))
		if serverOf(c, n.Name) == "" {
			t.Fatal("the node was removed before its time")
		}
		c.WaitUntil("it is removed", func() bool { return serverOf(c, n.Name) == "" })
		if took := time.Since(began); took >= limit+limit/3 {
			t.Errorf("removed after %v: the new leader has restarted the count", took)
		}
		if s := statusOf(c.Leader().Get().Members(), n.Name); s != "" {
			t.Errorf("a node that was removed is listed as %s", s)
		}
		if !strings.Contains(c.Log(), "has had no lease for too long") {
			t.Error("the log does not say why")
		}
		n.Start().WaitJoined() // the removed node rejoins with a new replica
	})
}

// After the cluster was stopped for two days, absent nodes still get five sweeps to rejoin. The leader keeps a dead voter
// while fewer than three voters are live.
//
// Proves rule membership.6.
func TestNodesMayComeBackAfterTheClusterWasStopped(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 4)
		c.WaitVoters(3)
		var voters, others []*clustertest.Node
		for _, n := range c.All() {
			if isVoter(c, n.Name) {
				voters = append(voters, n)
			} else {
				others = append(others, n)
			}
		}
		late, voter := others[0], voters[2]
		for _, n := range []*clustertest.Node{late, voter} { // the non-voter dies first, so that it cannot replace the voter
			n.Kill()
			c.WaitUntil("its lease has ended", func() bool { return statusOf(c.Leader().Get().Members(), n.Name) == "gone" })
		}
		server := serverOf(c, late.Name)
		for _, n := range voters[:2] {
			n.Kill()
		}
		time.Sleep(48 * time.Hour)
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.SweepInterval = sweepInterval }
		for _, n := range voters[:2] {
			n.Start()
		}
		c.Leader()
		time.Sleep(4 * sweepInterval)
		if got := serverOf(c, late.Name); got != server {
			t.Fatalf("the node's replica is %q, was %q", got, server)
		}
		time.Sleep(3 * sweepInterval) // the first sweep notices the absence, and the sixth removes the node
		if got := serverOf(c, late.Name); got != "" {
			t.Errorf("%s was not removed", got)
		}
		if !isVoter(c, voter.Name) {
			t.Error("one of three voters was removed")
		}
	})
}

func isVoter(c *clustertest.Cluster, node string) bool {
	return slices.ContainsFunc(c.Leader().Get().Peers(), func(p cluster.Peer) bool { return p.Node == node && p.Voter })
}
