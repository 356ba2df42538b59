//go:build e2e

package placement

import (
	"bytes"
	"runtime"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The table must use at most 100 bytes per room. Set TRUNKLINE_BIG=1 to also test with 10 million rooms.
func TestMemoryPerRoom(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector keeps memory of its own")
	}
	for _, n := range rowCounts() {
		w := newFixture(t)
		before := testenv.HeapInUse()
		fillRooms(t, w, n)
		per := float64(testenv.HeapInUse()-before) / float64(n)
		t.Logf("%d rooms: %.1f bytes each", n, per)
		if per > 100 {
			t.Errorf("%d rooms take %.1f bytes each, at most 100", n, per)
		}
		runtime.KeepAlive(w)
	}
}

// Apply must continue while a large snapshot is written. This test is lenient, because a loaded machine could miss the 20 ms
// target. BenchmarkSnapshotStall measures the actual latency.
func TestSnapshotStall(t *testing.T) {
	n := rowCounts()[0]
	w := newFixture(t)
	rooms := fillRooms(t, w, n)
	for _, batch := range batchSizes {
		blocked := true
		for try := 0; try < 10 && blocked; try++ {
			frozen, applies := measureSnapshotStall(t, w, rooms, batch)
			t.Logf("%d rooms, %d entries of %d: snapshot %v, longest apply %v", n, len(applies), batch, frozen, applies[0])
			var all time.Duration
			for _, took := range applies {
				all += took
			}
			longest := max(frozen, applies[0])
			blocked = longest > 20*time.Millisecond && longest > all/4 && !raceEnabled
		}
		if blocked {
			t.Errorf("a snapshot blocks the application of %d commands", batch)
		}
	}
}

func TestRestoreTime(t *testing.T) {
	n := rowCounts()[0]
	w := newFixture(t)
	fillRooms(t, w, n)
	b := snapshotOf(t, w.table)
	restored := New()
	began := time.Now()
	if err := restored.Restore(bytes.NewReader(b)); err != nil {
		t.Fatal(err)
	}
	took := time.Since(began)
	t.Logf("restoring %d rooms took %v", n, took)
	if took > 20*time.Second { // the target is 2 s, see BenchmarkRestore
		t.Errorf("restoring %d rooms took %v", n, took)
	}
	if got := restored.Stats().Rows; got != n {
		t.Errorf("restored %d rows of %d", got, n)
	}
}
