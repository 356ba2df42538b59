package bridge

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/link"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file opens and closes outbound flows, and the paths and channels on them.

const (
	// lastFramesWait is how long a flow stays open after its backend is gone, or at most after it has changed its node.
	lastFramesWait = time.Second
	responsePoll   = 5 * time.Millisecond
	// idleTimeout is how long an unused flow stays open.
	idleTimeout = 30 * time.Second
)

const (
	flowOpen   = iota
	flowBroken // the peer, the link or the memory budget ended the flow
	flowClosed // the backend has moved, or the flow was idle
)

// Connect returns the flow to a backend on a peer, and opens the flow if necessary. It returns nil if the backend is not on
// a peer, or if the previous flow is still closing.
func (b *Bridge) Connect(id wire.BackendID) *Outbound {
	b.mu.Lock()
	defer b.mu.Unlock()
	entry, live := b.env.LiveBackend(id) // read under the lock, so that Reconcile cannot miss a flow to the previous node
	if !live || !b.IsPeer(entry.Node) || b.env.Stopped() {
		return nil
	}
	if b.outbound[id] == nil {
		b.outbound[id] = b.openFlow(&entry)
	}
	out := b.outbound[id]
	if !out.isOpenTo(entry.Node) {
		return nil
	}
	out.lastUsed = time.Now()
	return out
}

func (b *Bridge) openFlow(entry *placement.Backend) *Outbound {
	out := &Outbound{
		Process: owner.ProcessOf(entry), Backend: entry.ID, bridge: b, env: b.env, node: entry.Node, batch: room.NewBatch(b.env, entry.App),
		opened: make(chan struct{}), done: make(chan struct{}), isolation: room.NewIsolator(),
		paths: make(map[wire.RoomID]*path), pendingReleases: make(map[wire.RoomID]wire.Epoch),
	}
	defer close(out.opened)
	out.protocol = b.owner.ProtocolOf(out.Process)
	out.gen.Store(uint32(entry.Gen))
	gated := &gatedFlow{flowReceiver: out, permit: b.env.Permit(entry.App), later: &b.postponed}
	out.flow = b.newMeteredFlow(b.Links.Flow(entry.Node, entry.ID, entry.Gen, gated), func() { out.Ended(errCut) })
	out.flow.memory.SetConsumer(b.env.Consumer(entry.App))
	out.near = tunnel.NewNear(out.flow, b.env.Tunnel)
	// The peer's own level counts, because the cluster's follows only an hour after an upgrade.
	peer, _ := b.env.Table.Lease(entry.Node)
	out.level = peer.Level
	if peer.Level >= placement.EntrancesLevel {
		out.near.AllowRoomRules()
	}
	if peer.Level >= placement.RoundTripsLevel {
		out.near.AllowRoundTrips()
	}
	b.env.Stats.OutboundFlows.Add(1)
	return out
}

// addChannel returns a new channel number, from which the link can tell the room's strand. c may be nil.
func (out *Outbound) addChannel(id wire.RoomID, c *channel) uint32 {
	return out.channels.AddWithSuffix(c, link.Strand(id), link.StrandBits)
}

func (out *Outbound) isOpenTo(node wire.LeaseID) bool {
	return out.node == node && out.state.Load() == flowOpen
}

// Find returns the flow to a backend, or nil.
func (b *Bridge) Find(id wire.BackendID) *Outbound {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.outbound[id]
}

// Reconcile updates the flow to a backend after a table change. It closes the flow if the backend has moved or is gone.
func (b *Bridge) Reconcile(id wire.BackendID) {
	out := b.Find(id)
	entry, live := b.env.LiveBackend(id)
	b.openAhead(&entry)
	if out == nil {
		return
	}
	switch {
	case live && entry.Node == out.node && !out.gone.Load():
		out.gen.Store(uint32(entry.Gen))
	case live && entry.Node != out.node && b.IsPeer(out.node) && out.awaitsResponses():
		if !out.moved.Swap(true) {
			b.env.Go(out.closeAfterResponses)
		}
	case live:
		out.close()
	case !out.gone.Swap(true):
		rooms := len(out.Rooms())
		b.owner.LogGone(out.Process, id, rooms)
		if rooms > 0 && out.protocol.Traits().Acks && b.IsPeer(out.node) {
			b.env.Go(out.closeAfterLastFrames)
		} else {
			out.close()
		}
	}
}

// closeAfterLastFrames closes the flow to a backend that is gone. The table's change can overtake the backend's last messages,
// acknowledgements and goodbye. The rooms need not wait for the flow's end, because NOT_OWNER follows those frames.
func (out *Outbound) closeAfterLastFrames(ctx context.Context) {
	chans.Sleep(ctx, lastFramesWait)
	out.close()
}

// closeAfterResponses closes the flow to a backend that has changed its node. The table's change can overtake the end of a response,
// which the backend cannot send again.
func (out *Outbound) closeAfterResponses(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastFramesWait)
	defer cancel()
	for out.awaitsResponses() {
		if !chans.Sleep(ctx, responsePoll) {
			break
		}
	}
	out.close()
	out.env.BackendChanged(out.Process.App, out.Backend)
}

// awaitsResponses reports whether the flow carries a request, and can still deliver its response.
func (out *Outbound) awaitsResponses() bool {
	out.mu.Lock()
	paths := slices.Collect(maps.Values(out.paths))
	out.mu.Unlock()
	return out.flow.Connected() && slices.ContainsFunc(paths, (*path).hasRequest)
}

// hasRequest locks the room.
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

func (out *Outbound) close() {
	wasOpen := out.state.CompareAndSwap(flowOpen, flowClosed)
	out.unregister()
	if wasOpen {
		out.shutDown(link.ErrLeaseEnded)
	} else {
		out.updateRooms() // the shutdown of a broken flow may still be running
	}
}

// Ended handles a broken flow. The flow's rooms wait for a moment, and then open a new flow.
func (out *Outbound) Ended(err error) {
	if !out.state.CompareAndSwap(flowOpen, flowBroken) {
		return
	}
	out.env.Stats.FlowsBroken.Add(1)
	if errors.Is(err, errCut) {
		out.env.Stats.FlowsCut.Add(1)
	}
	out.env.Go(func(ctx context.Context) {
		<-out.opened
		out.env.Log.Debug("flow ended", "app", out.Process.App.String(), "backend", uint64(out.Backend), "node", uint64(out.node), "err", err)
		out.shutDown(err)
		out.bridge.owner.Leaves.MarkUnsent(out.Process, nil)
		if chans.Sleep(ctx, out.bridge.reopenings.delayAfter(out.Backend, err)) {
			out.unregister()
			out.env.BackendChanged(out.Process.App, out.Backend)
		}
	})
}

// shutDown closes the flow. It closes the rooms' paths first, so that no client sends into a closed flow.
func (out *Outbound) shutDown(err error) {
	out.updateRooms()
	out.near.FlushNow()
	out.flow.Close()
	out.near.Fail(err)
	_ = out.flow.memory.Close()
	close(out.done)
	out.env.Stats.OutboundFlows.Add(-1)
}

func (out *Outbound) unregister() {
	b := out.bridge
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.outbound[out.Backend] == out {
		delete(b.outbound, out.Backend)
	}
}

// Rooms returns a snapshot of the rooms that use the flow.
func (out *Outbound) Rooms() (rooms []*room.Room) {
	out.mu.Lock()
	defer out.mu.Unlock()
	for _, p := range out.paths {
		rooms = append(rooms, p.room)
	}
	return rooms
}

func (out *Outbound) updateRooms() {
	for _, r := range out.Rooms() {
		r.Update(nil)
	}
}

// sweep records whether the peer is reachable, releases unused rooms, and closes the flow if it is idle.
func (out *Outbound) sweep(unreachable bool) {
	out.expireWait()
	if out.peerUnreachable.Swap(unreachable) != unreachable {
		out.updateRooms()
	}
	out.mu.Lock()
	leaving, used := maps.Clone(out.pendingReleases), len(out.paths) > 0
	out.mu.Unlock()
	for id, epoch := range leaving {
		out.leaveIfUnused(id, epoch)
	}
	out.near.Flush()

	b := out.bridge
	b.mu.Lock()
	if used {
		out.lastUsed = time.Now()
	}
	idle := time.Since(out.lastUsed) > idleTimeout && b.outbound[out.Backend] == out
	if idle {
		delete(b.outbound, out.Backend)
	}
	b.mu.Unlock()
	if idle {
		out.close()
	}
}

// leaveIfUnused tells the owner node to release a room that no longer has a path on this flow. If the room still has queued
// frames, the next sweep tries again.
func (out *Outbound) leaveIfUnused(id wire.RoomID, epoch wire.Epoch) {
	out.mu.Lock()
	defer out.mu.Unlock()
	if out.paths[id] != nil || out.state.Load() != flowOpen || out.near.Leave(id, epoch) {
		delete(out.pendingReleases, id)
	} else {
		out.pendingReleases[id] = epoch
	}
}

// path is one room on an Outbound flow. It implements room.Path.
type path struct {
	out      *Outbound
	room     *room.Room
	row      room.Row
	downlink room.Downlink
	channels map[*channel]struct{}
	rejected bool // the peer has replied NOT_OWNER
	draining bool // the clients' messages wait, because the room is moving
	closed   atomic.Bool
}

// Path returns a path from r to its backend on a peer, or nil if no flow is available. The caller must hold r's lock.
func (b *Bridge) Path(r *room.Room, row room.Row) room.Path {
	out := b.Connect(row.Backend)
	if out == nil {
		return nil
	}
	out.mu.Lock()
	defer out.mu.Unlock()
	p := &path{out: out, room: r, row: row, channels: make(map[*channel]struct{})}
	p.downlink = room.Downlink{Downlink: out.near.Downlink(r.ID, row.Epoch), Conn: out.near}
	out.paths[r.ID] = p
	// Send pending leave notifications first. Each one briefly reopens an old session, which would otherwise displace the
	// same client's new session.
	if out.protocol.Traits().Sessions {
		b.owner.Leaves.SendUnsent(out.Process, &r.ID, owner.TunnelID{Backend: out.Backend, Gen: row.Gen}, func(s *tunnel.Session) {
			owner.CloseLate(out.near.Downlink(s.Room, s.Epoch), row.Gen, out.addChannel(s.Room, nil), s)
			r.FlushLater(out.near)
		})
	}
	return p
}

func (p *path) Ready() bool { return !p.out.peerUnreachable.Load() }

func (p *path) Isolation() *room.Isolator { return p.out.isolation }

func (p *path) StreamsBodies() bool { return p.out.level >= placement.UploadsLevel }

func (p *path) ShuttingDown() bool { return p.out.shuttingDown.Load() }

// Stale implements room.Path. If the room's row changes, the path stays valid while the owner node is reachable, so that
// the backend's last messages arrive. The owner node then ends the path with NOT_OWNER.
func (p *path) Stale(row room.Row) bool {
	return p.rejected || p.out.state.Load() != flowOpen || !p.Ready() && !row.Assigns(p.row.Backend, p.row.Epoch)
}

func (p *path) Open(e room.Endpoint, previous room.Channel) room.Channel {
	out, info := p.out, e.Description()
	c := &channel{path: p, client: e, info: info, next: info.Next}
	s, isSession := e.(*room.Session)
	if old, ok := previous.(*channel); isSession && (!ok || old.path.out.node != out.node) {
		s.OwnerChanged()
	}
	c.number = out.addChannel(p.room.ID, c)
	p.channels[c] = struct{}{}
	info.Channel, info.Gen = c.number, wire.Gen(out.gen.Load())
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
		if c.ready.Swap(false) || out.state.Load() == flowBroken { // a broken flow may also have lost messages to a paused session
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

// Close implements room.Channel.
func (c *channel) Close(code wire.Code) {
	out := c.path.out
	switch {
	case !c.remove():
	case c.path.closed.Load() || out.state.Load() != flowOpen:
		if code != wire.CodeAbnormal { // otherwise the backend ends the session if the client does not resume it
			out.bridge.owner.Leaves.Later(c.path.room, out.Process, c.info)
		}
	default: // the owner node needs a CLOSE for every session, even if the user has other sessions
		out.protocol.Leave(out.Process, c.info, owner.TunnelID{Backend: out.Backend, Gen: wire.Gen(out.gen.Load())})
		c.sendClose(code)
	}
}

func (c *channel) sendClose(code wire.Code) {
	c.path.downlink.Close(c.info, c.next, code)
	c.path.room.FlushLater(c.path.downlink.Conn)
}

// Discard implements room.Channel.
func (c *channel) Discard() {
	if out := c.path.out; c.remove() {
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

// SendLeaves implements owner.Remote.
func (b *Bridge) SendLeaves(entry *placement.Backend, sessions []tunnel.Session) {
	if len(sessions) == 0 {
		return
	}
	if out := b.Connect(entry.ID); out != nil {
		for _, s := range sessions {
			out.mu.Lock() // keeps leaveIfUnused from ending the downlink between OPEN and CLOSE
			owner.CloseLate(out.near.Downlink(s.Room, s.Epoch), entry.Gen, out.addChannel(s.Room, nil), &s)
			out.pendingReleases[s.Room] = s.Epoch
			out.mu.Unlock()
		}
		out.near.Flush()
	}
}
