package sdk

import (
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestClientReportsWhyItsRoomWaits(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		node, reasons := newFakeNode(t, false), make(chan wire.WaitReason, 16)
		c, stop := runClient(t, newEventLog(), ClientConfig{Addrs: []string{node.addr()}, OnWaiting: func(r wire.WaitReason) { reasons <- r }})
		say := func(peer *nodeClient, all ...wire.WaitReason) {
			for _, reason := range all {
				peer.send(wire.Frame{Type: wire.Heartbeat, Size: uint32(reason)})
			}
		}
		expect := func(all ...wire.WaitReason) {
			t.Helper()
			for _, want := range all {
				if got := <-reasons; got != want {
					t.Fatalf("OnWaiting got %q, want %q", got, want)
				}
			}
			if want := all[len(all)-1]; c.Waiting() != want {
				t.Fatalf("Waiting returned %q, want %q", c.Waiting(), want)
			}
		}
		first := node.nextClient(t)
		first.accept(1, 1)
		say(first, wire.NotWaiting, wire.WaitNoBackend, wire.WaitNoBackend, wire.WaitMoving, wire.NotWaiting, 99)
		expect(wire.WaitNoBackend, wire.WaitMoving, wire.NotWaiting, 99)

		first.nc.Close()
		second := node.nextClient(t)
		second.accept(1, 1)
		expect(wire.NotWaiting)

		say(second, wire.WaitNoQuorum)
		expect(wire.WaitNoQuorum)
		if _ = stop(); c.Waiting() != wire.NotWaiting || len(reasons) > 0 {
			t.Errorf("a stopped client waits for %q, after %d more calls", c.Waiting(), len(reasons))
		}
	})
}
