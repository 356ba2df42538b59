package consensus

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/placement"
)

// fullStore simulates a disk that can fill up.
type fullStore struct {
	*raft.InmemStore
	full bool
}

var errDiskFull = errors.New("no space left on device")

func (s *fullStore) StoreLogs(logs []*raft.Log) error {
	if s.full {
		return errDiskFull
	}
	return s.InmemStore.StoreLogs(logs)
}

// runWithGuardedLog calls f with a guardedLog around store, and returns the error passed to abort, if any. f runs on its own goroutine
// because abort exits the calling goroutine.
func runWithGuardedLog(t *testing.T, store raft.LogStore, f func(g *guardedLog)) (ended error) {
	t.Helper()
	abort := func(err error) error {
		ended = err
		runtime.Goexit()
		return nil
	}
	g := &guardedLog{LogStore: store, abort: abort, lastSnapshot: func() (_, _ uint64, _ error) { return }}
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(g)
	}()
	<-done
	return ended
}

func TestFailedWriteAfterTruncationAborts(t *testing.T) {
	store := &fullStore{InmemStore: raft.NewInmemStore()}
	ended := runWithGuardedLog(t, store, func(g *guardedLog) {
		if err := g.StoreLogs(makeEntries(1, 9, 1)); err != nil {
			t.Error(err)
		}
		if err := g.DeleteRange(5, 9); err != nil {
			t.Error(err)
		}
		store.full = true
		err := g.StoreLogs(makeEntries(5, 6, 2))
		t.Errorf("StoreLogs returned %v instead of aborting", err)
	})
	if !errors.Is(ended, errDiskFull) {
		t.Errorf("ended with %v", ended)
	}
}

func TestFailedAppendDoesNotAbort(t *testing.T) {
	store := &fullStore{InmemStore: raft.NewInmemStore()}
	ended := runWithGuardedLog(t, store, func(g *guardedLog) {
		for _, err := range []error{
			g.StoreLogs(makeEntries(1, 9, 1)), g.DeleteRange(5, 9), g.StoreLogs(makeEntries(5, 6, 2)), g.DeleteRange(1, 3),
		} {
			if err != nil {
				t.Error(err)
			}
		}
		store.full = true
		if err := g.StoreLogs(makeEntries(7, 7, 2)); !errors.Is(err, errDiskFull) {
			t.Errorf("a full disk returned %v", err)
		}
		store.full = false
		if err := g.StoreLogs(makeEntries(7, 7, 2)); err != nil {
			t.Error(err)
		}
	})
	if ended != nil {
		t.Errorf("ended with %v", ended)
	}
}

// A panic leaves the table in an unknown state, so neither this package nor raft may recover from it.
func TestAPanicWhileAnEntryIsAppliedEndsTheProcess(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		const child = "TRUNKLINE_TEST_PANIC"
		if os.Getenv(child) != "" {
			leader := newGroup(t, 1, nil).waitLeader()
			leader.fsm.table = nil
			_, err := leader.Propose([][]byte{placement.AppendEntry(nil)})
			t.Errorf("the panic was recovered: %v", err)
			return
		}
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), child+"=1")
		out, err := cmd.CombinedOutput()
		if err == nil || !strings.Contains(string(out), "panic: ") || !strings.Contains(string(out), "consensus.(*fsm)") {
			t.Errorf("it ended with %v and logged:\n%.2000s", err, out)
		}
	})
}

// A former leader's uncommitted entries end exactly at the index of the new leader's snapshot.
func TestReplicaStopsIfItsLastEntryConflictsWithASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 3, nil)
		g.waitConverged()
		ticks := func(n uint64) [][]byte { return slices.Repeat([][]byte{placement.AppendEntry(nil)}, int(n)) }
		old := g.waitLeader()
		g.isolate(g.index(old))
		_, _ = old.Propose(ticks(100))
		leader := g.waitLeader(old)
		if _, err := leader.Propose(ticks(old.LastIndex() - leader.LastIndex())); err != nil {
			t.Fatal(err)
		}
		leader.snapshotKeeping(t, minTrailing)
		leader.commit(t, &placement.OpenLease{NodeID: "later"})
		g.heal()
		time.Sleep(15 * time.Second)
		if old.fsm.fatalError() == nil {
			t.Fatalf("the replica is at index %d of %d, and has not stopped", old.table.Index(), leader.table.Index())
		}
		_ = old.stop()
	})
}
