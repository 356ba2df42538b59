package edge

import (
	"testing"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// A room is released and placed again while one node still holds a kicked client's connection. The backend then attaches to
// that node.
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
