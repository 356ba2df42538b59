package agent

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// newIdlePerRoom has one place, and starts no process.
func newIdlePerRoom(finishWithin time.Duration) *perRoom {
	cfg := ProcessConfig{MaxRooms: 1, FinishWithin: finishWithin}.withDefaults()
	env := &matchEnv{cfg: cfg, limits: newRoomLimits(cfg), log: slog.New(slog.DiscardHandler)}
	return &perRoom{matchEnv: env, matches: map[wire.RoomID]*match{}}
}

func TestWhyARoomGetsNoMatch(t *testing.T) {
	for _, c := range []struct {
		stopping bool
		failures int
		full     bool
		want     error
	}{
		{false, maxFailures - 1, false, nil},
		{false, maxFailures - 1, true, errAgentFull},
		{false, maxFailures, true, errKeepsFailing},
		{true, maxFailures, true, errAgentStopping},
	} {
		p := newIdlePerRoom(0)
		for range c.failures {
			p.failures.addFailure(1, "")
		}
		if c.full {
			_ = p.takePlace(2, starter{})
		}
		if c.stopping {
			p.finish(t.Context(), nil, func() {})
		}
		if err := p.takePlace(1, starter{}); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestRequestsRetryWhileTheMatchesFinish(t *testing.T) {
	for _, c := range []struct{ within, match, want time.Duration }{
		{0, time.Minute, 0},
		{time.Hour, time.Minute, time.Minute + closeForwardDelay},
		{time.Minute, time.Hour, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newIdlePerRoom(c.within)
			m := &match{done: make(chan struct{})}
			p.matches[1] = m
			end := time.AfterFunc(c.match, func() { close(m.done) })
			defer end.Stop()
			start := time.Now()
			var stops []time.Duration
			p.finish(t.Context(), nil, func() { stops = append(stops, time.Since(start)) })
			if len(stops) != 1 || stops[0] != c.want {
				t.Errorf("%+v: the retries stopped after %v", c, stops)
			}
		})
	}
}
