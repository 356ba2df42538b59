package client

import "testing"

func TestConnSetCountsAConnectionOnce(t *testing.T) {
	var set connSet
	var wheel timingWheel
	first, later := &prelude{}, &prelude{}
	for _, step := range []struct {
		name                         string
		do                           func()
		open, withoutSession, joined int
	}{
		{"accepted", func() { set.add(first, nil) }, 1, 1, 0},
		{"taken back for an upgrade", func() { set.add(later, first) }, 1, 1, 0},
		{"joined", func() { set.promote(later, &client{}, &wheel) }, 1, 0, 1},
		{"closed", set.closed, 0, 0, 1},
		{"stopped", set.stop, 0, 0, 1},
		{"accepted too late", func() { set.add(first, nil) }, 0, 0, 1},
	} {
		step.do()
		if open, _, withoutSession := set.counts(); open != step.open || withoutSession != step.withoutSession || wheel.len() != step.joined {
			t.Errorf("%s: %d open, %d without a session, %d joined", step.name, open, withoutSession, wheel.len())
		}
	}
	mayRun := set.Begin()
	if mayRun {
		t.Error("a handler may begin after the stop")
	}
}
