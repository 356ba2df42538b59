package consensus

import (
	"context"
	"errors"
	"net"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/placement"
)

// lossyConn delays each response, and breaks instead of delivering it if loses says so.
type lossyConn struct {
	net.Conn
	loses func() bool
}

func (c lossyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	time.Sleep(10 * time.Millisecond)
	if c.loses() {
		return 0, errUnreachable
	}
	return n, err
}

// laggingGroup is a group with a follower that is cut off, and whose responses can get lost.
type laggingGroup struct {
	*group
	leader, lagging *peer
	losesAfter      atomic.Uint64 // if not 0, responses get lost once the follower has a later index
}

func newLaggingGroup(t *testing.T, inMemory bool) *laggingGroup {
	g := new(laggingGroup)
	g.group = newGroup(t, 3, func(_ int, cfg *Config) {
		if inMemory {
			cfg.Dir = ""
		}
		dial := cfg.Dial
		cfg.Timing, cfg.Dial = stableTiming(), func(ctx context.Context, id string) (net.Conn, error) {
			conn, err := dial(ctx, id)
			return lossyConn{conn, func() bool {
				index := g.losesAfter.Load()
				return index > 0 && id == g.lagging.cfg.ID && g.lagging.LastIndex() > index
			}}, err
		}
	})
	g.waitConverged()
	g.leader, g.lagging = g.waitLeader(), g.peers[g.follower()]
	g.isolate(g.index(g.lagging))
	return g
}

func (g *laggingGroup) commitEntries(n int) {
	if _, err := g.leader.Propose(slices.Repeat([][]byte{placement.AppendEntry(nil)}, n)); err != nil {
		g.t.Fatal(err)
	}
}

// sendUnanswered lets the follower apply the entries after index, without the leader's knowledge.
func (g *laggingGroup) sendUnanswered(index uint64) {
	last := g.leader.table.Index()
	g.losesAfter.Store(index)
	g.heal()
	waitFor(g.t, "the follower to apply the entries", func() bool { return g.lagging.table.Index() >= last })
	time.Sleep(100 * time.Millisecond)
}

func (g *laggingGroup) checkCatchesUp() {
	g.losesAfter.Store(0)
	later := uint64(g.leader.commit(g.t, &placement.OpenLease{NodeID: "later"})[0].Node)
	waitFor(g.t, "the follower to catch up", func() bool { return g.lagging.table.Index() >= later })
	g.waitConverged()
}

// Rule 24.4: A follower catches up after lost responses, also around a snapshot.
func TestFollowerCatchesUpIfItsFirstResponseAfterASnapshotIsLost(t *testing.T) {
	for name, inMemory := range map[string]bool{"on disk": false, "in memory": true} {
		t.Run(name, func(t *testing.T) {
			runWithFakeClock(t, func(t *testing.T) {
				g := newLaggingGroup(t, inMemory)
				g.commitEntries(2 * minTrailing)
				snapshot := g.leader.snapshotKeeping(t, minTrailing)
				g.commitEntries(3)
				g.sendUnanswered(snapshot)
				g.checkCatchesUp()
			})
		})
	}
}

// Proves rule 24.4.
func TestFollowerKeepsItsSnapshotIfTheLeaderSendsAnOlderOne(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		g := newLaggingGroup(t, false)
		g.commitEntries(3 * minTrailing)
		older := g.leader.snapshotKeeping(t, maxTrailing)
		g.commitEntries(3 * minTrailing)
		g.sendUnanswered(older)
		g.lagging.snapshotKeeping(t, minTrailing)
		if err := g.leader.logs.DeleteRange(1, older-minTrailing); err != nil { // as at the end of a slow snapshot
			t.Fatal(err)
		}
		g.checkCatchesUp()
	})
}

// The replica was stopped after it had stored the leader's snapshot, and before it could discard its own entries.
func TestLogThatConflictsWithTheSnapshotIsDiscardedAtTheStart(t *testing.T) {
	for snapshotTerm, wantLast := range map[uint64]uint64{1: 20, 2: 0} {
		cfg := testConfig(t.TempDir())
		p := openPeer(t, cfg)
		store(t, p.log, makeEntries(1, 20, 1)...)
		sink, err := p.snaps.Create(raft.SnapshotVersionMax, 10, snapshotTerm, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(sink.Close(), p.Close()); err != nil {
			t.Fatal(err)
		}
		p = openPeer(t, cfg)
		if last, _ := p.log.LastIndex(); last != wantLast {
			t.Errorf("with a snapshot of term %d, the log of term 1 ends at %d, want %d", snapshotTerm, last, wantLast)
		}
		_ = p.Close()
	}
}

func TestOnlyAnAppliedSnapshotOfTheCurrentLeaderIsRedundant(t *testing.T) {
	f := overlapFilter{appliedIndex: func() uint64 { return 12 }, currentTerm: func() uint64 { return 5 }}
	for name, c := range map[string]struct {
		term, index uint64
		want        bool
	}{
		"an older one":          {5, 7, true},
		"one at the same index": {5, 12, true},
		"a newer one":           {5, 13, false},
		"of a deposed leader":   {4, 10, false},
		"of a new leader":       {6, 10, false},
	} {
		if got := f.isRedundant(&raft.InstallSnapshotRequest{Term: c.term, LastLogIndex: c.index}); got != c.want {
			t.Errorf("%s: isRedundant = %v", name, got)
		}
	}
}

func TestOnlyARequestWithTheLastEntryOfTheSnapshotIsAdapted(t *testing.T) {
	const term, snapshot, commit = 3, 10, 20
	request := func(previous, last, term uint64) raft.AppendEntriesRequest {
		return raft.AppendEntriesRequest{PrevLogEntry: previous, PrevLogTerm: term, Entries: makeEntries(previous+1, last, term), LeaderCommitIndex: commit}
	}
	f := overlapFilter{logs: raft.NewInmemStore(), lastSnapshot: func() (uint64, uint64, error) { return term, snapshot, nil }}
	if err := f.logs.StoreLogs(makeEntries(snapshot+1, 15, term)); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		previous, last, term, applied uint64
		adapted                       bool
	}{
		"starts after the snapshot":         {10, 12, term, snapshot, true},
		"starts within the snapshot":        {7, 12, term, snapshot, true},
		"starts at the first entry":         {0, 12, term, snapshot, true},
		"ends with the snapshot":            {7, 10, term, snapshot, true},
		"ends within the snapshot":          {7, 9, term, snapshot, false},
		"starts within the log":             {11, 12, term, snapshot, false},
		"follows an entry of another term":  {10, 12, term + 1, snapshot, false},
		"contains an entry of another term": {7, 12, term + 1, snapshot, false},
		"arrives during the installation":   {7, 12, term, 7, false},
	} {
		f.appliedIndex = func() uint64 { return c.applied }
		got := request(c.previous, c.last, c.term)
		want := got
		if c.adapted {
			want = raft.AppendEntriesRequest{Entries: got.Entries[snapshot-c.previous:], LeaderCommitIndex: c.last}
		}
		if f.adapt(&got); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}
