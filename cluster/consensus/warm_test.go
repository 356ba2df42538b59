package consensus

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"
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
