package cluster_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

// The only voter keeps a damaged log, because no other node may have a complete copy.
func TestOnlyVoterIsNotWiped(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		c.Voters(1)
		n := c.Leader()
		register(t, n, "a")
		for range 20 {
			create(t, n)
		}
		c.Node("n2").Kill()
		time.Sleep(2 * time.Second) // lets the node record its voter status on disk
		n.Crash()
		n.FlipBit("log-*", 200)
		if node, err := n.Open(); err == nil || !strings.Contains(err.Error(), "snapshot restore") {
			if err == nil {
				_ = node.Close()
			}
			t.Fatalf("opened with %v", err)
		}
		if logs, _ := filepath.Glob(filepath.Join(n.Dir, "raft", "log-*")); len(logs) == 0 {
			t.Error("the node's log is gone")
		}
	})
}

// TestVoterKeepsItsVoteAfterTheOthersGotTheirs crashes the only voter right after two promotions. Another voter then fails, so the
// first vote is needed.
func TestVoterKeepsItsVoteAfterTheOthersGotTheirs(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		n, lost := c.Node("n1"), c.Add("n3", "eu")
		time.Sleep(2 * time.Second) // lets the node record its voter status on disk
		lost.Start().Joined()
		c.Voters(3)
		n.Crash()
		register(t, c.Leader(), "a")
		p := create(t, c.Leader())
		time.Sleep(time.Second) // wait for replication
		lost.Kill()
		if _, ok := n.Start().Joined().Table().Lookup(app, p.Room); !ok {
			t.Error("a room is lost")
		}
	})
}
