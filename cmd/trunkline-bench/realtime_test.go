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
