//go:build e2e

package faults

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// A slow disk delays requests, but no lease expires.
func TestSlowDiskAtTheLeader(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before, leader := w.leases(), w.Leader()
		leader.Disk.SetSyncDelay(300 * time.Millisecond)
		syncs := leader.Disk.Syncs()
		time.Sleep(testenv.Scale(4*time.Second, 30*time.Second))
		w.waitAcks(5)
		if leader.Disk.Syncs() == syncs {
			w.t.Error("the slow disk was not used")
		}
		w.checkLeasesKept(before, w.All()...)
		leader.Disk.Heal()
	})
}

// A leader with a hung disk can still send Raft heartbeats. Another node must nevertheless become the leader within six
// seconds. The old leader keeps its lease, and catches up when its disk returns.
//
// Proves rule 24.1.
func TestHangingDiskAtTheLeader(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before, leader := w.leases(), w.Leader()
		began := time.Now()
		leader.Disk.Hang()
		w.waitForLeader(w.nodesExcept(leader)...)
		took := time.Since(began)
		w.t.Logf("a new leader after %v", took)
		if took > 6*time.Second {
			w.t.Errorf("the election took %v, want at most 6s", took)
		}
		w.waitAcks(20)
		index := w.nodesExcept(leader)[0].Get().Table().Index()
		leader.Disk.Heal()
		w.WaitUntil("the old leader catches up", func() bool { return leader.Get().Table().Index() > index })
		w.checkLeasesKept(before, w.All()...)
	})
}

// If a disk sync fails, the leader exits without acknowledging the unsynced entries.
func TestFailingSyncAtTheLeader(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before, leader := w.leases(), w.Leader()
		leader.Disk.FailSync(syscall.EIO)
		if err := leader.WaitExit(); err == nil || !strings.Contains(err.Error(), syscall.EIO.Error()) {
			w.t.Errorf("the node exited with %v, want EIO", err)
		}
		w.waitForLeader(w.nodesExcept(leader)...)
		w.waitAcks(20)
		leader.Disk.Heal()
		leader.Start().WaitJoined()
		w.checkLeasesKept(before, w.nodesExcept(leader)...)
	})
}

// When the leader's disk is full, the other nodes keep serving requests. The old leader gives up its lease, because its
// table is stuck. It rejoins the cluster once disk space is freed.
//
// Proves rules 22.5 and 24.1.
func TestFullDiskAtTheLeader(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		before, leader := w.leases(), w.Leader()
		leader.Disk.SetFull(true)
		w.WaitUntil("the disk is full", func() bool {
			if at := findLeader(w.All()...); at != nil {
				_, _, _ = w.impostor.propose(at, noOpBatch())
			}
			return leader.Disk.RejectedFiles() > 0
		})
		w.waitForLeader(w.nodesExcept(leader)...)
		w.waitAcks(20)
		w.WaitUntil("the lease of the node with the full disk ends", func() bool {
			_, open := w.nodesExcept(leader)[0].Get().Table().Lease(before[leader.Name])
			return !open
		})
		leader.Disk.Heal()
		if leader.TryGet() == nil {
			w.t.Logf("the node ended: %v", leader.Err())
			leader.Start()
		}
		leader.WaitJoined()
		w.checkLeasesKept(before, w.nodesExcept(leader)...)
	})
}

// noOpBatch returns a large batch of commands that have no effect.
func noOpBatch() []placement.Command {
	cmds := make([]placement.Command, 4000)
	for i := range cmds {
		cmds[i] = &placement.Confirm{App: app, Room: 1 << 60, Epoch: 1}
	}
	return cmds
}

// A node detects a corrupt log or snapshot at startup. It rejoins with a new server ID and fetches the table from its
// peers.
//
// Proves rule 24.2.
func TestFlippedBits(t *testing.T) {
	t.Parallel()
	w := newScenario(t, clustertest.NewCluster(t))
	w.Configure = func(_ string, c *cluster.Config) { c.SnapshotBytes = 16 << 10 }
	for _, name := range []string{"n1", "n2", "n3"} {
		w.Add(name, "eu").Start()
		w.Node("n1").WaitJoined()
	}
	w.waitJoined(3)
	w.startWorkload()
	w.waitAcks(200)
	for _, file := range []string{"log-*", "snapshots/*/state.bin"} {
		n := w.Follower()
		before := n.Get().OwnStatus().Server
		w.WaitUntil("the file exists", func() bool { return n.HasRaftFile(file) })
		w.kill(n)
		n.FlipBit(file, 64+w.Rand.Int64N(900))
		n.Start().WaitJoined()
		if now := n.Get().OwnStatus().Server; now == before {
			t.Errorf("%s: the node kept its server ID %s", file, now)
		}
		if !strings.Contains(w.Log(), "damaged") {
			t.Errorf("%s: the corruption was not logged", file)
		}
		w.waitAcks(20)
		w.WaitVoters(3)
	}
	w.verify()
}
