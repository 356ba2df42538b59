package bridge

import (
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/protocol/delivery"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file represents a room and its sessions on an outbound flow.

// path is one room on an Outbound flow. It implements room.Path.
type path struct {
	// These fields never change.
	out      *Outbound
	room     *room.Room
	row      room.Row // the row that the path was opened for
	downlink room.Downlink

	closed atomic.Bool // Close has begun; written under the room's lock

	// The room's lock guards these fields.
	channels map[*channel]struct{} // the channels that are not closed
	rejected bool                  // the peer has replied NOT_OWNER, so the path is stale
	draining bool                  // the clients' messages wait, because the room is moving
}

func (p *path) Ready() bool { return !p.out.peerUnreachable.Load() }

func (p *path) Isolator() *room.Isolator { return p.out.isolator }

func (p *path) StreamsBodies() bool { return p.out.level >= placement.UploadsLevel }

func (p *path) ShuttingDown() bool { return p.out.shuttingDown.Load() }

// Stale implements room.Path. If the room's row changes, the path stays valid while the owner node is reachable, so that
// the backend's last messages arrive. The owner node then ends the path with NOT_OWNER.
func (p *path) Stale(row room.Row) bool {
	return p.rejected || p.out.state.Load() != flowOpen || !p.Ready() && !row.Assigns(p.row.Backend, p.row.Epoch)
}

// WaitReason implements room.Path.
func (p *path) WaitReason() wire.WaitReason {
	if !p.out.flow.Connected() {
		stillDown := p.out.awaitLink()
		if stillDown {
			return wire.WaitNoLink
		}
	}
	if reason := p.out.waits.ofBackend(); reason != wire.NotWaiting {
		return reason
	}

	if p.draining {
		return wire.WaitMoving
	}
	return p.out.waits.ofRoom(p.room.ID, p.row.Epoch)
}

// hasRequest reports whether one of the path's channels carries a request. It locks the room.
func (p *path) hasRequest() bool {
	p.room.Lock()
	defer p.room.Unlock()
	for c := range p.channels {
		if c.info.Kind.IsRequest() {
			return true
		}
	}
	return false
}

func (p *path) Open(e room.Endpoint, previous room.Channel) room.Channel {
	out := p.out
	info := e.Description()
	c := &channel{path: p, client: e, info: info, next: info.Next}
	s, isSession := e.(*room.Session)
	if old, ok := previous.(*channel); isSession && (!ok || old.path.out.node != out.node) {
		s.OwnerChanged()
	}

	c.number = out.addChannel(p.room.ID, c)
	p.channels[c] = struct{}{}
	info.Channel = c.number
	info.Gen = wire.Gen(out.gen.Load())
	out.protocol.AddSession(out.Process, info)
	p.downlink.Open(info)

	if info.Kind.SendsEarly() {
		c.ready.Store(true)
	} else {
		p.room.FlushLater(out.near)
	}
	return c
}

func (p *path) Close() {
	out := p.out
	p.closed.Store(true)
	inUse := len(p.channels) > 0 // a request closes its channel below

	for c := range p.channels {
		out.channels.Remove(c.number)
		var loss delivery.Loss
		wasReady := c.ready.Swap(false)
		if wasReady || out.state.Load() == flowBroken { // a broken flow may also have lost messages to a paused session
			loss |= delivery.InTransit
		}
		if out.peerUnreachable.Load() { // the backend reports only recent losses, and such a peer may have lost older messages
			loss |= delivery.Unreachable
		}
		c.client.PathLost(loss)
	}

	if p.rejected || inUse {
		p.downlink.End()
	}

	out.mu.Lock()
	delete(out.paths, p.room.ID)
	out.mu.Unlock()
	out.leaveIfUnused(p.room.ID, p.row.Epoch)
	p.room.FlushLater(out.near)
}

// channel is one session or request on an Outbound flow. It implements room.Channel.
type channel struct {
	// These fields never change.
	path   *path
	client room.Endpoint
	info   *tunnel.Session // the description that the client's endpoint has supplied
	number uint32          // its key in Outbound.channels

	ready atomic.Bool // whether the channel can carry the client's messages; written under the room's lock

	// The room's lock guards these fields.
	next   uint64 // sequence number of the client's next message
	closed bool   // Close or Discard has taken the channel off its path
}

// Downlink implements room.Channel. It returns nil while the link is disconnected, so that messages are not queued for a
// peer that may be dead.
func (c *channel) Downlink() *room.Downlink {
	p := c.path
	if !c.ready.Load() || p.draining && !c.info.Kind.ContinuesUpload(c.next) {
		return nil
	}
	if !p.out.flow.Connected() {
		stillDown := p.out.awaitLink()
		if stillDown {
			return nil
		}
	}
	return &p.downlink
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

// RoundTrip implements room.Channel.
func (c *channel) RoundTrip(micros uint32) {
	if p := c.path; !p.closed.Load() {
		p.downlink.RoundTrip(c.info, micros)
		p.room.FlushLater(p.downlink.Conn)
	}
}

// AckNow implements room.Channel.
func (c *channel) AckNow(seq uint64) {
	if p := c.path; !p.closed.Load() {
		p.downlink.AckNow(c.info, seq)
		p.room.FlushLater(p.downlink.Conn)
	}
}

func (c *channel) resume() {
	c.ready.Store(true)
	c.client.ChannelReady()
}

// Close implements room.Channel.
func (c *channel) Close(code wire.Code) {
	wasOpen := c.remove()
	if !wasOpen {
		return
	}

	out := c.path.out
	if c.path.closed.Load() || out.state.Load() != flowOpen {
		if code != wire.CodeAbnormal { // otherwise the backend ends the session if the client does not resume it
			out.bridge.owner.Leaves.Later(c.path.room, out.Process, c.info)
		}
		return
	}

	// The owner node needs a CLOSE for every session, even if the user has other sessions.
	out.protocol.Leave(out.Process, c.info, owner.TunnelID{Backend: out.Backend, Gen: wire.Gen(out.gen.Load())})
	c.sendClose(code)
}

func (c *channel) sendClose(code wire.Code) {
	c.path.downlink.Close(c.info, c.next, code)
	c.path.room.FlushLater(c.path.downlink.Conn)
}

// Discard implements room.Channel.
func (c *channel) Discard() {
	wasOpen := c.remove()
	if out := c.path.out; wasOpen {
		out.protocol.Forget(out.Process, c.info)
	}
}

// remove takes the channel off its path. It returns false if the channel was already closed.
func (c *channel) remove() bool {
	if c.closed {
		return false
	}
	c.closed = true
	c.ready.Store(false)
	delete(c.path.channels, c)
	c.path.out.channels.Remove(c.number)
	return true
}
