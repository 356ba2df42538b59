package consensus

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestOnlyAnAcceptedRequestHasRepeats(t *testing.T) {
	var f repeatFilter
	start := time.Now()
	first := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 9, LeaderCommitIndex: 8, Entries: []*raft.Log{{Index: 10}}}
	repeat := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 10, LeaderCommitIndex: 8}
	f.record("a", first, true, start)
	if !f.isRepeat("a", repeat, start) || f.isRepeat("b", repeat, start) || f.isRepeat("a", repeat, start.Add(repeatInterval)) {
		t.Error("a request must be a repeat for the same follower alone, and only within repeatInterval")
	}
	for name, req := range map[string]*raft.AppendEntriesRequest{
		"heartbeat":        {Term: 2},
		"new term":         {Term: 3, PrevLogEntry: 10, LeaderCommitIndex: 8},
		"new commit index": {Term: 2, PrevLogEntry: 10, LeaderCommitIndex: 10},
		"entries":          first,
	} {
		if f.isRepeat("a", req, start) {
			t.Errorf("%s: counts as a repeat", name)
		}
	}
	if f.record("a", repeat, false, start); f.isRepeat("a", repeat, start) {
		t.Error("a failed request has a repeat")
	}
}

type writeCounter struct {
	net.Conn
	writes *atomic.Int64
}

func (c writeCounter) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func TestIdleNonVoterGetsFewerRequestsThanAVoter(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		var counts sync.Map
		writesTo := func(id string) *atomic.Int64 {
			count, _ := counts.LoadOrStore(id, new(atomic.Int64))
			return count.(*atomic.Int64)
		}
		g := newGroup(t, 3, func(_ int, cfg *Config) {
			dial := cfg.Dial
			cfg.Timing, cfg.Dial = MultiRegion(), func(ctx context.Context, id string) (net.Conn, error) {
				conn, err := dial(ctx, id)
				return writeCounter{conn, writesTo(id)}, err
			}
		})
		voter := writesTo(g.ids[g.follower()])
		added := g.addNonvoter()
		nonVoter := writesTo(g.ids[added])
		g.waitConverged()
		voter.Store(0)
		nonVoter.Store(0)
		time.Sleep(10 * time.Second)
		if got, limit := nonVoter.Load(), voter.Load()*3/4; got > limit {
			t.Errorf("a non-voter got %d requests, want at most %d", got, limit)
		}
		g.waitConverged()
	})
}
