package edge

import (
	"testing"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// A node still has the connection of a client that was closed when the backend releases the room. Another client makes the room
// begin again, and then the backend attaches to that node, which knows the room by its old epoch.
func TestClientIsServedWhereARoomIsKnownByItsOldEpoch(t *testing.T) {
	inNodes(t, 2, nil, func(_ *nodes, w []*world) {
		b := w[0].backend(tunnel.Native, secret, "s1")
		ann := w[1].joins(secret, 7, "ann")
		row, _ := w[0].r.env.Table.Lookup(wire.AppIDOf(secret), 7)
		w[0].says(b, func(s tunnel.Sink) {
			s.CloseSession(1, 4000, nil)
			s.RoomReleased(7, row.Epoch)
		})
		bob := w[0].joins(secret, 7, "bob")
		b = w[1].backend(tunnel.Native, secret, "s1")
		settle()
		bob.sends("hello")
		want(t, "backend", b.take(), `confirm; open 7 bob; data 7 bob 1 "hello"`)
		bob.leaves()
		ann.leaves()
	})
}
