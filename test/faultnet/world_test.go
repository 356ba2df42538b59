package faultnet

import (
	"math"
	"testing"
	"time"
)

func TestWorldAddsTheLastMileToTheLongLine(t *testing.T) {
	player, near, far := &Host{Region: SYD}, &Host{Region: SYD}, &Host{Region: FRA}
	w := World{Stretch: 2, Players: []*Host{player}, LongLoss: 0.5, LastMileLoss: 0.2}
	for _, c := range []struct {
		from, to  *Host
		roundTrip time.Duration
		loss      float64
	}{
		{near, near, 0, 0},
		{player, near, 15 * time.Millisecond, 0.2},
		{near, far, 560 * time.Millisecond, 0.5},
		{far, player, 575 * time.Millisecond, 0.6},
	} {
		if p := w.Path(c.from, c.to); 2*p.Delay != c.roundTrip || math.Abs(p.Loss-c.loss) > 1e-9 {
			t.Errorf("got %+v, want a round trip of %v and a loss of %v", p, c.roundTrip, c.loss)
		}
	}
}
