package owner

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAStopWaitsForWorkButLeavesTimeForRequests(t *testing.T) {
	for name, c := range map[string]struct{ stopTime, work, want time.Duration }{
		"no work":           {stopTime: 20 * time.Second},
		"short work":        {20 * time.Second, 5 * time.Second, 5 * time.Second},
		"endless work":      {20 * time.Second, time.Hour, 17 * time.Second},
		"a short stop time": {time.Second, time.Hour, 800 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			StopWithin(c.stopTime).awaitWork(t.Context(), func() bool { return time.Since(start) < c.work })
			if got := time.Since(start); got != c.want {
				t.Errorf("%s: waited %v, want %v", name, got, c.want)
			}
		})
	}
}
