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

// The follower has stored the entries after the snapshot, but the leader does not know it, and sends them again.
func TestFollowerCatchesUpIfItsFirstResponseAfterASnapshotIsLost(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		var loses atomic.Pointer[func(id string) bool]
		g := newGroup(t, 3, func(_ int, cfg *Config) {
			dial := cfg.Dial
			cfg.Timing, cfg.Dial = stableTiming(), func(ctx context.Context, id string) (net.Conn, error) {
				conn, err := dial(ctx, id)
				return lossyConn{conn, func() bool { return loses.Load() != nil && (*loses.Load())(id) }}, err
			}
		})
		away := g.follower()
		g.stopReplica(away)
		lead := g.waitLeader()
		_, err := lead.Propose(slices.Repeat([][]byte{placement.AppendEntry(nil)}, 2*minTrailing))
		rf := lead.raft.Load()
		conf := rf.ReloadableConfig()
		conf.TrailingLogs = minTrailing
		if err := errors.Join(err, rf.ReloadConfig(conf), rf.Snapshot().Error()); err != nil {
			t.Fatal(err)
		}
		_, snapshot, _ := lead.lastSnapshot()

		follower := openPeer(t, g.config(away))
		hasLaterEntries := func() bool { return follower.LastIndex() > snapshot }
		loses.Store(new(func(id string) bool { return id == follower.cfg.ID && hasLaterEntries() }))
		g.peers[away] = follower.run(t)
		waitFor(t, "entries after the snapshot", hasLaterEntries)
		time.Sleep(100 * time.Millisecond)
		loses.Store(nil)

		later := uint64(lead.commit(t, &placement.OpenLease{NodeID: "later"})[0].Node)
		waitFor(t, "the follower to catch up", func() bool { return follower.table.Index() >= later })
		g.waitConverged()
	})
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
		"follows an older snapshot":         {7, 12, term, 7, false},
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
