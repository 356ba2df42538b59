package cluster_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// statusOf returns a node's status in a listing, or "" if the node is not listed.
func statusOf(list []cluster.Member, node string) string {
	i := slices.IndexFunc(list, func(m cluster.Member) bool { return m.Node == node })
	if i < 0 {
		return ""
	}
	return list[i].Status
}

// A dead node counts as gone only until an operator removes it, so that alerts on the members metric can clear.
func TestMembersAreListedUntilRemoved(t *testing.T) {
	clustertest.Bubble(t, membersAreListedUntilRemoved)
}

func membersAreListedUntilRemoved(t *testing.T) {
	c := clustertest.Form(t, 3)
	c.WaitVoters(3)
	n, leader := c.Follower(), c.Leader().Get()
	n.Kill()
	c.WaitUntil("its lease has expired", func() bool { return statusOf(leader.Members(), n.Name) == "gone" })
	if got := testenv.Metric(leader.Collect, "members", "status", "gone"); got != 1 {
		t.Errorf("%v members are gone, want 1", got)
	}
	if err := leader.ForceRemove(t.Context(), n.Name); err != nil {
		t.Fatal(err)
	}
	if s := statusOf(leader.Members(), n.Name); s != "" {
		t.Errorf("a removed node is listed as %s", s)
	}
	if got := testenv.Metric(leader.Collect, "members", "status", "gone"); got != 0 {
		t.Errorf("%v members are gone, want none", got)
	}
}

// Peers learn within a second that a node is stopping, and within ten seconds that a node has died.
//
// Proves rule 22.6.
func TestPeersNoticeAStoppingNodeAtOnce(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n, other := c.Follower(), c.Leader().Get()
		member := func() cluster.Member {
			list := other.Members()
			return list[slices.IndexFunc(list, func(m cluster.Member) bool { return m.Node == n.Name })]
		}
		begun := time.Now()
		if err := n.Get().AnnounceStop(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.WaitUntil("it is known to stop", func() bool { return member().Draining })
		if took := time.Since(begun); took > time.Second || member().Status != "live" {
			t.Errorf("the node is %s after %s", member().Status, took)
		}
		begun = time.Now()
		n.Kill()
		c.WaitUntil("it is known to be dead", func() bool { return member().Status != "live" })
		if took := time.Since(begun); took > 10*time.Second {
			t.Errorf("a dead node counts as live for %s", took)
		}
	})
}

// After a long outage, the leader's replication backoff can be longer than a lease. The returning node must therefore renew
// its lease while it catches up.
func TestNodeRejoinsWithOneLeaseAfterALongOutage(t *testing.T) {
	clustertest.Bubble(t, nodeRejoinsWithOneLeaseAfterALongOutage)
}

func nodeRejoinsWithOneLeaseAfterALongOutage(t *testing.T) {
	c := clustertest.Form(t, 3)
	c.WaitVoters(3)
	n := c.Follower()
	boot := n.Get().Lease().Boot
	n.Crash()                            // connections to the node now fail at once, so Raft's backoff grows quickly
	away := time.After(11 * time.Second) // the node returns just after Raft has begun its longest backoff
	c.WaitUntil("its lease has expired", func() bool { return statusOf(c.Leader().Get().Members(), n.Name) == "gone" })
	<-away
	if got := n.Start().WaitJoined().Lease().Boot; got != boot+1 {
		t.Errorf("boot count is %d after the restart, was %d", got, boot)
	}
}

// Rule membership.5: A member with a full disk stays up when another node joins.
//
// A node keeps running if it cannot store the address of a new peer. Disks often fill up on all nodes at once, so exiting
// could stop the whole cluster.
func TestNodeKeepsRunningWithAFullDisk(t *testing.T) {
	clustertest.Bubble(t, nodeKeepsRunningWithAFullDisk)
}

func nodeKeepsRunningWithAFullDisk(t *testing.T) {
	c := clustertest.Form(t, 3)
	c.WaitVoters(3)
	n := c.Follower()
	first := n.Get()
	folder := filepath.Join(n.Dir, "node")
	if err := os.Rename(folder, folder+".away"); err != nil { // causes all writes to fail
		t.Fatal(err)
	}
	c.Add("n4", "eu").Start().WaitJoined()
	c.WaitUntil("the state file write fails", func() bool { return n.Err() != nil || strings.Contains(c.Log(), "writing the state file failed") })
	if n.Err() != nil || n.Get() != first {
		t.Fatalf("the node ended: %v", n.Err())
	}
	if err := os.Rename(folder+".away", folder); err != nil {
		t.Fatal(err)
	}
	c.WaitUntil("the state file has the new peer", func() bool {
		text, err := os.ReadFile(filepath.Join(folder, "member"))
		return err == nil && strings.Contains(string(text), `"n4"`)
	})
}
