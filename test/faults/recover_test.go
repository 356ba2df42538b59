//go:build e2e

package faults

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Two of three voters fail after committing log entries that the third voter lacks. The third voter is recovered into a new
// generation. When the failed voters return with their data, they must adopt the new table even though they were a majority.
func TestLostVotersRejoinAfterRecovery(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		w.waitAcks(100)
		w.stopWorkload()
		w.WaitConverged()
		kept := w.Follower()
		lost := w.nodesExcept(kept)
		w.kill(kept)
		only, newest := map[wire.RoomID]bool{}, wire.Epoch(0) // rooms that only the lost nodes have
		for range 20 {
			ctx, cancel := timeoutContext(10 * time.Second)
			p, err := w.Leader().Get().Create(ctx, placement.CreateRequest{App: app})
			cancel()
			if err != nil {
				w.t.Fatal(err)
			}
			only[p.Room], newest = true, max(newest, p.Epoch)
		}
		for _, n := range lost {
			w.kill(n)
		}
		report, err := cluster.Recover(cluster.RecoverConfig{DataDir: kept.Dir, Apply: true})
		if err != nil || report.NewGeneration <= report.Generation {
			w.t.Fatalf("%+v, %v", report, err)
		}
		kept.Start().WaitJoined()
		w.workload = newWorkload(w)
		w.waitAcks(20)
		if now := w.history.highestEpoch(); now <= newest {
			w.t.Errorf("epoch %d after %d", now, newest)
		}
		for _, n := range lost {
			n.Start()
		}
		for _, n := range lost {
			w.WaitUntil(n.Name+" follows", func() bool { return n.WaitJoined().Table().Generation() == report.NewGeneration })
		}
		w.waitAcks(20)
		w.WaitVoters(3)
		for _, n := range w.All() {
			for s := range n.Get().Table().All() {
				if only[s.Room] {
					w.t.Fatalf("%s has room %s, which was lost", n.Name, s.Room)
				}
			}
		}
	})
}

// Two clusters with the same name and secret stay separate, even if a node of one cluster reuses an address from the other.
// Both clusters log the conflict.
func TestTwoClustersStayApart(t *testing.T) {
	t.Parallel()
	c := clustertest.NewCluster(t)
	a1, a2, b := c.Add("a1", "eu"), c.Add("a2", "eu"), c.Add("b1", "eu")
	a1.Start().WaitJoined()
	a2.Start().WaitJoined()
	b.Join = nil
	b.Start().WaitJoined()
	ours, theirs := a1.Get().Table().Incarnation(), b.Get().Table().Incarnation()
	if ours == theirs {
		t.Fatal("both clusters have the same incarnation")
	}
	// Run b1 at the address of a2. The conflict appears only if a1 dials that address before a2's lease expires, which may
	// take several attempts.
	for range 8 {
		a2.Kill()
		b.Crash()
		b.Host = a2.Host
		b.Start().WaitJoined()
		if poll(10*time.Second, func() bool { return bothLoggedConflict(c) }) {
			break
		}
		b.Crash()
		a2.Start().WaitJoined()
	}
	if !bothLoggedConflict(c) {
		t.Error("a1 or b1 did not log the conflict and how to join")
	}
	for _, m := range a1.Get().Members() {
		if m.Node == "b1" {
			t.Errorf("a1 lists %+v", m)
		}
	}
	for _, m := range b.Get().Members() {
		if m.Node != "b1" {
			t.Errorf("b1 lists %+v", m)
		}
	}
	a1.Restart().WaitJoined() // succeeds although a2's address now belongs to another cluster
	if b.Get().Table().Incarnation() != theirs || a1.Get().Table().Incarnation() != ours {
		t.Error("a node adopted the table of the other cluster")
	}
	// A node with another cluster's data refuses to join, and its error explains the fix.
	b.Crash()
	b.Join = []string{a1.Host.Addr(clustertest.NodePort)}
	b.Start()
	err := b.WaitExit()
	if err == nil || !strings.Contains(err.Error(), "--join") || !strings.Contains(err.Error(), "empty data directory") {
		t.Errorf("the node exited with %v", err)
	}
}

// bothLoggedConflict reports whether a1 and b1 have each logged a line that mentions the other cluster and --join.
func bothLoggedConflict(c *clustertest.Cluster) bool {
	logged := map[string]bool{}
	for line := range strings.Lines(c.Log()) {
		if strings.Contains(line, "another cluster") && strings.Contains(line, "--join") {
			logged[line[strings.Index(line, "node="):][:7]] = true
		}
	}
	return logged["node=a1"] && logged["node=b1"]
}

// poll reports whether done returns true before the timeout expires.
func poll(timeout time.Duration, done func() bool) bool {
	every := time.NewTicker(20 * time.Millisecond)
	defer every.Stop()
	for end := time.Now().Add(timeout); time.Now().Before(end); <-every.C {
		if done() {
			return true
		}
	}
	return false
}
