package sdk

import (
	"testing"
	"time"
)

func TestTickerSkipsMissedTicksWithoutDrift(t *testing.T) {
	start := time.Unix(1000, 0)
	for end, want := range map[time.Duration]time.Duration{100: 200, 130: 200, 200: 300, 450: 500} {
		tick := ticker{interval: 100, last: start, due: start.Add(100)}
		if wait := tick.planNext(start.Add(end)); end+wait != want || !tick.due.Equal(start.Add(want)) {
			t.Errorf("after a tick that ends at %d, the next is at %d, want %d", end, end+wait, want)
		}
	}
}
