package consensus

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const rows = 1_000_000

func startWithRooms(b *testing.B, cfg Config, n int) (*peer, wire.BackendID) {
	b.Helper()
	p := startOnlyVoter(b, cfg)
	node := p.commit(b, &placement.OpenLease{NodeID: "n1"})[0].Node
	backend := p.commit(b, &placement.Register{App: wire.AppID{1}, BackendName: "s", Node: node})[0].Backend
	var entry []byte
	for i := range n {
		if entry == nil {
			entry = placement.AppendEntry(nil)
		}
		entry = placement.AppendCommand(entry, &placement.Create{App: wire.AppID{1}, Room: wire.RoomID(i + 1), Backend: backend})
		if len(entry) > 200_000 || i == n-1 {
			if _, err := p.Propose([][]byte{entry}); err != nil {
				b.Fatal(err)
			}
			entry = nil
		}
	}
	return p, backend
}

// BenchmarkSnapshotStall measures how much a snapshot of a million rooms delays proposals of 256 commands.
func BenchmarkSnapshotStall(b *testing.B) {
	cfg := testConfig(b.TempDir())
	cfg.SnapshotBytes = 1 << 40 // disables automatic snapshots
	p, backend := startWithRooms(b, cfg, rows)
	propose := func(first int) time.Duration {
		entry := placement.AppendEntry(nil)
		for i := range 128 {
			row, ok := p.table.Lookup(wire.AppID{1}, wire.RoomID(first+i))
			if !ok {
				b.Fatal("a room is gone")
			}
			entry = placement.AppendCommand(entry, &placement.Release{App: wire.AppID{1}, Room: wire.RoomID(first + i), Epoch: row.Epoch})
		}
		for i := range 128 {
			entry = placement.AppendCommand(entry, &placement.Create{App: wire.AppID{1}, Room: wire.RoomID(rows + first + i), Backend: backend})
		}
		began := time.Now()
		if _, err := p.Propose([][]byte{entry}); err != nil {
			b.Fatal(err)
		}
		return time.Since(began)
	}
	var quiet, longest, apply time.Duration
	best, alone := time.Hour, time.Duration(0)
	first := 1
	for b.Loop() {
		p.fsm.longestApply.Store(0)
		for range 300 {
			quiet = max(quiet, propose(first))
			first += 128
		}
		alone = max(alone, time.Duration(p.fsm.longestApply.Swap(0)))
		done := make(chan struct{})
		go func() {
			p.takeSnapshot()
			close(done)
		}()
		for busy := true; busy && first < rows-256; {
			longest = max(longest, propose(first))
			first += 128
			select {
			case <-done:
				busy = false
			default:
			}
		}
		<-done
		took := time.Duration(p.fsm.longestApply.Load())
		apply, best = max(apply, took), min(best, took)
	}
	b.ReportMetric(float64(apply.Microseconds())/1000, "ms-longest-apply")
	b.ReportMetric(float64(best.Microseconds())/1000, "ms-longest-apply-in-the-best-round")
	b.ReportMetric(float64(alone.Microseconds())/1000, "ms-longest-apply-without")
	b.ReportMetric(float64(longest.Microseconds())/1000, "ms-longest-proposal")
	b.ReportMetric(float64(quiet.Microseconds())/1000, "ms-longest-proposal-without")
}

// BenchmarkRestart measures the time from opening a replica with a million rooms until it leads.
func BenchmarkRestart(b *testing.B) {
	cfg := testConfig(b.TempDir())
	p, _ := startWithRooms(b, cfg, rows)
	p.takeSnapshot()
	if err := p.stop(); err != nil {
		b.Fatal(err)
	}
	var opening time.Duration
	for b.Loop() {
		began := time.Now()
		p := openPeer(b, cfg)
		opening += time.Since(began)
		p.run(b)
		if err := p.WaitForLeadership(context.Background()); err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
		if n := p.table.Stats().Rows; n != rows {
			b.Fatalf("%d rows", n)
		}
		if err := p.stop(); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
	}
	b.ReportMetric(float64(opening.Milliseconds())/float64(b.N), "ms-opening")
}

// BenchmarkPropose measures throughput for different numbers of entries per proposal. Each entry has one command.
func BenchmarkPropose(b *testing.B) {
	for _, n := range []int{1, 16, 64} {
		b.Run(fmt.Sprintf("entries=%d", n), func(b *testing.B) {
			p, backend := startWithRooms(b, testConfig(b.TempDir()), 1)
			next := 10
			for b.Loop() {
				entries := make([][]byte, n)
				for i := range entries {
					entries[i] = placement.AppendEntry(nil, &placement.Create{App: wire.AppID{1}, Room: wire.RoomID(next), Backend: backend})
					next++
				}
				if _, err := p.Propose(entries); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.N*n)/b.Elapsed().Seconds(), "entries/s")
		})
	}
}
