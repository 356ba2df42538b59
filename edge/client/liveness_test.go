package client

import (
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestSweepPingsASilentClientTwice(t *testing.T) {
	// Each event is followed by a sweep: i is input, d a datagram, b a blocked reader, u unsent output, and - nothing.
	for _, c := range []struct {
		events, want  string
		keepAliveOnly bool
	}{
		{"i---", ".ppc", false},
		{"i--i---", ".pp.ppc", false},
		{"i--d---", ".pp.ppc", false},
		{"i--u---", ".pp.ppc", false},
		{"i--b---", ".pp....", false},
		{"i----", ".....", true},
	} {
		l := liveness{keepAliveOnly: c.keepAliveOnly}
		var got string
		for _, event := range c.events {
			switch event {
			case 'i':
				l.noteWaiting()
			case 'd':
				l.noteDatagram()
			case 'b':
				l.noteBusy()
			}
			step := l.sweep(event == 'u')
			got += map[livenessStep]string{doNothing: ".", doPing: "p", doClose: "c"}[step]
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestProbePingsOnceAndThenListens(t *testing.T) {
	var l liveness
	for _, c := range []struct {
		name   string
		before func()
		want   livenessStep
	}{
		{"a blocked reader", l.noteBusy, doNothing},
		{"a waiting reader", l.noteWaiting, doPing},
		{"an unanswered ping", func() { l.notePing(time.Second) }, doReport},
		{"other input", l.noteInput, doNothing},
		{"no more input", func() {}, doReport},
		{"the answer", func() { l.notePong(2*time.Second, new(reports)) }, doPing},
	} {
		c.before()
		got := l.probe()
		if got != c.want {
			t.Errorf("after %s: got step %d, want %d", c.name, got, c.want)
		}
	}
}

type reports []uint32

func (r *reports) RoundTripChanged(micros uint32) { *r = append(*r, micros) }

func TestSilenceIsReportedOnceIfTheClientAnswersPings(t *testing.T) {
	for _, c := range []struct {
		mustAnswer, hasAnswered bool
		waited                  time.Duration
		want                    reports
	}{
		{true, false, minSilence, reports{wire.RoundTripSilent}},
		{true, false, minSilence - 1, nil},
		{false, false, minSilence, nil},
		{false, true, minSilence, reports{1000, wire.RoundTripSilent}},
	} {
		var l liveness
		var got reports
		if c.hasAnswered {
			l.notePing(time.Second)
			l.notePong(time.Second+time.Millisecond, &got)
		}
		l.notePing(time.Minute)
		for range 2 {
			l.reportSilence(time.Minute+c.waited, c.mustAnswer, &got)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOneLateAnswerDoesNotChangeTheRoundTrip(t *testing.T) {
	var l liveness
	for i, sample := range []uint32{100_000, 900_000, 100_000, 95_000, 108_000, 108_000} {
		changed := l.add(sample)
		if changed != (i == 0) {
			t.Errorf("sample %d: changed is %v", i, changed)
		}
	}
}
