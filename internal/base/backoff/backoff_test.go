package backoff

import (
	"math"
	"testing"
	"time"
)

const first, limit = time.Second, 5 * time.Second

func TestPausesDoubleUpToTheLimit(t *testing.T) {
	var p Pause
	now := time.Unix(1000, 0)
	if !p.IsOver(now) {
		t.Error("the zero pause is not over")
	}

	for i, want := range []time.Duration{first, 2 * first, 4 * first, limit, limit} {
		if got := Doubled(first, i, limit); got != want {
			t.Errorf("doubled %d times: got %v, want %v", i, got, want)
		}

		p.StartNext(now, first, limit)
		if p.Length != want || p.IsOver(now.Add(want-1)) || !p.IsOver(now.Add(want)) {
			t.Errorf("pause %d lasts for %v and ends after %v, want %v", i, p.Length, p.End.Sub(now), want)
		}
	}
}

func TestManyDoublingsDoNotOverflow(t *testing.T) {
	if got := Doubled(first, math.MaxInt, limit); got != limit {
		t.Errorf("got %v, want %v", got, limit)
	}
}

func TestJitterCoversTheUpperHalfOfThePause(t *testing.T) {
	seen := map[time.Duration]bool{}
	for range 1000 {
		seen[Jitter(6)] = true
	}
	if len(seen) != 3 || !seen[3] || !seen[4] || !seen[5] {
		t.Errorf("got %v, want 3, 4 and 5 ns", seen)
	}
}
