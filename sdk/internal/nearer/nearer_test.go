package nearer

import (
	"testing"
	"time"
)

const ms = time.Millisecond

// network returns a node's round trip at a time, or 0 while the node is not ready.
type network map[string]func(at time.Duration) time.Duration

func always(roundTrip time.Duration) func(time.Duration) time.Duration {
	return func(time.Duration) time.Duration { return roundTrip }
}

func readyFrom(start time.Duration) func(time.Duration) time.Duration {
	return func(at time.Duration) time.Duration {
		if at < start {
			return 0
		}
		return ms
	}
}

// survey runs rounds until a node is chosen, or for an hour.
func (n network) survey(own time.Duration) (choice string, at time.Duration, probes int) {
	var s Survey[string]
	var addrs []string
	for addr := range n {
		addrs = append(addrs, addr)
	}
	firstWait := NewWait()
	wait := DrawWait(&firstWait)
	for at = FirstDelay(); at < time.Hour; at += Interval {
		now := time.Unix(0, 0).Add(at)
		for _, addr := range s.Due(now, addrs, own) {
			probes++
			s.Record(now, addr, n[addr](at) > 0, n[addr](at))
		}
		if addr, _, ok := s.Choice(own, wait); ok {
			return addr, at, probes
		}
	}
	return "", at, probes
}

func TestNearestNodeIsChosenAfterItHasBeenReadyForAWhile(t *testing.T) {
	seconds := map[time.Duration]bool{}
	for range 200 {
		choice, at, _ := network{"syd": readyFrom(4 * time.Second), "iad": always(200 * ms)}.survey(280 * ms)
		if at -= 4 * time.Second; choice != "syd" || at < 7*time.Second || at > 14*time.Second {
			t.Fatalf("chose %q after %v, want syd after 7 to 14 s", choice, at)
		}
		seconds[at/time.Second] = true
	}
	if len(seconds) < 4 {
		t.Errorf("200 SDKs returned within %d seconds, want them spread over at least 4", len(seconds))
	}
}

func TestNodesThatAreHardlyNearerAreLeftAlone(t *testing.T) {
	for own, other := range map[time.Duration]time.Duration{11 * ms: 2 * ms, 150 * ms: 125 * ms, 30 * ms: 300 * ms} {
		if choice, _, probes := (network{"other": always(other)}).survey(own); choice != "" || probes > 20 {
			t.Errorf("at %v, a node at %v got %d probes in an hour, and the choice was %q", own, other, probes, choice)
		}
	}
}

// Rule 45.7: Nobody follows a node that flaps.
func TestFlappingNodeIsNotChosen(t *testing.T) {
	flaps := func(at time.Duration) time.Duration { return readyFrom(3 * time.Second)(at % (8 * time.Second)) }
	if choice, at, _ := (network{"syd": flaps}).survey(280 * ms); choice != "" {
		t.Errorf("chose the node after %v", at)
	}
}

func TestSlowAnswersDoNotHideANearNode(t *testing.T) {
	slowAtFirst := func(at time.Duration) time.Duration { return max(ms, (10*time.Second-at)/10) }
	if choice, at, _ := (network{"syd": slowAtFirst}).survey(100 * ms); choice != "syd" || at > 30*time.Second {
		t.Errorf("chose %q after %v", choice, at)
	}
}

func TestNodeThatStaysDownIsProbedRarelyButFound(t *testing.T) {
	choice, at, probes := network{"syd": readyFrom(50 * time.Minute)}.survey(280 * ms)
	if choice != "syd" || at > 51*time.Minute || probes > 170 {
		t.Errorf("chose %q after %v and %d probes", choice, at, probes)
	}
}

func TestChangeOfTheClusterEndsThePauseOfANodeThatWasDown(t *testing.T) {
	var s Survey[string]
	addrs, now := []string{"syd"}, time.Now()
	s.Due(now, addrs, time.Second)
	s.Record(now.Add(-time.Hour), "syd", false, 0)
	s.Record(now, "syd", false, 0)
	before := s.Due(now.Add(Interval), addrs, time.Second)
	s.Changed()
	if after := s.Due(now.Add(Interval), addrs, time.Second); len(before) != 0 || len(after) != 1 {
		t.Errorf("due before the change: %v, and after it: %v", before, after)
	}
}

func TestEachReturnThatDoesNotLastDoublesTheWait(t *testing.T) {
	p := NewWait()
	now := time.Now()
	expect := func(seconds time.Duration) {
		t.Helper()
		if wait := DrawWait(&p); wait < seconds*time.Second || wait >= seconds*time.Second+spread {
			t.Errorf("the wait is %v, want %d s and the spread", wait, seconds)
		}
	}
	p.Lost(now, LastingTime)
	for _, seconds := range []time.Duration{7, 14, 28, 56, 112, 224, 224} {
		expect(seconds)
		p.Returned(now)
		p.Lost(now.Add(time.Minute), LastingTime)
	}
	p.Returned(now)
	p.Lost(now.Add(LastingTime), LastingTime)
	expect(7)
}
