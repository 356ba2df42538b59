package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
)

// This file takes a room from a backend that cannot save it. The backend has acknowledged only what it has committed, so the
// clients resend the rest to the next backend, as after a crash.

const (
	// forcedHoldTimeout replaces holdTimeout in a forced move. A room that is stuck takes no more messages.
	forcedHoldTimeout = time.Second
	// seizeTimeout is how long the backend has to confirm that it has dropped the room.
	seizeTimeout = 5 * time.Second
)

func (m *move) noteSaveFailure() { chans.Wake(m.saveFailed) }

// awaitOrSeize waits for the backend to save and release the room, and takes the room if it does not.
func (h *HostedRoom) awaitOrSeize(ctx context.Context, m *move) {
	select {
	case <-m.decided:
		return
	case <-ctx.Done():
		return
	case <-m.saveFailed:
	case <-time.After(storeTimeout):
	}
	h.seize(ctx, m)
}

// seize makes the backend drop the room, and decides m. A backend reads its frames in order, so once it has answered a heartbeat,
// it starts no further handler of the room.
func (h *HostedRoom) seize(ctx context.Context, m *move) {
	if chans.IsClosed(m.decided) {
		return
	}
	t := m.tunnel
	t.Disown(h.room.ID, h.epoch)
	ctx, cancel := context.WithTimeout(ctx, seizeTimeout)
	defer cancel()
	if t.Conn.Probe(ctx) != nil {
		t.Conn.Close(tunnel.ReasonStalled) // only its next registration can tell whether the backend still has the room
		h.abortMove(m, errDetached)
		return
	}
	h.room.Update(func() {
		if h.move != m || m.released {
			return
		}
		if m.refusal != nil && !m.loaded {
			h.returnRequests(&t.backendConn)
		}
		h.saveSentOn = nil
		h.freezeForTransfer()
	})
}
