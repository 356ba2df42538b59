package owner

import (
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file keeps a backend's reports of rooms that stand still. They end with their tunnel, and the backend repeats them on the next.

// Stalled implements tunnel.StallSink. It ignores a room that the backend does not have, which also bounds the memory.
func (t *Tunnel) Stalled(id wire.RoomID, epoch wire.Epoch, reason wire.WaitReason, detail string) {
	if !t.row(id).Assigns(t.Backend, epoch) {
		return
	}
	changed := t.stalls.Set(id, room.Stall{Epoch: epoch, Reason: reason, Detail: detail, At: time.Now()})
	if h := t.backend.hostedRoom(id); changed && h != nil {
		h.room.Update(nil)
	}
}

// Stalls returns the rooms of a backend that stand still.
func (o *Owner) Stalls(id wire.BackendID) map[wire.RoomID]room.Stall {
	t := o.Tunnel(id)
	if t == nil {
		return nil
	}
	return t.stalls.All()
}

func (t *Tunnel) forgetFormerRooms() {
	t.stalls.Expire(func(id wire.RoomID, stall room.Stall) bool { return !t.row(id).Assigns(t.Backend, stall.Epoch) })
}

// Stall returns why a room stands still, if its backend is attached to this node. A reason of the whole backend comes first, because
// the backend's last report may then be outdated.
func (o *Owner) Stall(key room.Key) room.Stall {
	row := o.rooms.Row(key)
	b := o.find(row.Backend)
	if b == nil || row.Node != o.env.Node {
		return room.Stall{}
	}
	if reason := wire.WaitReason(b.reportedWait.Load()); reason != wire.NotWaiting {
		return room.Stall{Reason: reason}
	}
	return b.stall(key.ID, row.Epoch)
}

func (b *backend) stall(id wire.RoomID, epoch wire.Epoch) room.Stall {
	if t := b.tunnel.Load(); t != nil {
		return t.stalls.Get(id, epoch)
	}
	return room.Stall{}
}
