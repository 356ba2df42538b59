package simulation

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const forceReleaseTimeout = 5 * time.Second

// takeRoom asks the backend to save and release a moving room, or sometimes stands for edge/owner/move.go: the backend drops the
// room with its uncommitted changes, and its answer to the next heartbeat replaces the release.
func (n *node) takeRoom(t *tunnel, room wire.RoomID, epoch wire.Epoch) {
	if !n.w.oneIn(4) {
		t.atNode.send(func() { t.backend.storeAndRelease(t, room, epoch) })
		return
	}
	n.reach("a move is forced", uint64(room))
	t.evict(room, epoch)
	answered := false
	t.atNode.send(func() {
		t.atBackend.send(func() {
			answered = true
			n.roomReleased(t, room, epoch, nil)
		})
	})
	n.after(forceReleaseTimeout, func() {
		if !answered && !t.atNode.closed {
			t.atNode.fail()
		}
	})
}
