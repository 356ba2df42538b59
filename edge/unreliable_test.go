package edge

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/tunnel"
)

// The node drops an unreliable message that would have to wait. Reliable messages keep consecutive numbers.
func TestUnreliableMessagesNeverWait(t *testing.T) {
	for _, kind := range []tunnel.Kind{tunnel.Native, tunnel.Legacy} {
		onOneAndTwoNodes(t, func(t *testing.T, owner, edge *world) {
			b := newFakeTunnel(kind)
			owner.attach(b, secret, "s1")
			ann := edge.joinsBySDK(secret, 7, "ann")
			loads()
			loose := func(msg string) { ann.session.Datagram([]byte(msg)) }
			loose("one")
			ann.sends("first")
			full := make(chan struct{})
			b.blocks(full, 0)
			ann.sends("second") // blocks
			loose("two")
			loads()
			heard := b.take()
			if !strings.Contains(heard, `unreliable 7 ann "one"`) || !strings.HasSuffix(heard, `unreliable 7 ann "two"`) {
				t.Errorf("the backend heard %s", heard)
			}
			b.blocks(nil, 0)
			close(full)
			loads()
			want(t, "backend", b.take(), `data 7 ann 2 "second"`)
			owner.says(b, func(s tunnel.Sink) { s.Acked(1, 2) })
			owner.breaks(b)
			loose("three")
			loads()
			b = owner.backend(kind, secret, "s1")
			loads()
			if heard := b.take(); strings.Contains(heard, "three") {
				t.Errorf("after the break the backend heard %s", heard)
			}
			dropped := owner.r.env.Stats.DroppedNotReady.Load()
			if edge != owner {
				dropped += edge.r.env.Stats.DroppedNotReady.Load()
			}
			if dropped != 1 {
				t.Errorf("%d messages are counted as dropped", dropped)
			}
			ann.leaves()
		})
	}
}
