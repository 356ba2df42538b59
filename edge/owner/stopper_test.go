package owner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestGapAfterPausesThatHaveFailed(t *testing.T) {
	for failures, gap := range map[int]time.Duration{1: minPauseGap, 2: 2 * minPauseGap, 3: 4 * minPauseGap, 20: maxPauseGap} {
		var s stopper
		now := time.Unix(1000, 0)
		if !s.gap.IsOver(now) {
			t.Error("the first pause is refused")
		}
		for range failures {
			s.widenGap(now)
		}
		if s.gap.IsOver(now.Add(gap-1)) || !s.gap.IsOver(now.Add(gap)) {
			t.Errorf("after %d failures: next pause in %v, want %v", failures, s.gap.End.Sub(now), gap)
		}
	}
}

// busyLinks is a Remote on whose links a backend's messages wait until the given time.
type busyLinks struct {
	Remote
	until time.Time
}

func (b busyLinks) HasQueued(wire.BackendID) bool { return time.Now().Before(b.until) }

func TestPauseOfAnIdleTunnelWaitsForTheEndsOfResponses(t *testing.T) {
	for name, c := range map[string]struct {
		queuedFor  time.Duration
		hasFailed  bool
		wantPauses int32
		wantWait   time.Duration
	}{
		"nothing is queued":    {wantPauses: 1},
		"a slow link":          {queuedFor: 5 * finishPoll, wantPauses: 1, wantWait: 5 * finishPoll},
		"a link that is stuck": {queuedFor: time.Hour, wantPauses: 1, wantWait: tailWait},
		"after a failed pause": {queuedFor: time.Hour, hasFailed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			s := stopper{
				conn: new(backendConn), deps: &Deps{Remote: busyLinks{until: start.Add(c.queuedFor)}},
				rooms: func() []*HostedRoom { return nil }, lastSerial: func() uint64 { return 0 },
			}
			if c.hasFailed {
				s.widenGap(start)
			}
			paused := s.pauseWhenIdle(t.Context(), s.requests())
			if pauses := s.requestPauses.Load(); paused == c.hasFailed || pauses != c.wantPauses || time.Since(start) != c.wantWait {
				t.Errorf("%s: got %v with %d pauses after %v", name, paused, pauses, time.Since(start))
			}
		})
	}
}
