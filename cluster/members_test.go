package cluster_test

import (
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

// statusOf is the status of a node in a listing, "" if the node is not listed.
func statusOf(list []cluster.Member, node string) string {
	i := slices.IndexFunc(list, func(m cluster.Member) bool { return m.Node == node })
	if i < 0 {
		return ""
	}
	return list[i].Status
}

// emitted are the members with a status, as the metrics count them.
func emitted(n *cluster.Node, status string) (count float64) {
	n.Collect(func(name string, value float64, labels ...string) {
		if name == "members" && slices.Equal(labels, []string{"status", status}) {
			count = value
		}
	})
	return count
}

// TestMembersAreListedUntilTheyAreTakenOut: an alarm about a node that is gone ends when an operator has taken it out.
func TestMembersAreListedUntilTheyAreTakenOut(t *testing.T) {
	clustertest.Bubble(t, membersAreListedUntilTheyAreTakenOut)
}

func membersAreListedUntilTheyAreTakenOut(t *testing.T) {
	c := clustertest.Form(t, 3)
	c.Voters(3)
	n, leader := c.Follower(), c.Leader().Get()
	n.Kill()
	c.Until("its lease is over", func() bool { return statusOf(leader.Members(), n.Name) == "gone" })
	if got := emitted(leader, "gone"); got != 1 {
		t.Errorf("%v members are gone, want 1", got)
	}
	if err := leader.ForceRemove(t.Context(), n.Name); err != nil {
		t.Fatal(err)
	}
	if s := statusOf(leader.Members(), n.Name); s != "" {
		t.Errorf("a node that was taken out is listed as %s", s)
	}
	if got := emitted(leader, "gone"); got != 0 {
		t.Errorf("%v members are gone, want none", got)
	}
}

// TestNodeThatWasAwayForLongComesBackInOneLife: raft turns to a replica that was away only after up to ten seconds, longer
// than an unrenewed lease lasts.
// TestOthersHearAtOnceThatANodeStops, while it still has its lease. A node that died leaves the listing of live nodes within ten seconds.
func TestOthersHearAtOnceThatANodeStops(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.Voters(3)
		n, other := c.Follower(), c.Leader().Get()
		member := func() cluster.Member {
			list := other.Members()
			return list[slices.IndexFunc(list, func(m cluster.Member) bool { return m.Node == n.Name })]
		}
		begun := time.Now()
		if err := n.Get().AnnounceStop(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.Until("it is known to stop", func() bool { return member().Draining })
		if took := time.Since(begun); took > time.Second || member().Status != "live" {
			t.Errorf("it is %s after %s", member().Status, took)
		}
		begun = time.Now()
		n.Kill()
		c.Until("it is known to be dead", func() bool { return member().Status != "live" })
		if took := time.Since(begun); took > 10*time.Second {
			t.Errorf("a dead node counts as live for %s", took)
		}
	})
}

func TestNodeThatWasAwayForLongComesBackInOneLife(t *testing.T) {
	clustertest.Bubble(t, nodeThatWasAwayForLongComesBackInOneLife)
}

func nodeThatWasAwayForLongComesBackInOneLife(t *testing.T) {
	c := clustertest.Form(t, 3)
	c.Voters(3)
	n := c.Follower()
	boot := n.Get().Lease().Boot
	n.Crash()                            // so that raft's tries fail at once
	away := time.After(11 * time.Second) // it has just tried, and does next after twenty
	c.Until("its lease is over", func() bool { return statusOf(c.Leader().Get().Members(), n.Name) == "gone" })
	<-away
	if got := n.Start().Joined().Lease().Boot; got != boot+1 {
		t.Errorf("it came back in life %d, was in %d", got, boot)
	}
}

// TestNodeGoesOnWithAFullDisk when another one joins: what it notes of the others can wait. Disks of one size fill at the same time.
func TestNodeGoesOnWithAFullDisk(t *testing.T) {
	clustertest.Bubble(t, nodeGoesOnWithAFullDisk)
}

func nodeGoesOnWithAFullDisk(t *testing.T) {
	c := clustertest.Form(t, 3)
	c.Voters(3)
	n := c.Follower()
	first := n.Get()
	folder := filepath.Join(n.Dir, "node")
	if err := os.Rename(folder, folder+".away"); err != nil { // nothing can be written there
		t.Fatal(err)
	}
	c.Add("n4", "eu").Start().Joined()
	c.Until("it cannot note that", func() bool { return n.Err() != nil || strings.Contains(c.Log(), "writing the state file failed") })
	if n.Err() != nil || n.Get() != first {
		t.Fatalf("it ended: %v", n.Err())
	}
	if err := os.Rename(folder+".away", folder); err != nil {
		t.Fatal(err)
	}
	c.Until("it has noted it", func() bool {
		text, err := os.ReadFile(filepath.Join(folder, "member"))
		return err == nil && strings.Contains(string(text), `"n4"`)
	})
}

// TestNodeStartsAfterThousandsOfShortLives: it crashed within seconds for hours, so no leader ended its leases, and each life left a key.
func TestNodeStartsAfterThousandsOfShortLives(t *testing.T) {
	clustertest.Bubble(t, nodeStartsAfterThousandsOfShortLives)
}

func nodeStartsAfterThousandsOfShortLives(t *testing.T) {
	c := clustertest.Form(t, 1)
	n := c.Node("n1")
	key := make(ed25519.PublicKey, ed25519.PublicKeySize)
	for i := range placement.MaxKeys {
		if err := n.Get().PutKey(t.Context(), fmt.Sprintf("n1.%d", i+1), key); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			n.Restart().Joined()
		}
	}
	for {
		r, err := cluster.OpenLease(t.Context(), n.Get())
		if err != nil {
			t.Fatal(err)
		}
		if r.Outcome == placement.Full {
			break
		}
	}
	if err := n.Restart().Joined().PutKey(t.Context(), "n1.5000", key); err != nil {
		t.Error(err)
	}
	if _, ok := n.Get().Key("n1.1"); !ok {
		t.Error("the key of the first life is gone")
	}
}
