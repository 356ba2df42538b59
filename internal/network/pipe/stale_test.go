package pipe

import (
	"testing"
	"time"
)

// modelLine is a sender of ticks over a TCP connection that sends one window in each round trip.
type modelLine struct {
	roundTrip         time.Duration
	window, maxWindow int // the window doubles in each round trip
	tick              int // bytes
	every             time.Duration
}

// run returns the number of dropped ticks, and the longest wait of a tick in the second half of 20 s.
func (l modelLine) run() (dropped int, longest time.Duration) {
	var f StaleFilter
	unsent := 0
	for now := time.Millisecond; now < 20*time.Second; now += time.Millisecond {
		perMilli := l.window / int(l.roundTrip.Milliseconds())
		unsent = max(unsent-perMilli, 0)
		if now%l.roundTrip == 0 {
			l.window = min(2*l.window, l.maxWindow)
		}
		if now%l.every != 0 {
			continue
		}
		f.check(now, sendQueue{unsent: unsent, inFlight: l.window, roundTrip: l.roundTrip})
		if f.drops {
			dropped++
			continue
		}
		if now > 10*time.Second {
			longest = max(longest, time.Duration(unsent/perMilli)*time.Millisecond)
		}
		unsent += l.tick
	}
	return dropped, longest
}

func TestStaleFilterDropsNothingOnAHealthyLine(t *testing.T) {
	const ms = time.Millisecond
	for name, line := range map[string]modelLine{
		"far and new": {280 * ms, 14_000, 1 << 20, 6000, 33 * ms},
		"nearly full": {280 * ms, 56_000, 56_000, 6000, 33 * ms},
		"bursts":      {150 * ms, 60_000, 60_000, 200_000, 1000 * ms},
		"near":        {2 * ms, 14_000, 14_000, 200_000, 33 * ms},
	} {
		if dropped, _ := line.run(); dropped != 0 {
			t.Errorf("%s: %d ticks were dropped", name, dropped)
		}
	}
}

// Proves rule 13.2.
func TestStaleFilterKeepsTheQueueOfANarrowLineShort(t *testing.T) {
	const ms = time.Millisecond
	for _, roundTrip := range []time.Duration{20 * ms, 280 * ms} {
		window := 60 * int(roundTrip.Milliseconds()) // a third of the 606 ticks
		dropped, longest := modelLine{roundTrip, window, window, 6000, 33 * ms}.run()
		if longest > maxWait || dropped > 420 {
			t.Errorf("at %v, %d ticks were dropped and one waited for %v", roundTrip, dropped, longest)
		}
	}
}
