package overload

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// Proves rule untrusted.15.
func TestLateNodeIsOverloadedOnlyByItsOwnWork(t *testing.T) {
	for _, test := range []struct {
		quota, share float64 // in cores
		want         bool
	}{{0, 0.05, false}, {4, 0.05, false}, {0, 0.2, true}, {4, 0.2, true}, {0.05, 0.05, true}, {0.5, 0.02, false}, {0, 0, true}} {
		synctest.Test(t, func(t *testing.T) {
			var used time.Duration
			quota := NewQuota(func() float64 { return test.quota }, func() time.Duration { return used })
			m := NewMonitor(NewSlots(1, quota), nil, slog.New(slog.DiscardHandler))
			runLate := func(share float64) {
				for range 2 * usageSamples {
					time.Sleep(sampleInterval)
					used += time.Duration(share * float64(sampleInterval))
					m.record(time.Second)
				}
			}
			runLate(test.share)
			if m.IsOverloaded() != test.want || !m.IsLate() {
				t.Errorf("%+v: overloaded is %v, and late %v", test, m.IsOverloaded(), m.IsLate())
			}
			runLate(0.001)
			if m.IsOverloaded() {
				t.Errorf("%+v: the node stays overloaded without work", test)
			}
		})
	}
}
