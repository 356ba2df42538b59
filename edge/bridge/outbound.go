package bridge

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file handles the frames of a flow on the client's node.

// Outbound is a flow from this node to a backend on a peer. It implements link.Receiver, tunnel.NearSink and owner.Creator.
type Outbound struct {
	Process owner.Process
	Backend wire.BackendID

	bridge   *Bridge
	protocol owner.Protocol
	env      *env.Env
	node     wire.LeaseID
	level    uint16        // the highest feature level that the peer knows
	gen      atomic.Uint32 // generation of the backend's latest tunnel to the peer

	opened chan struct{} // closed once flow and near are set
	flow   meteredFlow
	near   *tunnel.Near

	channels  room.Channels[channel]
	creates   owner.PendingCreates
	isolation *room.Isolator
	done      chan struct{}

	state             atomic.Int32 // flowOpen, flowBroken or flowClosed
	peerUnreachable   atomic.Bool
	shuttingDown      atomic.Bool // the backend has announced its shutdown
	gone              atomic.Bool // the table has marked the backend as gone
	moved             atomic.Bool // the table has the backend on another node
	hasBlockedClients atomic.Bool // a client waits for the link to reconnect

	wait   atomic.Pointer[announcedWait]
	stalls room.Stalls

	lastUsed time.Time // guarded by Bridge.mu

	mu              sync.Mutex
	paths           map[wire.RoomID]*path
	pendingReleases map[wire.RoomID]wire.Epoch // rooms with no path, to be released once their queued frames are sent

	// Only the link's reader uses these fields.
	batch    room.Batch
	lastPath *path
}

// channel is one session or request on an Outbound flow. It implements room.Channel.
type channel struct {
	path   *path
	client room.Endpoint
	info   *tunnel.Session
	number uint32
	next   uint64      // sequence number of the client's next message
	ready  atomic.Bool // whether the channel can carry the client's messages; written under the room's lock
	closed bool
}

// Downlink implements room.Channel. It returns nil while the link is disconnected, so that messages are not queued for a
// peer that may be dead.
func (c *channel) Downlink() *room.Downlink {
	out := c.path.out
	isDraining := c.path.draining && !c.info.Kind.ContinuesUpload(c.next)
	if !c.ready.Load() || isDraining || !out.flow.Connected() && out.awaitLink() {
		return nil
	}
	return &c.path.downlink
}

// Send implements room.Channel.
func (c *channel) Send(seq uint64, payload []byte, unreliable bool) {
	if !unreliable {
		c.next = seq + 1
	}
	c.path.downlink.Data(c.info, seq, payload, unreliable)
}

// Ack implements room.Channel.
func (c *channel) Ack(seq uint64) {
	if p := c.path; !p.closed.Load() {
		p.downlink.Ack(c.info, seq)
		p.room.FlushLater(p.downlink.Conn)
	}
}

// Repeat implements room.Channel.
func (c *channel) Repeat(first uint64) {
	c.path.downlink.Repeat(c.info, first)
	c.path.room.FlushLater(c.path.downlink.Conn)
}

// Receive handles a batch of frames from the owner node.
func (out *Outbound) Receive(batch []byte) error {
	out.env.Stats.BatchesFromOwner.Add(1)
	return out.near.Receive(batch, out)
}

// Flush writes the queued messages to the clients, and returns flow-control credit to the owner node.
func (out *Outbound) Flush() {
	out.batch.Flush()
	out.near.Flush()
}

// TryFlush is like Flush, but returns false instead of waiting for the permit.
func (out *Outbound) TryFlush() bool {
	if !out.batch.TryFlush() {
		return false
	}
	out.near.Flush()
	return true
}

// Writable sends queued frames once the link has space again.
func (out *Outbound) Writable() {
	select {
	case <-out.opened:
		out.near.Flush()
	default:
	}
}

// Resumed wakes the clients that were waiting for the link to reconnect.
func (out *Outbound) Resumed() {
	if out.hasBlockedClients.Swap(false) {
		for _, r := range out.Rooms() {
			r.Update(r.WakeReaders)
		}
	}
}

// ToSession forwards a message to one session.
func (out *Outbound) ToSession(number uint32, _ uint64, payload []byte, unreliable bool) {
	c := out.channels.Get(number)
	if c == nil {
		out.env.Stats.DroppedNoSession.Add(1)
		return
	}
	c.client.Deliver(&out.batch, payload, unreliable)
	out.batch.RecordDelivery(payload, 1)
}

// ToUser forwards a message to all sessions of a user.
func (out *Outbound) ToUser(id wire.RoomID, epoch wire.Epoch, user, payload []byte) {
	r := out.lockRoom(id, epoch)
	if r == nil {
		return
	}
	defer r.Unlock()
	if r.ToUser(&out.batch, user, payload) {
		out.batch.RecordDelivery(payload, 1)
	} else {
		out.env.Stats.DroppedNoSession.Add(1)
	}
}

// ToAll forwards a broadcast to this node's sessions in the room.
func (out *Outbound) ToAll(id wire.RoomID, epoch wire.Epoch, except uint32, payload []byte, unreliable bool) {
	if r := out.lockRoom(id, epoch); r != nil {
		defer r.Unlock()
		out.env.Stats.Broadcasts.Add(1)
		out.batch.RecordDelivery(payload, r.ToAll(&out.batch, except, payload, unreliable))
	}
}

// lockRoom locks and returns a room on this flow. If the room has no open path at this epoch, it counts a dropped frame and
// returns nil.
func (out *Outbound) lockRoom(id wire.RoomID, epoch wire.Epoch) *room.Room {
	p := out.lastPath
	if p == nil || p.room.ID != id || p.closed.Load() {
		p = out.path(id)
		out.lastPath = p
	}
	if p != nil && p.row.Epoch != epoch {
		out.env.Stats.DroppedStaleEpoch.Add(1)
		return nil
	}
	if p != nil {
		p.room.Lock()
		if !p.closed.Load() {
			return p.room
		}
		p.room.Unlock()
	}
	out.env.Stats.DroppedNoSession.Add(1)
	return nil
}

func (out *Outbound) path(id wire.RoomID) *path {
	out.mu.Lock()
	defer out.mu.Unlock()
	return out.paths[id]
}

// Acked forwards an acknowledgement to the client. It also resumes a paused channel.
func (out *Outbound) Acked(number uint32, seq uint64) {
	c := out.channels.Get(number)
	if c == nil {
		return
	}
	if !c.ready.Load() {
		out.updateChannel(number, (*channel).resume)
	}
	c.client.Acked(&out.batch, seq)
}

// Resume marks a new or paused channel as ready for the client's messages.
func (out *Outbound) Resume(number uint32) {
	if c := out.channels.Get(number); c != nil && (!c.ready.Load() || c.info.Kind.SendsEarly()) {
		out.updateChannel(number, (*channel).resume)
	}
}

func (c *channel) resume() {
	c.ready.Store(true)
	c.client.ChannelReady()
}

// updateChannel calls change inside Room.Update, unless the channel has closed.
func (out *Outbound) updateChannel(number uint32, change func(c *channel)) {
	if c := out.channels.Get(number); c != nil {
		c.path.room.Update(func() {
			if out.channels.Get(number) == c {
				change(c)
			}
		})
	}
}

// updateSession is like updateChannel, for a frame that cannot concern a request.
func (out *Outbound) updateSession(number uint32, change func(s *room.Session)) {
	out.updateChannel(number, func(c *channel) {
		if s, ok := c.client.(*room.Session); ok {
			change(s)
		}
	})
}

// Pause keeps a client's messages on this node until Resume or the next acknowledgement.
func (out *Outbound) Pause(number uint32) {
	out.updateChannel(number, func(c *channel) {
		c.ready.Store(false)
		c.client.Interrupted()
	})
}

// SessionAccepted subscribes a session to the room's broadcasts.
func (out *Outbound) SessionAccepted(number uint32) {
	out.updateSession(number, func(s *room.Session) { s.Accepted(&out.batch) })
}

// Mute excludes a session from the room's broadcasts.
func (out *Outbound) Mute(number uint32) {
	out.updateSession(number, func(s *room.Session) { s.Mute() })
}

// Repeat asks a client to resend the messages that the backend's previous tunnel lost.
func (out *Outbound) Repeat(number uint32, first uint64) {
	out.updateSession(number, func(s *room.Session) { s.ResendToBackend(first) })
}

// Gap notifies a client that it may have missed messages.
func (out *Outbound) Gap(number uint32) {
	out.updateSession(number, func(s *room.Session) { s.Gap() })
}

// Sequence passes the backend's count to a session.
func (out *Outbound) Sequence(number uint32, next, first uint64) {
	out.updateSession(number, func(s *room.Session) { s.Sequence(next, first) })
}

// CloseSession disconnects a client that the owner node has removed.
func (out *Outbound) CloseSession(number uint32, code wire.Code, reason []byte) {
	out.updateChannel(number, func(c *channel) {
		if !c.info.Kind.IsRequest() && code != wire.CodeCloseReply {
			out.env.Stats.Kicks.Add(1)
		}
		p, rooms := c.path, out.bridge.rooms
		// Fall back to the path's copy of the row, because the owner node may have removed the row already.
		s, isSession := c.client.(*room.Session)
		knowsRoom := out.protocol.Traits().Acks && isSession && s.EverAccepted() // the row's confirmation may still be on its way
		if code == wire.CodeRoomNotFound && !knowsRoom && cmp.Or(rooms.Row(p.room.Key), p.row).Tentative {
			rooms.Deny(p.room.Key)
		}
		c.sendClose(code)
		c.Discard() // the owner node notifies the backend
		c.client.Kick(code, string(reason))
	})
}

// NotOwner handles the peer's rejection of a room, which means that the two nodes' tables disagree. The room retries with
// backoff.
func (out *Outbound) NotOwner(id wire.RoomID, epoch wire.Epoch) {
	out.creates.Finish(id, epoch, wire.CodeTryLater)
	if p := out.path(id); p != nil && p.row.Epoch == epoch {
		out.env.Stats.NotOwnerReceived.Add(1)
		p.room.Update(func() {
			p.rejected = true
			p.room.BackOff()
		})
	}
	out.bridge.owner.Leaves.MarkUnsent(out.Process, &id) // the peer has dropped the room's CLOSE frames
}

// Leaving records that the backend is shutting down, so its exit does not count as a crash.
func (out *Outbound) Leaving() { out.shuttingDown.Store(true) }
