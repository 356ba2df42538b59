package edge

import (
	"fmt"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// The leader is far away, and a backend with many rooms dies. The clients of other apps still get new rooms at once.
func TestManyRoomsThatMoveHoldUpNoOtherApp(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		const rooms = 3000
		other := "another secret"
		for i := 0; wire.AppIDOf(other).Hash()%64 != wire.AppIDOf(secret).Hash()%64; i++ { // picks an app with a similar hash
			other = fmt.Sprint("another secret ", i)
		}
		w.placer.placing = func() { time.Sleep(200 * time.Millisecond) }
		one := w.backend(tunnel.Native, secret, "s1")
		w.backend(tunnel.Native, other, "s2")
		var all []*player
		for id := range wire.RoomID(rooms) {
			all = append(all, w.joins(secret, 10+id, "user"))
		}
		w.backend(tunnel.Native, secret, "s3")
		w.breaks(one)
		time.Sleep(Default().Grace + 10*time.Millisecond)
		begun := time.Now()
		ann := w.joins(other, 7, "ann")
		if d := time.Since(begun); d > time.Second {
			t.Errorf("the client of another app has waited %v", d)
		}
		ann.leaves()
		for _, p := range all {
			p.session.Leave()
		}
	})
}
