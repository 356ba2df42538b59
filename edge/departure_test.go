package edge

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// cutOffGate is the gate of a node that reaches no peer.
type cutOffGate struct{ self wire.LeaseID }

func (g cutOffGate) AdmitsClient(ownerNode wire.LeaseID) bool { return ownerNode == g.self }
func (cutOffGate) AdmitsTunnel() bool                         { return false }
func (cutOffGate) HearsLeader() bool                          { return false }

func TestCutOffNodeTakesOnlyClientsThatItCanServe(t *testing.T) {
	withNode(t, nil, func(w *testNode) {
		tun := w.attachBackend(tunnel.Native, secret, "b")
		w.join(secret, 1, "ann")
		w.r.env.Gate = cutOffGate{w.r.env.Node}
		w.join(secret, 1, "bob")
		if _, refusal := w.tryJoin(secret, 2, "bob"); refusal != refusalDroppedOut {
			t.Errorf("a room without a backend: refusal %v", refusal)
		}
		late := newFakeTunnel(tunnel.Native)
		w.attach(late, secret, "late")
		if frames := late.takeFrames(); strings.Contains(frames, "confirm") {
			t.Errorf("a new tunnel got %q", frames)
		}
		w.breakTunnel(tun)
		if _, refusal := w.tryJoin(secret, 1, "cy"); refusal != refusalDroppedOut {
			t.Errorf("a room whose backend has left: refusal %v", refusal)
		}
	})
}
