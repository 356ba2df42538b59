package sdk

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// The backoff only waits after a whole round of addresses has failed, and the delay grows with each round.
func TestAddressesAreTriedWithoutAPauseBetween(t *testing.T) {
	addrs := []string{"a", "b", "c"}
	b := newBackoff(addrs, true)
	var limit time.Duration
	for round := range 9 {
		for i, want := range addrs {
			addr, wait := b.next()
			if addr != want {
				t.Fatalf("round %d: %q instead of %q", round, addr, want)
			}
			if i > 0 && wait != 0 {
				t.Fatalf("round %d: %v before the next address", round, wait)
			}
			if i == 0 && round > 0 && (wait < limit/2 || wait == 0 || wait > maxBackoff) {
				t.Fatalf("round %d begins after %v, the one before after %v", round, wait, limit)
			}
			limit = max(limit, wait)
		}
	}
	b.next()
	b.reset()
	if addr, wait := b.next(); addr != "b" || wait > minBackoff {
		t.Fatalf("after a connection that worked: %q after %v", addr, wait)
	}
}

// The dial timeout starts short and grows with each failed round. After a successful dial, the timeout depends on how long
// that dial took.
func TestSlowPathGetsMoreTimeToConnect(t *testing.T) {
	b := newBackoff([]string{"a", "b"}, true)
	for i, want := range []time.Duration{3, 3, 6, 6, 10, 10, 10} {
		b.next()
		if want *= time.Second; b.timeout != want {
			t.Errorf("attempt %d: %v, want %v", i, b.timeout, want)
		}
	}
	for took, want := range map[time.Duration]time.Duration{0: 3, 4: 8, 9: 10} {
		b.adaptTimeout(took * time.Second)
		b.reset()
		b.next()
		if want *= time.Second; b.timeout != want {
			t.Errorf("after a connection that took %d s: %v, want %v", took, b.timeout, want)
		}
	}
}

func TestBackoffFollowsTheReconnectPolicy(t *testing.T) {
	b := newBackoff([]string{"a", "b", "c"}, true)
	for i, step := range []struct {
		then  wire.Reconnect
		addr  string
		pause time.Duration
	}{
		{wire.ReconnectNow, "a", 0},
		{wire.ReconnectElsewhere, "b", 0},
		{wire.ReconnectLater, "c", minBackoff},
		{wire.ReconnectLater, "a", 2 * minBackoff},
		{wire.ReconnectElsewhere, "b", 0},
		{wire.ReconnectLater, "c", 4 * minBackoff},
	} {
		if i == 0 {
			b.next()
		}
		b.applyPolicy(step.then)
		if addr, wait := b.next(); addr != step.addr || wait < step.pause/2 || wait > step.pause {
			t.Errorf("step %d, %s: %q after %v, want %q after up to %v", i, step.then, addr, wait, step.addr, step.pause)
		}
	}
}

func TestFirstAddressIsRandomByDefault(t *testing.T) {
	addrs := []string{"a", "b", "c"}
	first := make(map[string]bool)
	for range 1000 {
		addr, _ := newBackoff(addrs, false).next()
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
		b := newBackoff(addrs, false)
		if first, _ := b.next(); first == "a" {
			addr, _ := b.next()
			second[addr] = true
		}
	}
	if len(second) != 3 || second["a"] || strings.Join(addrs, "") != "abcd" {
		t.Fatalf("the clients of a go to %v; the configured list is now %v", second, addrs)
	}
}

// When an address refuses the connection, the client tries the next address immediately.
func TestClientSkipsRefusedAddresses(t *testing.T) {
	refuses := "tcp://" + refusingAddr
	a, b, j := newFakeNode(t, true), newFakeNode(t, false), newEventLog()
	runClient(t, j, ClientConfig{Addrs: []string{a.addr(), refuses, refuses, b.addr()}, InOrder: true})
	peer := a.nextClient(t)
	peer.accept(1, 1)
	j.expect(t, "connected 5 resumed false")
	start := time.Now()
	peer.nc.Close()
	second := b.nextClient(t)
	if took := time.Since(start); took > time.Second {
		t.Errorf("reaching the next node took %v", took)
	}
	if !second.resumed || second.body.Client != peer.body.Client {
		t.Error("client ID changed")
	}
	second.accept(1, 1)
	j.expect(t, "disconnected", "connected 5 resumed true")
}

func TestNoPortHintAfterAWebSocketUpgrade(t *testing.T) {
	node := newFakeNode(t, true)
	c, err := NewClient(ClientConfig{Addrs: []string{node.addr()}, App: testApp, Room: "5", Token: "a-token"})
	if err != nil {
		t.Fatal(err)
	}
	failed := make(chan error, 1)
	go func() {
		_, err := c.connect(t.Context(), c.cfg.Addrs[0])
		failed <- err
	}()
	node.nextClient(t).nc.Close()
	if err := <-failed; err == nil || strings.Contains(err.Error(), "; check the ") {
		t.Errorf("got %v, want an error without a port hint", err)
	}
}
