package main

import (
	"slices"
	"testing"
	"time"
)

func TestAGamerNoticesLostAndRepeatedMessages(t *testing.T) {
	const seat, sent = 5, 3
	for name, handled := range map[string][]byte{
		"complete":          {1, 2, 3},
		"last one lost":     {1, 2},
		"repeated":          {1, 2, 3, 3},
		"lost and repeated": {1, 1, 3},
	} {
		w := newWorld()
		for _, number := range handled {
			w.count([]byte{seat, 0, 0, 0, number})
		}
		g := &gamer{seat: seat, acked: make([]ackedMessage, sent)}
		g.receive(gameTick{Disorder: w.Disorder, Counts: w.Counts}.encode())
		if err := g.checkCount(); (err == nil) != (name == "complete") {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}

func TestAPauseCountsWholeIfItOverlapsTheMeasurement(t *testing.T) {
	g := new(gamer)
	for _, second := range []int64{0, 1, 4, 6, 11, 18} {
		g.arrivals = append(g.arrivals, time.Unix(second, 0))
	}
	gaps, _ := g.timesBetween(time.Unix(3, 0), time.Unix(7, 0))
	if want := []time.Duration{3 * time.Second, 2 * time.Second, 5 * time.Second}; !slices.Equal(gaps, want) {
		t.Errorf("got the gaps %v, want %v", gaps, want)
	}
}

func TestARecoveryCountsOnlyFromTheLastRelapse(t *testing.T) {
	const ms = time.Millisecond
	ticks := tickTimes{end: 10 * time.Second}
	for at := 300 * ms; at <= ticks.end; at += 100 * ms {
		if at <= 4000*ms || at >= 4600*ms {
			ticks.arrivals = append(ticks.arrivals, at)
		}
	}
	if full, kept := ticks.reaches(10), ticks.keeps(9); full != 300*ms || kept != 4600*ms {
		t.Errorf("the rate is reached after %v and kept after %v, want 300ms and 4.6s", full, kept)
	}
	if early, late := ticks.lowestRate(2*time.Second), ticks.lowestRate(5*time.Second); early != 5 || late != 10 {
		t.Errorf("the lowest rates are %d and %d, want 5 and 10", early, late)
	}
	ticks.arrivals = ticks.arrivals[:ticks.countUntil(7*time.Second)]
	if kept, lowest := ticks.keeps(9), ticks.lowestRate(8*time.Second); kept != ticks.end || lowest != 0 {
		t.Errorf("a room that has frozen keeps its rate after %v, and its lowest is %d", kept, lowest)
	}
}
