package owner

import (
	"testing"
	"time"
)

func TestGapAfterPausesThatHaveFailed(t *testing.T) {
	for failures, gap := range map[int]time.Duration{1: minPauseGap, 2: 2 * minPauseGap, 3: 4 * minPauseGap, 20: maxPauseGap} {
		var b pauseBackoff
		now := time.Unix(1000, 0)
		if !b.allows(now) {
			t.Error("the first pause is refused")
		}
		for range failures {
			b.fail(now)
		}
		if b.allows(now.Add(gap-1)) || !b.allows(now.Add(gap)) {
			t.Errorf("after %d failures: next pause in %v, want %v", failures, b.next.Sub(now), gap)
		}
	}
}
