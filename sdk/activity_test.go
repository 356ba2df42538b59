package sdk

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestTickRateFollowsTheLastSeconds(t *testing.T) {
	const interval = 50 * time.Millisecond
	var a roomActivity
	now := time.Now()
	a.addMeter(time.Minute, now)
	m := a.addMeter(interval, now)
	tick := func(count int, gap, busy time.Duration) {
		for range count {
			now = now.Add(gap)
			a.ticked(m, now, now.Add(busy))
		}
	}
	expect := func(after time.Duration, ticks uint64, span, busy time.Duration) {
		t.Helper()
		want := wire.Activity{IntervalMicros: 50_000, Ticks: ticks, SpanMicros: uint64(span.Microseconds()), BusyMicros: uint64(busy.Microseconds())}
		if got := a.measure(now.Add(after)); got != want {
			t.Errorf("measured %+v, want %+v", got, want)
		}
	}
	expect(interval/2, 0, 0, 0)
	tick(220, interval, time.Millisecond)
	expect(interval/2, 60, 3*time.Second, 60*time.Millisecond)
	expect(interval+9*time.Second, 60, 12*time.Second, 60*time.Millisecond) // the room hangs
	tick(40, 2*interval, 70*time.Millisecond)
	expect(0, 30, 3*time.Second, 2100*time.Millisecond)
	a.removeMeter(m)
	if got := a.measure(now); got.IntervalMicros != 60_000_000 || !a.hasTicks.Load() {
		t.Errorf("after the fastest loop has stopped: %+v", got)
	}
}
