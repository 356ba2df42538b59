package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// busyRooms tracks the rooms of one tunnel whose backend has reported background work, which a planned move or stop lets finish. It is
// safe for concurrent use.
type busyRooms struct {
	conn   *backendConn // constant
	states roomStates[struct{}]
}

var _ tunnel.BusySink = (*Tunnel)(nil)

// RoomBusy records whether a room has background work.
func (b *busyRooms) RoomBusy(id wire.RoomID, epoch wire.Epoch, isBusy bool) {
	if !isBusy {
		b.states.forget(id, epoch)
	} else if b.conn.isAssigned(id, epoch) {
		b.states.update(id, epoch, func(*struct{}) {})
	}
}

func (b *busyRooms) isBusy(id wire.RoomID, epoch wire.Epoch) (isBusy bool) {
	b.states.ifKnown(id, epoch, func(*struct{}) { isBusy = true })
	return isBusy && b.conn.isAssigned(id, epoch)
}

func (b *busyRooms) hasBusyRoom() bool {
	b.sweep()
	return !b.states.isEmpty()
}

func (b *busyRooms) sweep() { b.states.sweep(b.conn.isAssigned) }

// awaitWork waits while isBusy holds, but leaves the end of the stop time to the requests that are open by then.
func (s StopTime) awaitWork(ctx context.Context, isBusy func() bool) {
	end := s.end.Add(-min(s.length/5, shortPause))
	for isBusy() && time.Now().Before(end) && chans.Sleep(ctx, finishPoll) {
	}
}
