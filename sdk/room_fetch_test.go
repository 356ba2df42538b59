package sdk

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestFetchWaitsUntilItsDeadlineOrTheDefault(t *testing.T) {
	for deadline, want := range map[time.Duration]time.Duration{0: 10 * time.Second, 30 * time.Second: 30 * time.Second, time.Hour: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			f := fetcher{new(roomEnv)}
			f.life.begin()
			parent, start := t.Context(), time.Now()
			if deadline > 0 {
				var cancel context.CancelFunc
				parent, cancel = context.WithTimeout(parent, deadline)
				defer cancel()
			}

			ctx, stop := f.limitContext(parent)
			defer stop()
			<-ctx.Done()
			if got := time.Since(start); got != want {
				t.Errorf("with the deadline %v, it has waited for %v", deadline, got)
			}
		})
	}
}
