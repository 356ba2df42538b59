package redial

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// A schedule only waits after a whole round of addresses has failed, and the delay grows with each round.
func TestAddressesAreTriedWithoutAPauseBetween(t *testing.T) {
	addrs := []string{"a", "b", "c"}
	s := New(addrs, true)
	var limit time.Duration
	for round := range 9 {
		for i, want := range addrs {
			addr, wait := s.Next(MaxDelay)
			if addr != want {
				t.Fatalf("round %d: %q instead of %q", round, addr, want)
			}
			if i > 0 && wait != 0 {
				t.Fatalf("round %d: %v before the next address", round, wait)
			}
			if i == 0 && round > 0 && (wait < limit/2 || wait == 0 || wait > MaxDelay) {
				t.Fatalf("round %d begins after %v, the one before after %v", round, wait, limit)
			}
			limit = max(limit, wait)
		}
	}
	s.Next(MaxDelay)
	s.Reset()
	if addr, wait := s.Next(MaxDelay); addr != "b" || wait > MinDelay {
		t.Fatalf("after a connection that worked: %q after %v", addr, wait)
	}
}

func TestScheduleFollowsTheReconnectPolicy(t *testing.T) {
	s := New([]string{"a", "b", "c"}, true)
	for i, step := range []struct {
		then  wire.Reconnect
		addr  string
		pause time.Duration
	}{
		{wire.ReconnectNow, "a", 0},
		{wire.ReconnectElsewhere, "b", 0},
		{wire.ReconnectLater, "c", MinDelay},
		{wire.ReconnectLater, "a", 2 * MinDelay},
		{wire.ReconnectElsewhere, "b", 0},
		{wire.ReconnectLater, "c", 4 * MinDelay},
	} {
		if i == 0 {
			s.Next(MaxDelay)
		}
		s.Follow(step.then)
		if addr, wait := s.Next(MaxDelay); addr != step.addr || wait < step.pause/2 || wait > step.pause {
			t.Errorf("step %d, %s: %q after %v, want %q after up to %v", i, step.then, addr, wait, step.addr, step.pause)
		}
	}
}

func TestFirstAddressIsRandomByDefault(t *testing.T) {
	addrs := []string{"a", "b", "c"}
	first := make(map[string]bool)
	for range 1000 {
		addr, _ := New(addrs, false).Next(MaxDelay)
		first[addr] = true
	}
	if len(first) != len(addrs) {
		t.Fatalf("first: %v", first)
	}
}

// Otherwise all clients of a failed node would go to the next one in the list.
func TestClientsOfAFailedNodeSpreadOverTheOthers(t *testing.T) {
	addrs, second := []string{"a", "b", "c", "d"}, make(map[string]bool)
	for range 1000 {
		s := New(addrs, false)
		if first, _ := s.Next(MaxDelay); first == "a" {
			addr, _ := s.Next(MaxDelay)
			second[addr] = true
		}
	}
	if len(second) != 3 || second["a"] || strings.Join(addrs, "") != "abcd" {
		t.Fatalf("the clients of a go to %v; the configured list is now %v", second, addrs)
	}
}
