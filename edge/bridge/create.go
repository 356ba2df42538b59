package bridge

import (
	"cmp"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file creates rooms on a backend that is attached to another node. The requesting node adds the room to the placement
// table. The owner node forwards the request to the backend and relays the reply.

// Create sends a new room to the backend's owner node, and registers done to be called with the backend's reply.
func (out *Outbound) Create(id wire.RoomID, epoch wire.Epoch, by wire.Creator, data []byte, done func(owner.CreateReply)) {
	out.creates.Add(id, epoch, done)
	out.near.Downlink(id, epoch).New(by, data)
	out.near.Flush()
}

// Disown fails a room's pending Create with CodeTryLater, and sends NOT_OWNER to the owner node so that the backend drops the room.
func (out *Outbound) Disown(id wire.RoomID, epoch wire.Epoch) {
	out.creates.Finish(id, epoch, wire.CodeTryLater)
	out.near.Downlink(id, epoch).NotOwner()
	out.near.Flush()
}

// Done returns a channel that is closed when the flow has ended.
func (out *Outbound) Done() <-chan struct{} { return out.done }

// RoomAccepted reports success to the pending Create call for the room. If the room has no path on this flow, it also tells the owner node
// to free the flow's state for the room.
func (out *Outbound) RoomAccepted(id wire.RoomID, epoch wire.Epoch) {
	out.leaveIfUnused(id, epoch)
	out.creates.Finish(id, epoch, 0)
}

// RoomRefused fails the pending Create call for the room with the backend's close code and reason. A code of 0 becomes CodeTryLater.
func (out *Outbound) RoomRefused(id wire.RoomID, epoch wire.Epoch, code wire.Code, reason []byte) {
	out.creates.Refuse(id, epoch, owner.CreateReply{Code: cmp.Or(code, wire.CodeTryLater), Reason: string(reason)})
}

// remoteCreate is a room that a peer is creating on one of this node's backends, with the tunnel that it was sent on and the time when
// that began. Its fields never change.
type remoteCreate struct {
	room    *remoteRoom
	tunnel  *owner.Tunnel // the tunnel on which the room was sent to the backend
	started time.Time
}

// remoteCreates tracks, by key, the rooms that peers are creating on this node's backends, each until its pending row is confirmed or
// removed. Rows are pending only below placement.FinalCreateLevel. It is safe for concurrent use.
type remoteCreates struct {
	byKey sync.Map // maps room.Key to *remoteCreate
}

// add starts to track a peer's creation of a room. It returns false, and changes nothing, if the room is already being created.
func (cs *remoteCreates) add(key room.Key, c *remoteCreate) bool {
	_, duplicate := cs.byKey.LoadOrStore(key, c)
	return !duplicate
}

// find returns the remoteCreate of a room, or nil if no peer's creation of the room is tracked.
func (cs *remoteCreates) find(key room.Key) *remoteCreate {
	value, _ := cs.byKey.Load(key)
	c, _ := value.(*remoteCreate)
	return c
}

// remove stops tracking a peer's creation of a room. If several callers remove the same one, it returns true for only one of them.
func (cs *remoteCreates) remove(key room.Key, c *remoteCreate) bool {
	return cs.byKey.CompareAndDelete(key, c)
}

func (cs *remoteCreates) keys(yield func(room.Key) bool) {
	cs.byKey.Range(func(key, _ any) bool { return yield(key.(room.Key)) })
}

// NewRoom passes a peer's new room to the backend, at once or through the room's backlog. If the flow already knows a later epoch of the
// room, it refuses the room with CodeTryLater.
func (in *Inbound) NewRoom(id wire.RoomID, epoch wire.Epoch, by wire.Creator, data []byte) {
	rr := in.findOrAddRoom(id, epoch)
	if rr != nil {
		rr.handleOrEnqueue(request{kind: requestCreate, creator: &by, payload: data})
	} else {
		in.far.Uplink(id, epoch).Refuse(wire.CodeTryLater, "")
	}
}

func (rr *remoteRoom) create(key room.Key, ours bool, q *request) {
	b := rr.in.bridge
	t := b.owner.Tunnel(rr.in.target.Backend)
	tracked := false
	if t != nil && ours {
		tracked = b.trackCreate(key, &remoteCreate{rr, t, time.Now()})
	}
	if !tracked {
		rr.replyToCreate(owner.CreateReply{Code: wire.CodeNoBackend})
		return
	}
	t.Create(rr.id, rr.epoch, *q.creator, q.payload, rr.replyToCreate)
}

// trackCreate reports whether a peer may create the room. If the room's row is pending, it starts to track the create, and refuses a
// second one. Any other row is accepted only if the cluster is at placement.FinalCreateLevel, and is left to owner.Creations.
func (b *Bridge) trackCreate(key room.Key, c *remoteCreate) bool {
	if !b.rooms.Row(key).Pending {
		return b.env.Table.Level() >= placement.FinalCreateLevel
	}
	return b.creates.add(key, c)
}

func (rr *remoteRoom) replyToCreate(reply owner.CreateReply) {
	if reply.Code == 0 {
		rr.uplink.Accept()
	} else {
		rr.uplink.Refuse(reply.Code, reply.Reason)
		rr.close()
	}
	rr.in.far.Flush()
}

// NotOwner handles the frame with which a peer gives up creating a room. It frees the flow's state for the room, and has the backend delete
// the room, or only drop it if the backend is older. If the row is pending, RowChanged has the backend drop it once the row is removed.
func (in *Inbound) NotOwner(id wire.RoomID, epoch wire.Epoch) {
	if t := in.bridge.owner.Tunnel(in.target.Backend); t != nil {
		t.Conn.CancelCreate(id, epoch)
		if in.env.Table.Level() >= placement.FinalCreateLevel {
			t.Disown(id, epoch)
		}
	}
	in.Released(id, epoch)
}

// RowChanged rechecks a room that a peer is creating on one of this node's backends. It stops tracking the create once the row is confirmed
// or the room is removed or reassigned, and in the last two cases tells the backend to drop the room. If the peer's flow has ended, and
// the peer has lost its lease or does not return in time, it confirms the row on the peer's behalf.
func (b *Bridge) RowChanged(key room.Key) {
	c := b.creates.find(key)
	if c == nil {
		return
	}

	row := b.rooms.Row(key)
	switch in := c.room.in; {
	case !row.Assigns(c.tunnel.Backend, c.room.epoch):
		removed := b.creates.remove(key, c)
		if removed {
			c.tunnel.Disown(key.ID, c.room.epoch)
		}
	case !row.Pending:
		b.creates.remove(key, c)
	case in.ended.Load() && (!b.IsPeer(in.node) || time.Since(c.started) > b.env.Config.AcceptWait+reopenTimeout):
		b.owner.ConfirmRow(key, row.Epoch) // the peer will not finish the create, but the backend has the room
	}
}
