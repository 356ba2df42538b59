package edge

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// The client's details reach the backend from any node, and again after a reconnect.
func TestBackendsLearnWhoJoins(t *testing.T) {
	onOneAndTwoNodes(t, func(t *testing.T, owner, edge *world) {
		b := owner.backend(tunnel.Native, secret, "s1")
		ann := &player{fakeOut: &fakeOut{}, w: edge}
		q := joinOfSDK(secret, 7, "ann", ann.fakeOut)
		q.RoomName, q.Name, q.Data, q.Addr = "Café №7", "Ann", []byte("team red"), netip.MustParseAddr("192.0.2.7")
		q.Transport, q.RTT, q.Version = "tcp", 20*time.Millisecond, "2.0"
		session, refusal := edge.r.Join(edge.ctx, q)
		if refusal != nil {
			t.Fatal(refusal)
		}
		ann.session = session
		synctest.Wait()
		for range 2 {
			var body wire.JoinBody
			if err := body.Decode(b.join); err != nil {
				t.Fatal(err)
			}
			if string(body.Room) != "Café №7" || string(body.Name) != "Ann" || string(body.Data) != "team red" || string(body.Addr) != "192.0.2.7" ||
				string(body.Transport) != "tcp" || body.RTTMs != 20 || string(body.Version) != "2.0" {
				t.Errorf("the backend learns %+v", body)
			}
			owner.breaks(b)
			b = owner.backend(tunnel.Native, secret, "s1")
			settle()
		}
		for _, w := range []*world{owner, edge} {
			if name := w.r.RoomName(wire.AppIDOf(secret), 7); name != "Café №7" {
				t.Errorf("a node calls the room %q", name)
			}
		}
		ann.leaves()
	})
}
