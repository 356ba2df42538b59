package room

import (
	"testing"
	"time"
)

func TestBackoffDoublesUntilTheRoomHasRested(t *testing.T) {
	var b pathRetry
	now := t0
	for i, c := range []struct {
		rest time.Duration
		want time.Duration // in milliseconds
	}{{0, 20}, {0, 40}, {0, 80}, {0, 160}, {0, 320}, {0, 640}, {0, 1000}, {maxBackoff, 1000}, {maxBackoff + 1, 20}} {
		now = now.Add(c.rest)
		b.Extend(now)
		end := now.Add(c.want * time.Millisecond)
		otherRow := b.Allows(false, now)
		early := b.Allows(true, end.Add(-1))
		retryAt := b.RetryAt()
		atEnd := b.Allows(true, end)
		if !otherRow || early || !retryAt.Equal(end) || !atEnd || !b.RetryAt().IsZero() {
			t.Errorf("rejection %d: retry after %v; allows another row %v, early %v, at the end %v", i, retryAt.Sub(now), otherRow, early, atEnd)
		}
		now = end
	}
}
