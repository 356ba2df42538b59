package bridge

import (
	"cmp"
	"time"

	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file creates rooms on a backend that is attached to another node. The requesting node adds the room to the placement
// table. The owner node forwards the request to the backend and relays the reply.

// Create implements owner.Creator.
func (out *Outbound) Create(id wire.RoomID, epoch wire.Epoch, user string, data []byte, done func(wire.Code)) {
	out.creates.Add(id, epoch, done)
	out.near.Downlink(id, epoch).New(user, data)
	out.near.Flush()
}

// Disown implements owner.Creator.
func (out *Outbound) Disown(id wire.RoomID, epoch wire.Epoch) {
	out.creates.Finish(id, epoch, wire.CodeTryLater)
	out.near.Downlink(id, epoch).NotOwner()
	out.near.Flush()
}

// Done implements owner.Creator.
func (out *Outbound) Done() <-chan struct{} { return out.done }

// RoomAccepted reports success to the pending Create call for the room.
func (out *Outbound) RoomAccepted(id wire.RoomID, epoch wire.Epoch) {
	out.leaveIfUnused(id, epoch)
	out.creates.Finish(id, epoch, 0)
}

// RoomRefused reports the backend's close code to the pending Create call for the room.
func (out *Outbound) RoomRefused(id wire.RoomID, epoch wire.Epoch, code wire.Code, _ []byte) {
	out.creates.Finish(id, epoch, cmp.Or(code, wire.CodeTryLater))
}

// remoteCreate tracks a room that a peer is creating on one of this node's backends, until its pending row is confirmed or removed.
type remoteCreate struct {
	room    *remoteRoom
	tunnel  *owner.Tunnel
	started time.Time
}

// NewRoom passes a peer's new room to the backend.
func (in *Inbound) NewRoom(id wire.RoomID, epoch wire.Epoch, user, data []byte) {
	if rr := in.findOrAddRoom(id, epoch); rr != nil {
		rr.handleOrEnqueue(request{kind: requestCreate, user: string(user), payload: data})
	} else {
		in.far.Uplink(id, epoch).Refuse(wire.CodeTryLater, "")
	}
}

func (rr *remoteRoom) create(key room.Key, ours bool, q *request) {
	b := rr.in.bridge
	t := b.owner.Tunnel(rr.in.target.Backend)
	if t == nil || !ours || !b.admitCreate(key, &remoteCreate{rr, t, time.Now()}) {
		rr.replyToCreate(wire.CodeNoBackend)
		return
	}
	t.Create(rr.id, rr.epoch, q.user, q.payload, rr.replyToCreate)
}

// admitCreate reports whether the row may belong to a new room. It tracks a pending row, and owner.Creations a firm one.
func (b *Bridge) admitCreate(key room.Key, c *remoteCreate) bool {
	if !b.rooms.Row(key).Pending {
		return b.env.Table.Level() >= placement.FinalCreateLevel
	}
	_, duplicate := b.creates.LoadOrStore(key, c)
	return !duplicate
}

func (rr *remoteRoom) replyToCreate(code wire.Code) {
	if code == 0 {
		rr.uplink.Accept()
	} else {
		rr.uplink.Refuse(code, "")
		rr.close()
	}
	rr.in.far.Flush()
}

// NotOwner frees the flow's state for a room after the peer has given up creating the room, and has the backend delete it. An
// older backend only drops the room. If the row is pending, RowChanged tells it to, once the row is removed.
func (in *Inbound) NotOwner(id wire.RoomID, epoch wire.Epoch) {
	if t := in.bridge.owner.Tunnel(in.target.Backend); t != nil {
		t.Conn.CancelCreate(id, epoch)
		if in.env.Table.Level() >= placement.FinalCreateLevel {
			t.Disown(id, epoch)
		}
	}
	in.Released(id, epoch)
}

// RowChanged rechecks a room that a peer is creating on one of this node's backends. If the room was removed or reassigned,
// it tells the backend to drop the room. If the peer has disconnected and does not return in time, it confirms the room on
// the peer's behalf.
func (b *Bridge) RowChanged(key room.Key) {
	value, ok := b.creates.Load(key)
	if !ok {
		return
	}
	c, row := value.(*remoteCreate), b.rooms.Row(key)
	switch {
	case !row.Assigns(c.tunnel.Backend, c.room.epoch):
		if b.creates.CompareAndDelete(key, c) {
			c.tunnel.Disown(key.ID, c.room.epoch)
		}
	case !row.Pending:
		b.creates.CompareAndDelete(key, c)
	case !c.room.in.ended.Load():
	case !b.IsPeer(c.room.in.node) || time.Since(c.started) > b.env.Config.AcceptWait+reopenTimeout:
		b.owner.ConfirmRow(key, row.Epoch) // the peer will not finish the create, but the backend has the room
	}
}
