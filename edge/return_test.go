package edge

import (
	"io"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/tunnel"
)

// A backend moves to another node and straight back. The first flow reports its end after the second one has opened.
func TestClientIsServedWhenItsBackendMovesThereAndBack(t *testing.T) {
	inNodes(t, 3, nil, func(_ *nodes, w []*world) {
		w[0].backend(tunnel.Native, secret, "s1")
		ann := w[2].joins(secret, 7, "ann")
		first := w[2].r.bridge.Outbound()[0]
		w[1].backend(tunnel.Native, secret, "s1")
		first.Ended(io.EOF)
		synctest.Wait()
		b := w[0].backend(tunnel.Native, secret, "s1")
		settle()
		b.take()
		ann.sends("hello")
		want(t, "backend", b.take(), `data 7 ann 1 "hello"`)
		ann.leaves()
	})
}
