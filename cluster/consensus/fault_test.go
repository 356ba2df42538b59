package consensus

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
)

// faultyDisk injects faults into the files of one replica.
type faultyDisk struct {
	mu          sync.Mutex
	full        bool          // if set, creating a file fails with ENOSPC
	syncErr     error         // returned by every sync
	unblockSync chan struct{} // if non-nil, every sync blocks until this channel is closed
}

func (d *faultyDisk) open(path string, size int64) (File, error) {
	d.mu.Lock()
	full := d.full
	d.mu.Unlock()
	if _, err := os.Stat(path); full && err != nil {
		return nil, syscall.ENOSPC
	}
	f, err := openPreallocated(path, size)
	return faultyFile{f, d}, err
}

func (d *faultyDisk) set(change func(*faultyDisk)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(d)
}

type faultyFile struct {
	File
	d *faultyDisk
}

func (f faultyFile) Sync() error {
	f.d.mu.Lock()
	hangs, fails := f.d.unblockSync, f.d.syncErr
	f.d.mu.Unlock()
	if hangs != nil {
		<-hangs
	}
	if fails != nil {
		return fails
	}
	return f.File.Sync()
}

func newGroupWithFaultyDisks(t *testing.T, timing func() Timing) (*group, *[3]faultyDisk) {
	disks := new([3]faultyDisk)
	g := newGroup(t, 3, func(i int, cfg *Config) { cfg.Open, cfg.Timing = disks[i].open, timing() })
	return g, disks
}

// hang blocks all syncs until the returned function is called, or the test ends.
func (d *faultyDisk) hang(t *testing.T) (heal func()) {
	release := make(chan struct{})
	d.set(func(d *faultyDisk) { d.unblockSync = release })
	heal = sync.OnceFunc(func() { close(release) })
	t.Cleanup(heal)
	return heal
}

// checkKeepsLeading checks that lead is confirmed throughout three times the stall limit, and that no replica stops.
func (g *group) checkKeepsLeading(lead *peer) {
	g.t.Helper()
	term := lead.Term()
	for range 3 * stallLimit / time.Second {
		ctx, cancel := context.WithTimeout(g.t.Context(), time.Second)
		if err := lead.ConfirmLeadership(ctx, term); err != nil {
			g.t.Fatalf("confirm the leadership: %v", err)
		}
		<-ctx.Done()
		cancel()
	}
	for _, p := range g.peers {
		if p == nil {
			continue
		}
		select {
		case <-p.ended:
			g.t.Errorf("Run ended with %v", p.err)
		default:
		}
	}
}

// A leader with a hung disk still sends heartbeats, so its followers would never replace it.
//
// Proves rule 23.9.
func TestLeaderWithAHangingDiskGivesUp(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g, disks := newGroupWithFaultyDisks(t, OneRegion)
		lead := g.waitLeader()
		lead.createRooms(t, 10)
		term, heal := lead.Term(), disks[g.index(lead)].hang(t)
		next := g.waitLeader(lead)
		next.commit(t, &placement.OpenLease{NodeID: "after"})
		if err := lead.ConfirmLeadership(t.Context(), term); !errors.Is(err, ErrNotLeader) {
			t.Errorf("the deposed leader's confirmation returned %v", err)
		}
		g.checkKeepsLeading(next)
		heal()
		g.waitConverged()
	})
}

// Without a majority of other voters that can write, an election would only end the confirmations.
//
// Proves rule 23.9.
func TestLeaderStaysWhileNoOtherVoterCouldCommit(t *testing.T) {
	for name, hangs := range map[string][]int{"a follower": {1}, "both followers": {1, 2}, "the leader and a follower": {0, 1}, "all": {0, 1, 2}} {
		t.Run(name, func(t *testing.T) {
			runWithFakeClock(t, func(t *testing.T) {
				g, disks := newGroupWithFaultyDisks(t, OneRegion)
				lead := g.waitLeader()
				var heals []func()
				for _, offset := range slices.Backward(hangs) {
					heals = append(heals, disks[(g.index(lead)+offset)%3].hang(t))
					time.Sleep(2 * idleInterval) // the disk gets an entry
				}
				g.checkKeepsLeading(lead)
				for _, heal := range heals {
					heal()
				}
				lead.commit(t, &placement.OpenLease{NodeID: "n"})
				g.waitConverged()
			})
		})
	}
}

// A sole voter keeps waiting for a hung disk, because no other replica could take over.
func TestOnlyVoterWaitsForItsDisk(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		var d faultyDisk
		cfg := testConfig(t.TempDir())
		cfg.Open = d.open
		p := startOnlyVoter(t, cfg)
		release := make(chan struct{})
		d.set(func(d *faultyDisk) { d.unblockSync = release })
		ticked := make(chan error)
		go func() {
			_, err := p.CommitNoop(t.Context())
			ticked <- err
		}()
		select {
		case <-p.ended:
			t.Errorf("Run ended with %v", p.err)
		case <-time.After(time.Minute):
		}
		if err := p.ConfirmLeadership(t.Context(), p.Term()); err != nil {
			t.Errorf("confirm the leadership: %v", err)
		}
		d.set(func(d *faultyDisk) { d.unblockSync = nil })
		close(release)
		if err := <-ticked; err != nil {
			t.Error(err)
		}
	})
}

// A leader stops after a failed sync. Its successor has every acknowledged entry.
//
// Proves rule 24.1.
func TestFailedSyncOfALeaderLosesNothing(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g, disks := newGroupWithFaultyDisks(t, fastTiming)
		lead := g.waitLeader()
		lead.createRooms(t, 20)
		i := g.index(lead)
		disks[i].set(func(d *faultyDisk) { d.syncErr = syscall.EIO })
		<-lead.ended
		if !errors.Is(lead.err, syscall.EIO) {
			t.Errorf("Run ended with %v", lead.err)
		}
		if n := g.waitLeader(lead).table.Stats().Rows; n != 20 {
			t.Errorf("got %d rows, want 20", n)
		}
		disks[i].set(func(d *faultyDisk) { d.syncErr = nil })
		g.startReplica(i)
		g.waitConverged()
	})
}

// A failed write of the vote stops the replica without crashing the process.
func TestVoteThatFailsEndsTheReplica(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g, disks := newGroupWithFaultyDisks(t, fastTiming)
		lead, i := g.waitLeader(), g.follower()
		follower := g.peers[i]
		disks[i].set(func(d *faultyDisk) { d.syncErr = syscall.EIO })
		if err := lead.TransferLeadership(t.Context(), g.ids[i]); err != nil {
			t.Log(err)
		}
		<-follower.ended
		if !errors.Is(follower.err, syscall.EIO) {
			t.Errorf("Run ended with %v", follower.err)
		}
		g.peers[i] = nil
		g.waitLeader()
	})
}

// Raft would give up a transfer after the election timeout. A successor that is behind has until Timing.Transfer to catch up.
func TestLeaderWaitsForASuccessorThatIsBehind(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g, disks := newGroupWithFaultyDisks(t, MultiRegion)
		lead, to := g.waitLeader(), g.follower()
		time.Sleep(2 * checkInterval) // lets the new leader's watchdog set the deadline of a transfer

		heal := disks[to].hang(t)
		lead.commit(t, &placement.OpenLease{NodeID: "missed"})
		time.AfterFunc((MultiRegion().Election+MultiRegion().Transfer)/2, heal)

		if err := lead.TransferLeadership(t.Context(), g.ids[to]); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "the successor", g.peers[to].IsLeader)
	})
}

// A leader with a full disk loses leadership, and catches up as a follower once space is freed.
func TestFullDiskOfALeader(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g, disks := newGroupWithFaultyDisks(t, fastTiming)
		first := g.waitLeader()
		i := g.index(first)
		disks[i].set(func(d *faultyDisk) { d.full = true })
		// These commands fill the log but leave the table unchanged, because the app has no secret.
		refused := &placement.SetApp{Settings: placement.AppSettings{PinnedLogin: make([]byte, placement.MaxLogin)}}
		entry := placement.AppendEntry(nil)
		for len(entry) < placement.MaxEntry-placement.MaxLogin-1000 {
			entry = placement.AppendCommand(entry, refused)
		}
		committed := 0
		waitFor(t, "two segments of entries", func() bool {
			if _, err := g.waitLeader().Propose([][]byte{entry}); err == nil {
				committed += len(entry)
			}
			return int64(committed) > 2*segmentSize
		})
		lead := g.waitLeader()
		if lead == first {
			t.Error("the replica leads with a full disk")
		}
		index := lead.table.Index()
		if first.table.Index() >= index {
			t.Error("the replica applied more entries than its disk holds")
		}
		select {
		case <-first.ended:
			t.Errorf("the replica ended with %v", first.err)
		default:
		}
		disks[i].set(func(d *faultyDisk) { d.full = false })
		if err := first.table.WaitIndex(t.Context(), index); err != nil {
			t.Fatal(err)
		}
		g.waitConverged()
	})
}

// replaceCorruptReplica checks that a damaged replica fails to open, wipes it and adds it under a new ID.
func (g *group) replaceCorruptReplica(i int) {
	g.t.Helper()
	if _, err := New(g.config(i), placement.New()); !errors.Is(err, ErrCorrupt) {
		g.t.Fatalf("damaged bytes: %v", err)
	}
	if err := Wipe(g.dirs[i]); err != nil {
		g.t.Fatal(err)
	}
	old := g.ids[i]
	g.ids[i] += ".2"
	p := openPeer(g.t, g.config(i))
	if fresh, err := p.IsEmpty(); err != nil || !fresh {
		g.t.Fatalf("fresh after a wipe: %v, %v", fresh, err)
	}
	lead := g.waitLeader()
	if err := errors.Join(lead.Remove(g.t.Context(), old), lead.AddNonvoter(g.t.Context(), g.ids[i])); err != nil {
		g.t.Fatal(err)
	}
	g.peers[i] = p.run(g.t)
	g.waitConverged()
	if err := lead.Promote(g.t.Context(), g.ids[i]); err != nil {
		g.t.Fatal(err)
	}
}

// Proves rule 24.2.
func TestFlippedBitIsRefusedAndSyncedAgain(t *testing.T) {
	t.Parallel()
	flip := func(b []byte) { b[0] ^= 4 }
	run := func(name string, test func(t *testing.T, g *group)) {
		t.Run(name, func(t *testing.T) {
			runWithFakeClock(t, func(t *testing.T) { test(t, newGroup(t, 3, func(_ int, cfg *Config) { cfg.Timing = stableTiming() })) })
		})
	}
	run("log", func(t *testing.T, g *group) {
		g.waitLeader().createRooms(t, 100)
		i := g.follower()
		g.waitConverged()
		g.stopReplica(i)
		overwrite(t, onlySegment(t, g.dirs[i]), 300, flip, 1)
		g.replaceCorruptReplica(i)
	})
	run("snapshot", func(t *testing.T, g *group) {
		g.waitLeader().createRooms(t, 5000)
		g.waitConverged()
		i := g.follower()
		g.peers[i].takeSnapshot()
		g.stopReplica(i)
		files, _ := filepath.Glob(filepath.Join(g.dirs[i], snapshotDir, "*", "state.bin"))
		if len(files) != 1 {
			t.Fatalf("snapshots: %v", files)
		}
		overwrite(t, files[0], 1000, flip, 1)
		g.replaceCorruptReplica(i)
	})
	run("description of a snapshot", func(t *testing.T, g *group) {
		g.waitLeader().createRooms(t, 100)
		g.waitConverged()
		i := g.follower()
		g.peers[i].takeSnapshot()
		g.stopReplica(i)
		files, _ := filepath.Glob(filepath.Join(g.dirs[i], snapshotDir, "*", "meta.json"))
		overwrite(t, files[0], 0, flip, 1)
		g.replaceCorruptReplica(i)
	})
	run("vote", func(t *testing.T, g *group) {
		i := g.follower()
		g.stopReplica(i)
		for _, at := range []int64{0, voteBlockSize} {
			overwrite(t, filepath.Join(g.dirs[i], voteFile), at, flip, 1)
		}
		g.replaceCorruptReplica(i)
	})
}

// A leader detects a corrupt entry when reading it for a lagging follower. The leader's Run must return ErrCorrupt without
// crashing the process.
func TestFlippedBitBelowARunningReplica(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newGroup(t, 3, func(_ int, cfg *Config) { cfg.Timing = stableTiming() })
		away := g.follower()
		g.stopReplica(away)
		lead := g.waitLeader()
		lead.createRooms(t, 2000)
		i := g.index(lead)
		path := onlySegment(t, g.dirs[i])
		var spot entryRef
		lead.log.mu.Lock()
		spot = lead.log.refs[len(lead.log.refs)/2]
		lead.log.mu.Unlock()
		overwrite(t, path, int64(spot.offset)+entryHeaderSize+2, func(b []byte) { b[0] ^= 1 }, 1)
		g.startReplica(away)
		<-lead.ended
		if !errors.Is(lead.err, ErrCorrupt) {
			t.Errorf("Run ended with %v", lead.err)
		}
		g.waitLeader(lead)
		g.peers[i] = nil
		g.replaceCorruptReplica(i)
		if n := g.waitLeader().table.Stats().Rows; n != 2000 {
			t.Errorf("got %d rows, want 2000", n)
		}
	})
}

func TestInterruptedWipeIsCompleted(t *testing.T) {
	dir := t.TempDir()
	p := startOnlyVoter(t, testConfig(dir))
	p.createRooms(t, 10)
	p.takeSnapshot()
	if err := p.stop(); err != nil {
		t.Fatal(err)
	}
	keep := filepath.Join(dir, "lock")
	if err := errors.Join(os.WriteFile(keep, nil, 0o600), os.WriteFile(filepath.Join(dir, wipeFile), nil, 0o600), os.Remove(filepath.Join(dir, voteFile))); err != nil {
		t.Fatal(err)
	}
	p = openPeer(t, testConfig(dir))
	defer p.Close()
	if fresh, err := p.IsEmpty(); err != nil || !fresh {
		t.Errorf("fresh: %v, %v", fresh, err)
	}
	if _, err := os.Stat(keep); err != nil {
		t.Errorf("an unrelated file was removed: %v", err)
	}
}
