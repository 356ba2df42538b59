package sdk

import (
	"errors"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule 2.1: An SDK backend starts no handler of a room that another backend has. Its [lease](docs/internals/design/leases.md)
// ends before the grace period does, and no later than its node's lease. Its rooms pause until the next renewal.
func TestRoomsPauseWithoutALease(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, nodeLease, rooms := newTunnelNode(t), new(lease.Deadline), make(chan *Room, 1)
		nodeLease.Extend(lease.Now(), lease.Forever)
		c.lease.Store(nodeLease)
		_, stop := runBackend(t, BackendConfig{Addrs: []string{c.addr()}, Plain: true}, Handlers{
			NewRoom: func(r *Room, _ string, _ []byte) error { rooms <- r; return nil },
		})
		a := c.nextTunnel(t)
		a.Downlink(2, 1).New(wire.Creator{User: "ann"}, nil)
		a.Flush()
		room := <-rooms
		c.awaitLine(t, "accepted 2 1")
		expire := func() {
			nodeLease.End()
			time.Sleep(400 * time.Millisecond) // the longest lease that the node has granted
		}

		expire()
		renewAt := time.Now().Add(50 * time.Millisecond)
		time.AfterFunc(time.Until(renewAt), func() { nodeLease.Extend(lease.Now(), lease.Forever) })
		err := room.Do(func() {
			if time.Now().Before(renewAt) {
				t.Error("Do ran without a lease")
			}
		})
		if err != nil {
			t.Errorf("Do after the renewal: %v", err)
		}

		expire()
		done := make(chan error)
		go func() { done <- room.Do(func() {}) }()
		_ = stop()
		if err := <-done; !errors.Is(err, ErrGone) {
			t.Errorf("Do after the backend has stopped: %v", err)
		}
	})
}

func TestBlockedLoadFunctionPausesNoRoom(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, j, nodeLease, unblock := newTunnelNode(t), newEventLog(), new(lease.Deadline), make(chan struct{})
		nodeLease.Extend(lease.Now(), lease.Forever)
		c.lease.Store(nodeLease)
		runBackend(t, BackendConfig{Addrs: []string{c.addr()}, Plain: true, Load: func() float64 { <-unblock; return 0 }}, recordingHandlers(j))
		defer close(unblock)
		a := c.nextTunnel(t)
		a.Downlink(2, 1).New(wire.Creator{User: "ann"}, []byte("data"))
		a.Flush()
		j.expect(t, "new 2 ann data")
	})
}
