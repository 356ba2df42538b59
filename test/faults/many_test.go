//go:build e2e

package faults

import (
	"bytes"
	"context"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// With a large table, memory use and the durations of snapshots, restores, lookups and restarts must stay within their
// budgets.
func TestManyRooms(t *testing.T) {
	count := testenv.Scale(100_000, 1_000_000)
	w := startScenario(t, 3)
	n := w.Follower().Get()
	ctx, cancel := timeoutContext(20 * time.Minute)
	defer cancel()
	if err := n.PutApp(ctx, app, placement.Secret{Hash: [32]byte{1}}, placement.AppSettings{MaxRooms: 2 * uint64(count)}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c"} {
		if _, err := n.Register(ctx, placement.RegisterRequest{App: app, BackendName: name, Region: "eu"}); err != nil {
			t.Fatal(err)
		}
	}
	w.WaitConverged()
	before := liveHeapBytes()
	began := time.Now()
	rooms := w.createRooms(ctx, count)
	took := time.Since(began)
	w.WaitConverged()
	perRow := float64(liveHeapBytes()-before) / 3 / float64(count) // the heap holds the tables of all three nodes
	t.Logf("%d rooms in %v, %.0f/s; %.0f bytes of memory each", count, took, float64(count)/took.Seconds(), perRow)
	if perRow > 100+3e6/float64(count) { // each node has a fixed overhead of a few megabytes
		t.Errorf("a room takes %.0f bytes", perRow)
	}
	table := n.Table()
	if rows := table.Stats().Rows; rows != count {
		t.Errorf("the table has %d rows", rows)
	}
	if !raceEnabled { // these measure one goroutine, which the detector makes up to 80 times slower
		w.checkSnapshots(table, count)
		w.checkLookups(table, rooms)
	}
	f := w.Follower()
	f.Restart()
	began = time.Now()
	f.WaitJoined()
	t.Logf("a node was a member %v after its restart", time.Since(began))
	if took := time.Since(began); took > 15*time.Second+time.Duration(count)*5*time.Microsecond {
		t.Errorf("rejoining after a restart took %v", took)
	}
}

func liveHeapBytes() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// createRooms creates rooms through a follower, 256 at a time.
func (w *scenario) createRooms(ctx context.Context, count int) []wire.RoomID {
	n := w.Follower().Get()
	rooms := make([]wire.RoomID, count)
	var next atomic.Int64
	var all sync.WaitGroup
	for range 256 {
		all.Go(func() {
			for i := next.Add(1) - 1; i < int64(count); i = next.Add(1) - 1 {
				p, err := n.Create(ctx, placement.CreateRequest{App: app, Region: "eu"})
				if err != nil {
					w.t.Error(err)
					return
				}
				rooms[i] = p.Room
			}
		})
	}
	all.Wait()
	return rooms
}

// checkSnapshots checks how long it takes to create and restore a snapshot.
func (w *scenario) checkSnapshots(table *placement.Table, count int) {
	w.t.Helper()
	locked, took := time.Hour, time.Hour
	var buf bytes.Buffer
	for range 5 { // use the fastest run, because the machine may be busy
		began := time.Now()
		s := table.Snapshot() // only this call locks the table
		locked = min(locked, time.Since(began))
		buf.Reset()
		if _, err := s.WriteTo(&buf); err != nil {
			w.t.Fatal(err)
		}
		began = time.Now()
		if err := placement.New().Restore(bytes.NewReader(buf.Bytes())); err != nil {
			w.t.Fatal(err)
		}
		took = min(took, time.Since(began))
	}
	w.t.Logf("a snapshot of %d MiB locks the table for %v, restoring it takes %v", buf.Len()>>20, locked, took)
	if locked > 20*time.Millisecond {
		w.t.Errorf("a snapshot locked the table for %v", locked)
	}
	if most := 500*time.Millisecond + time.Duration(count)*4*time.Microsecond; took > most {
		w.t.Errorf("restoring took %v, want at most %v", took, most)
	}
}

func (w *scenario) checkLookups(table *placement.Table, rooms []wire.RoomID) {
	w.t.Helper()
	r := rand.New(rand.NewPCG(w.Seed, 3))
	const times = 50_000
	each := time.Hour
	for range 5 { // use the fastest run, because the machine may be busy
		began := time.Now()
		for range times {
			if _, ok := table.Lookup(app, rooms[r.IntN(len(rooms))]); !ok {
				w.t.Fatal("a room is lost")
			}
		}
		each = min(each, time.Since(began)/times)
	}
	w.t.Logf("a look-up takes %v", each)
	if each > 5*time.Microsecond {
		w.t.Errorf("a look-up takes %v", each)
	}
}
