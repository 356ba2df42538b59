package cluster_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
)

// The only voter must not discard a damaged log, because the other nodes might lack a complete copy.
func TestOnlyVoterIsNotWiped(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		c.WaitVoters(1)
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

// n1 is the only voter, and crashes right after promoting n2 and n3. Then n3 fails too. n1 must keep its replica when it
// restarts, because the cluster needs its vote.
func TestVoterKeepsItsVoteAfterTheOthersGotTheirs(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 2)
		n, lost := c.Node("n1"), c.Add("n3", "eu")
		time.Sleep(2 * time.Second) // lets the node record its voter status on disk
		lost.Start().WaitJoined()
		c.WaitVoters(3)
		n.Crash()
		register(t, c.Leader(), "a")
		p := create(t, c.Leader())
		time.Sleep(time.Second) // wait for replication
		lost.Kill()
		if _, ok := n.Start().WaitJoined().Table().Lookup(app, p.Room); !ok {
			t.Error("a room is lost")
		}
	})
}
