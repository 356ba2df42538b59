package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// loadGenerator creates rooms continuously until it is stopped, and records the creates that were acknowledged.
type loadGenerator struct {
	stop context.CancelFunc
	all  sync.WaitGroup

	mu          sync.Mutex
	acked       map[wire.RoomID]wire.Epoch
	unknown     int
	initialRows int
}

func startLoad(t testing.TB, callers int, nodes ...*clustertest.Node) *loadGenerator {
	ctx, cancel := context.WithCancel(t.Context())
	l := &loadGenerator{stop: cancel, acked: map[wire.RoomID]wire.Epoch{}, initialRows: nodes[0].Get().Table().Stats().Rows}
	for _, n := range nodes {
		node := n.Get()
		for range callers {
			l.all.Go(func() {
				for ctx.Err() == nil {
					l.create(ctx, node)
					time.Sleep(20 * time.Millisecond) // lets the fake clock advance
				}
			})
		}
	}
	return l
}

func (l *loadGenerator) create(ctx context.Context, node *cluster.Node) {
	ctx, cancel := context.WithTimeout(ctx, 8*time.Second)
	defer cancel()
	p, err := node.Create(ctx, placement.CreateRequest{App: app, Region: "eu"})
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil:
		l.acked[p.Room] = p.Epoch
	case errors.Is(err, placement.ErrUnknown):
		l.unknown++
	}
}

func (l *loadGenerator) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// stopAndVerify stops creating rooms and checks that every table has every acknowledged room. Any extra rows must come from creates
// that were interrupted or had an unknown outcome.
func (l *loadGenerator) stopAndVerify(t testing.TB, c *clustertest.Cluster) {
	t.Helper()
	l.stop()
	l.all.Wait()
	c.WaitConverged()
	for name, table := range c.Tables() {
		for room, epoch := range l.acked {
			if row, ok := table.Lookup(app, room); !ok || row.Epoch != epoch {
				t.Fatalf("%s: room %s was acknowledged with epoch %d and is %+v, %v", name, room, epoch, row, ok)
			}
		}
		// Allow extra rows, because stopping the generator interrupts the last create of each goroutine.
		if rows, most := table.Stats().Rows-l.initialRows, len(l.acked)+l.unknown+200; rows < len(l.acked) || rows > most {
			t.Errorf("%s has %d rows, %d were acknowledged and %d have an unknown outcome", name, rows, len(l.acked), l.unknown)
		}
	}
	t.Logf("%d creates acknowledged, %d unknown", len(l.acked), l.unknown)
}

// waitForCreates waits until the given number of additional rooms has been created.
func (l *loadGenerator) waitForCreates(c *clustertest.Cluster, by int) {
	want := l.count() + by
	c.WaitUntil("creates go on", func() bool { return l.count() >= want })
}

// Rule 24.1: No acknowledged change is lost, and no change is applied twice, even if the leader dies, all nodes die at once, or
// a disk fails.
//
// After the leader is killed, the remaining nodes keep every acknowledged room and continue to create rooms.
func TestLeaderKilledUnderLoad(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		for round := range 2 {
			leader := c.Leader()
			var others []*clustertest.Node
			for _, n := range c.All() {
				if n != leader {
					others = append(others, n)
				}
			}
			// Register at a follower, because the leader's backends are lost when it is killed.
			register(t, others[0], fmt.Sprintf("a%d", round))
			l := startLoad(t, 8, others...)
			l.waitForCreates(c, 200)
			leader.Kill()
			l.waitForCreates(c, 200)
			leader.Start().WaitJoined()
			l.waitForCreates(c, 50)
			l.stopAndVerify(t, c)
		}
	})
}

// The table survives a restart of all nodes, and epochs keep increasing.
//
// Proves rule 24.1.
func TestAllKilledAndRestarted(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Node("n1"), "a")
		l := startLoad(t, 4, c.All()...)
		l.waitForCreates(c, 200)
		for _, n := range c.All() {
			n.Kill()
		}
		l.stop()
		l.all.Wait()
		for _, n := range c.All() {
			n.Start()
		}
		for _, n := range c.All() {
			n.WaitJoined()
		}
		register(t, c.Node("n1"), "b") // the lease of backend a may have expired
		p := create(t, c.Node("n2"))
		for _, epoch := range l.acked {
			if p.Epoch <= epoch {
				t.Fatalf("epoch %d after epoch %d", p.Epoch, epoch)
			}
		}
		l.stopAndVerify(t, c)
	})
}

// A partitioned node loses its lease and its backends. After the partition heals, the node rejoins with a new lease.
//
// Proves rule 22.1.
func TestSilentNodeLosesItsLease(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower()
		before := n.Get().LeaseID()
		at := register(t, n, "a")
		p := create(t, n)
		c.Net.Partition([]string{n.Name})
		leader := c.Leader()
		c.WaitUntil("its lease has ended", func() bool {
			_, open := leader.Get().Table().Lease(before)
			return !open
		})
		if _, held := n.Get().LeaseUntil(); held {
			t.Error("a node holds a lease that has ended")
		}
		if row, _ := leader.Get().Table().Lookup(app, p.Room); !row.Free || row.Backend != at.Backend {
			t.Errorf("row of a backend whose node is gone: %+v", row)
		}
		c.Heal()
		c.WaitUntil("it has another lease", func() bool { s := n.WaitJoined().LeaseID(); return s != before && s != 0 })
	})
}

// A revoked node loses its replica and stops with ErrRevoked.
//
// Proves rule membership.7.
func TestRevokedNodeIsOut(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower()
		began := time.Now()
		if err := c.Leader().Get().Revoke(t.Context(), n.Name); err != nil {
			t.Fatal(err)
		}
		c.WaitUntil("its replica is removed", func() bool { return len(c.Leader().Get().Peers()) == 2 })
		t.Logf("out after %v", time.Since(began))
		if err := n.WaitExit(); !errors.Is(err, cluster.ErrRevoked) || strings.Contains(err.Error(), "force") {
			t.Fatalf("ended with %v", err)
		}
		t.Logf("ended by itself after %v", time.Since(began))
	})
}

// When a node leaves, the cluster shrinks to an odd number of voters. The node needs --join to start again.
//
// Proves rule 23.7.
func TestLeaveShrinksTheVoters(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Leader()
		lease := n.Get().LeaseID()
		if err := n.Get().Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.Crash()
		c.WaitVoters(1)
		leader := c.Leader().Get()
		if _, open := leader.Table().Lease(lease); open {
			t.Error("the lease of a node that has left is open")
		}
		for _, m := range leader.Members() {
			if m.Node == n.Name && m.Status == "live" {
				t.Errorf("a node that has left is listed as %+v", m)
			}
		}
		join := n.Join
		n.Join = nil
		if _, err := n.Open(); err == nil || !strings.Contains(err.Error(), "--join") {
			t.Fatalf("started again: %v", err)
		}
		n.Join = append(join, c.Leader().Host.Addr(clustertest.NodePort))
		n.Start().WaitJoined()
		c.WaitVoters(3)
	})
}

// Proves rule 23.7.
func TestForceRemovedNodeComesBackAsANewOne(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower()
		before := n.Get().OwnStatus()
		n.Kill()
		if err := c.Leader().Get().ForceRemove(t.Context(), n.Name); err != nil {
			t.Fatal(err)
		}
		for _, p := range c.Leader().Get().Peers() {
			if p.Node == n.Name {
				t.Errorf("the node's replica is still there: %+v", p)
			}
		}
		n.Start().WaitJoined()
		c.WaitUntil("it is another replica", func() bool {
			now := n.WaitJoined().OwnStatus()
			return now.Server != before.Server && now.Lease != before.Lease && now.Lease != 0
		})
		c.WaitVoters(3)
	})
}

// If the leader's disk hangs, another node takes over. Every acknowledged room survives.
func TestLeaderWithAStuckDisk(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Follower(), "a")
		old := c.Leader()
		var others []*clustertest.Node
		for _, n := range c.All() {
			if n != old {
				others = append(others, n)
			}
		}
		l := startLoad(t, 8, others...)
		l.waitForCreates(c, 100)
		began := time.Now()
		old.Disk.Hang()
		c.WaitUntil("another node leads", func() bool {
			name, ok := others[0].Get().Leader()
			return ok && name != old.Name
		})
		t.Logf("another node leads after %v", time.Since(began))
		l.waitForCreates(c, 100)
		old.Disk.Heal()
		old.Restart().WaitJoined()
		l.stopAndVerify(t, c)
	})
}

// A snapshot is restored on a stopped node. After its restart, that node replicates the restored table to the other nodes.
func TestSnapshotIsSavedAndRestored(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Leader(), "a")
		for range 20 {
			create(t, c.Leader())
		}
		c.WaitConverged()
		var saved bytes.Buffer
		if _, err := c.Follower().Get().SnapshotSave(&saved); err != nil {
			t.Fatal(err)
		}
		info, err := cluster.InspectSnapshot(bytes.NewReader(saved.Bytes()))
		if err != nil || info.Stats.Rows != 20 {
			t.Fatalf("%+v, %v", info, err)
		}
		for range 5 {
			create(t, c.Leader())
		}
		n := c.Node("n3")
		if err := n.Get().Revoke(t.Context(), "n2"); err != nil {
			t.Fatal(err)
		}
		c.WaitUntil("n3 knows that n2 was revoked", func() bool {
			info, _ := n.Get().Table().NodeInfo("n2")
			return info.Revoked
		})
		for _, n := range c.All() {
			n.Kill()
		}
		if _, err := cluster.RestoreSnapshot(cluster.RestoreConfig{DataDir: n.Dir}, bytes.NewReader(saved.Bytes()[:saved.Len()-1])); err == nil {
			t.Fatal("half a snapshot was restored")
		}
		report, err := cluster.RestoreSnapshot(cluster.RestoreConfig{DataDir: n.Dir}, &saved)
		if err != nil || !slices.Equal(report.Revoked, []string{"n2"}) {
			t.Fatalf("unexpected report %+v, error %v", report, err)
		}
		n.Start().WaitJoined()
		if rows := n.Get().Table().Stats().Rows; rows != 20 {
			t.Fatalf("%d rows", rows)
		}
		generation := n.Get().Table().Generation()
		if generation != report.Generation {
			t.Errorf("generation %d, want %d", generation, report.Generation)
		}
		if err := n.Get().ForceRemove(t.Context(), "n2"); err != nil { // lifts the revocation
			t.Fatal(err)
		}
		for _, name := range []string{"n1", "n2"} {
			other := c.Node(name)
			other.Join = []string{n.Host.Addr(clustertest.NodePort)} // otherwise the old cluster's only voter would continue alone
			other.Start()
			c.WaitUntil(name+" follows", func() bool { return other.WaitJoined().Table().Generation() == generation })
		}
		c.WaitConverged()
	})
}

// A restore must work on a node that has left, because that node may be the only machine available.
//
// Proves rule 24.6.
func TestSnapshotIsRestoredOnANodeThatHasLeft(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Leader(), "a")
		p := create(t, c.Leader())
		var saved bytes.Buffer
		if _, err := c.Leader().Get().SnapshotSave(&saved); err != nil {
			t.Fatal(err)
		}
		n := c.Node("n3")
		if err := n.Get().Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.All() {
			n.Crash()
		}
		if _, err := cluster.RestoreSnapshot(cluster.RestoreConfig{DataDir: n.Dir}, &saved); err != nil {
			t.Fatal(err)
		}
		n.Join = nil
		if _, ok := n.Start().WaitJoined().Table().Lookup(app, p.Room); !ok {
			t.Error("a room is lost")
		}
	})
}

// Status lists every node even if two followers cannot reach each other. Both followers still reach the leader, so their
// leases stay open.
//
// Proves rule membership.11.
func TestStatusOfEveryNodeFromAnyNode(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		leader := c.Leader()
		others := slices.DeleteFunc(c.All(), func(n *clustertest.Node) bool { return n == leader })
		c.Net.Cut(others[0].Name, others[1].Name)
		for _, n := range c.All() {
			silent := map[*clustertest.Node]string{others[0]: others[1].Name, others[1]: others[0].Name}[n]
			c.WaitUntil(n.Name+" knows how every node is", func() bool {
				list := n.Get().Status(t.Context())
				return len(list) == 3 && !slices.ContainsFunc(list, func(st cluster.NodeStatus) bool {
					if st.Node == silent {
						return st.Error == ""
					}
					return st.Error != "" || st.Leader == "" || st.LeaseLeft <= 0 || st.Role != "voter"
				})
			})
		}
	})
}

// Rule 28.11: The secret can be rotated under load without rejecting a connection.
//
// Creates continue during a key rotation, and every node ends up with only the new secret.
func TestKeyIsRotatedUnderLoad(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		c.SeparateKeyFiles = true
		for _, name := range []string{"n1", "n2", "n3"} {
			c.Add(name, "eu").Start().WaitJoined()
		}
		c.WaitVoters(3)
		register(t, c.Node("n1"), "a")
		l := startLoad(t, 4, c.All()...)
		at, ctx := c.Node("n2").Get(), t.Context()
		first := c.Node("n1").Keys().Primary().ID()
		id, err := at.Rotation.Add(ctx, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := at.Rotation.Drop(ctx, first); err == nil {
			t.Error("a key was dropped that all encrypt with")
		}
		if err := at.Rotation.Use(ctx, id); err != nil {
			t.Fatal(err)
		}
		if err := at.Rotation.Drop(ctx, first); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.All() {
			if list := n.Keys().List(); len(list) != 1 || list[0].ID != id || !list[0].Primary {
				t.Errorf("%s has %v", n.Name, list)
			}
		}
		l.waitForCreates(c, 200)
		if l.unknown > 0 {
			t.Errorf("%d creates have an unknown outcome", l.unknown)
		}
		l.stopAndVerify(t, c)
		c.WaitGossip()
	})
}

// Two clusters with the same name and key file never merge. A node that tries to join the other cluster stops with an error
// that explains how to switch clusters.
//
// Proves rule membership.2.
func TestTwoClustersRefuseEachOther(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.NewCluster(t)
		a, b := c.Add("a1", "eu"), c.Add("b1", "eu")
		b.Join = nil
		a.Start().WaitJoined()
		b.Start().WaitJoined()
		incarnation := b.Get().Table().Incarnation()
		if incarnation == a.Get().Table().Incarnation() {
			t.Fatal("one incarnation for two clusters")
		}
		b.Crash()
		b.Join = []string{a.Host.Addr(clustertest.NodePort)}
		b.Start()
		err := b.WaitExit()
		if err == nil || !strings.Contains(err.Error(), "--join") || !strings.Contains(err.Error(), "empty data directory") {
			t.Fatalf("ended with %v", err)
		}
		b.Crash()
		if _, known := a.Get().Table().NodeInfo("b1"); known {
			t.Error("the name of a node that was refused is bound to its key")
		}
		join := b.Join
		b.Join = nil
		if b.Start().WaitJoined().Table().Incarnation() != incarnation {
			t.Error("the node has another table now")
		}
		b.Crash()
		b.Join, b.Dir = join, t.TempDir()
		if b.Start().WaitJoined().Table().Incarnation() == incarnation {
			t.Error("with an empty directory it has not joined")
		}
	})
}

// A node with a corrupt log rejoins as a new replica and fetches the table from its peers.
//
// Proves rule 24.2.
func TestCorruptLogIsRefetched(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Leader(), "a")
		for range 50 {
			create(t, c.Leader())
		}
		n := c.Follower()
		before := n.Get().OwnStatus().Server
		n.Kill()
		n.FlipBit("log-*", 200)
		n.Start().WaitJoined()
		if now := n.Get().OwnStatus().Server; now == before {
			t.Errorf("the node is still replica %s", now)
		}
		c.WaitConverged()
		c.WaitVoters(3)
	})
}

// Rule 24.5: A cluster can recover from a lost quorum. One voter's data or a snapshot can start a new generation. Nodes with
// older tables adopt it.
//
// The surviving voter starts a new generation. The other nodes join that generation when they return.
func TestRecoverAfterTwoOfThreeVoters(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		register(t, c.Leader(), "a")
		for range 20 {
			create(t, c.Leader())
		}
		c.WaitConverged()
		for _, n := range c.All() {
			n.Kill()
		}
		kept := c.Node("n2")
		report, err := cluster.Recover(cluster.RecoverConfig{DataDir: kept.Dir})
		if err != nil || report.NewGeneration != 0 || report.Index == 0 {
			t.Fatalf("unexpected report %+v, error %v", report, err)
		}
		if report, err = cluster.Recover(cluster.RecoverConfig{DataDir: kept.Dir, Apply: true}); err != nil || report.NewGeneration <= report.Generation {
			t.Fatalf("unexpected report %+v, error %v", report, err)
		}
		kept.Start().WaitJoined()
		table := kept.Get().Table()
		if table.Generation() != report.NewGeneration || table.Stats().Rows != 20 {
			t.Fatalf("generation %d with %d rows", table.Generation(), table.Stats().Rows)
		}
		for _, name := range []string{"n1", "n3"} {
			n := c.Node(name)
			n.Start()
			c.WaitUntil(name+" follows", func() bool { return n.WaitJoined().Table().Generation() == report.NewGeneration })
		}
		c.WaitConverged()
		c.WaitVoters(3)
	})
}

func TestMissingTableIsRefetched(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower()
		n.Kill()
		if err := os.RemoveAll(filepath.Join(n.Dir, "raft")); err != nil {
			t.Fatal(err)
		}
		n.Start().WaitJoined()
		c.WaitConverged()
		c.WaitVoters(3)
	})
}
