package sdk

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
)

// The dial timeout starts short and grows with each failed round. After a successful dial, the timeout depends on how long
// that dial took.
func TestSlowPathGetsMoreTimeToConnect(t *testing.T) {
	b := newDialSchedule([]string{"a", "b"}, true)
	for i, want := range []time.Duration{3, 3, 6, 6, 10, 10, 10} {
		b.next()
		if want *= time.Second; b.timeout != want {
			t.Errorf("dial %d: %v, want %v", i, b.timeout, want)
		}
	}
	for took, want := range map[time.Duration]time.Duration{0: 3, 4: 8, 9: 10} {
		b.adaptTimeout(took * time.Second)
		b.Reset()
		b.next()
		if want *= time.Second; b.timeout != want {
			t.Errorf("after a connection that took %d s: %v, want %v", took, b.timeout, want)
		}
	}
}

// When an address refuses the connection, the client tries the next address immediately.
func TestClientSkipsRefusedAddresses(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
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
	})
}

func TestNoPortHintAfterAWebSocketUpgrade(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		node := newFakeNode(t, true)
		c, err := NewClient(ClientConfig{Addrs: []string{node.addr()}, App: testApp, Room: "5", Token: "a-token", Dial: memnet.DialFunc(t)})
		if err != nil {
			t.Fatal(err)
		}
		failed := make(chan error, 1)
		go func() {
			_, err := c.join.connect(t.Context(), c.cfg.Addrs[0])
			failed <- err
		}()
		node.nextClient(t).nc.Close()
		if err := <-failed; err == nil || strings.Contains(err.Error(), "; check the ") {
			t.Errorf("got %v, want an error without a port hint", err)
		}
	})
}
