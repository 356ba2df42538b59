package consensus

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
)

func TestDistantVotersKeepOneConnectionToEachOther(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		var dials [3]atomic.Int32
		g := newGroup(t, 3, func(i int, cfg *Config) {
			dial := cfg.Dial
			cfg.Timing = MultiRegion()
			cfg.Dial = func(ctx context.Context, id string) (net.Conn, error) {
				dials[i].Add(1)
				return dial(ctx, id)
			}
		})
		follower, term := g.follower(), g.waitLeader().Term()
		time.Sleep(6 * MultiRegion().Ping)
		if n := dials[follower].Load(); n != 2 || g.waitLeader().Term() != term {
			t.Errorf("a follower has dialed %d times, and term %d has become %d", n, term, g.waitLeader().Term())
		}
	})
}

// The leader falls silent so that the followers give it up just after their pings are due.
func TestPingLeavesTheConnectionToAnElection(t *testing.T) {
	runWithFakeClock(t, func(t *testing.T) {
		timing, began := MultiRegion(), time.Now()
		var lost atomic.Pointer[string]
		var dials [3]atomic.Int32
		g := newGroup(t, 3, func(i int, cfg *Config) {
			dial := cfg.Dial
			cfg.Timing = timing
			cfg.Dial = func(ctx context.Context, id string) (net.Conn, error) {
				if leader := lost.Load(); leader != nil && id != *leader {
					dials[i].Add(1)
				}
				return dial(ctx, id)
			}
		})
		g.net.SetAll(memnet.Path{Delay: 200 * time.Millisecond})
		time.Sleep(time.Until(began.Add(4*timing.Ping - timing.Heartbeat)))

		leader := slices.Index(g.peers, g.waitLeader())
		lost.Store(&g.ids[leader])
		g.isolate(leader)
		time.Sleep(timing.Heartbeat + 500*time.Millisecond) // the pre-votes are sent, and nobody has won yet
		for i := range dials {
			if n := dials[i].Load(); i != leader && n > 0 {
				t.Errorf("follower %d has dialed %d times", i, n)
			}
		}
		g.heal()
	})
}
