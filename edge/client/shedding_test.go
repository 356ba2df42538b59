package client

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// matchResult is what the users of a ticking room have got.
type matchResult struct{ ticks, moves, responses, newcomers int }

const (
	matchPlayers = 8
	matchSeconds = 20
	matchRate    = 30
)

// playMatch runs a ticking room with a slow handler. From its fifth second on, each second brings a slow request and a newcomer.
func playMatch(w *fixture) (result matchResult) {
	var ticks, moves atomic.Int32
	var readers sync.WaitGroup
	w.Router.OnDown = func(s *fakeSession, payload []byte) error {
		if string(payload) == "move" {
			time.Sleep(300 * time.Millisecond)
			moves.Add(1)
		} else {
			s.Got <- string(payload)
		}
		return nil
	}
	players := map[*wsConn]*fakeSession{}
	for range matchPlayers {
		c, s := w.joinD()
		players[c] = s
		readers.Go(func() {
			for first, _, err := c.tryReadFrame(); err == nil; first, _, err = c.tryReadFrame() {
				if first == 0x82 {
					ticks.Add(1)
				}
			}
		})
	}
	for second := range matchSeconds {
		for c := range players {
			c.send(0x82, "move")
		}
		request, handler := w.Call("POST", "")
		for range matchRate {
			for _, s := range players {
				s.Out.Deliver([]byte("tick"), false)
				s.Out.Flush()
			}
			time.Sleep(time.Second / matchRate)
		}
		handler.Answer(200, "", "")
		if request.Response("POST").StatusCode == 200 {
			result.responses++
		}
		if second >= 5 && w.takesNewcomer() {
			result.newcomers++
		}
	}
	for c := range players {
		_ = c.Close()
	}
	readers.Wait()
	result.ticks, result.moves = int(ticks.Load()), int(moves.Load())
	return result
}

func (w *fixture) takesNewcomer() bool {
	c := w.dial("/connect/" + testApp.String())
	defer func() { _ = c.Close() }()
	c.send(0x82, `{"stateId":"abc","token":"`+goodToken+`"}`)
	if first, _ := c.readFrame(); first != 0x82 {
		return false
	}
	w.awaitSession()
	return true
}

// playOnLateNode plays a match on a node whose input is late, and that uses a share of one core. The delay ends with the match.
func playOnLateNode(t *testing.T, share float64) (result matchResult, log string) {
	memnet.Test(t, func(t *testing.T) {
		var lines testenv.Buffer
		var delay atomic.Int64
		delay.Store(int64(150 * time.Millisecond))
		start := time.Now()
		used := func() time.Duration { return time.Duration(share * float64(time.Since(start))) }
		slots := overload.NewSlots(1, overload.NewQuota(func() float64 { return 0 }, used))
		load := overload.NewMonitor(slots, func() time.Duration { return time.Duration(delay.Load()) }, slog.New(slog.NewTextHandler(&lines, nil)))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = load.Run(ctx) }()
		result = playMatch(newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Slots, d.Load = slots, load }))
		delay.Store(0)
		time.Sleep(2 * time.Second)
		log = lines.String()
	})
	return result, log
}

// Rule untrusted.15: A node that is late because of other programs refuses nobody.
func TestSheddingSparesInnocentWork(t *testing.T) {
	var without matchResult
	memnet.Test(t, func(t *testing.T) {
		without = playMatch(newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Slots = nil }))
	})
	if want := (matchResult{matchPlayers * matchSeconds * matchRate, matchPlayers * matchSeconds, matchSeconds, matchSeconds - 5}); without != want {
		t.Fatalf("without shedding: got %+v, want %+v", without, want)
	}

	got, log := playOnLateNode(t, 0.03)
	if got != without || !strings.Contains(log, "refuses nobody") || strings.Contains(log, "is overloaded") {
		t.Errorf("another program takes the processors: got %+v, want %+v, with the log %q", got, without, log)
	}

	got, log = playOnLateNode(t, 1)
	want := without
	want.newcomers = 0
	if got != want {
		t.Errorf("the node takes the processors itself: got %+v, want %+v", got, want)
	}
	for _, line := range []string{"is busy", "is overloaded", "refused=15"} {
		if strings.Count(log, line) != 1 {
			t.Errorf("the log must have %q once: %q", line, log)
		}
	}
}
