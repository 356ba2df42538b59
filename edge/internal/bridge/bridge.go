// Package bridge connects the sessions of one node to the backends of another. It is the only part of the router that talks to
// other nodes.
//
// The client's node opens an [Outbound] flow to the owner node, and offers it to rooms as a room.Path. The owner node accepts it
// as an [Inbound] flow, and adds each session to an owner.HostedRoom. Flows use native frames, whatever the backend speaks. A broadcast
// crosses a flow once, and no frame takes more than one hop.
//
// The bridge never trusts a peer's view of the table. If the owner node's table lags behind the peer's, the peer's request
// waits. If the table contradicts the request, the owner node replies NOT_OWNER and the room retries with backoff.
//
// # Parts
//
//   - On the client's node, outbound.go has a flow's lifecycle and its frames, and path.go has the rooms and sessions on that flow.
//     reopenings (reopen.go) spaces the replacements of a broken flow, and linksAhead (ahead.go) opens links before a flow needs them.
//   - On the owner node, inbound.go forwards a flow's messages, and remote.go has the peer's rooms and sessions. What cannot pass
//     at once waits in a room's backlog (backlog.go).
//   - create.go and move.go each have both ends of one exchange.
//   - notice.go has the messages outside any flow. The notices of wait.go tell a flow's announcedWaits why its rooms wait.
//   - gatedFlow and postponed (lease.go) stop an app's frames while the node has no permit for it.
//
// # Locking
//
// The lock of a room.Room guards the room's paths, channels and remote sessions. Code may take the package's other locks while
// holding a room's lock, but never the reverse.
//
// # Goroutines
//
// Link readers call rooms and tunnels directly. Background goroutines drain backlogs, clean up ended flows, run deferred
// flushes and wait for the node's lease. The router's Env owns these goroutines.
package bridge

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/internal/link"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// unreachableAfter is how long a link must be disconnected before its peer counts as unreachable.
	unreachableAfter = time.Second
	probeTimeout     = time.Second
)

var errCut = errors.New("flow exceeded its queue limit")

// Deps has the functions with which a Bridge dials its peers, and asks them whether a backend's tunnel is alive.
type Deps struct {
	// Dial connects to a peer. If it is nil, the node has no peers.
	Dial func(ctx context.Context, to wire.LeaseID) (net.Conn, error)
	// DialBeside connects to a peer on the path of a connection that Dial has returned. If it is nil, Dial is used.
	DialBeside func(ctx context.Context, to wire.LeaseID, main net.Conn) (net.Conn, error)
	// Probe asks a peer whether a backend's tunnel there is alive. If it is nil, no tunnel on a peer counts as alive.
	Probe func(ctx context.Context, node wire.LeaseID, backend wire.BackendID, gen wire.Gen) (alive bool, err error)
}

// Bridge has a node's links to its peers, and the flows on them in both directions. It also sends and receives the notices between nodes.
// It implements owner.Remote and is safe for concurrent use.
type Bridge struct {
	// Links carries the flows and notices. It never changes.
	Links *link.Links
	// OnNotice handles the notices of other kinds than the bridge's own. It must be set before the Bridge is used.
	OnNotice func(from wire.LeaseID, notice []byte)

	// These fields, the Bridge's dependencies and the node's name, never change.
	env   *env.Env
	deps  Deps
	rooms *room.Registry
	owner *owner.Owner
	name  string // this node's name, which stays the same across leases

	leases []wire.LeaseID // the peers at the last call of NodesChanged; only NodesChanged uses it
	ahead  linksAhead

	// These parts track peers, inbound flows and what waits on them. Each is safe for concurrent use.
	peersChanged chans.Signal // signaled at each lease change, receipt or call of OnNotice
	dueReceipts  sync.Map     // set of each receiptKey that AwaitCrashReceipts waits for
	inbound      sync.Map     // set of each *Inbound that has not ended
	postponed    postponed    // the events of flows that wait for this node's lease
	reopenings   reopenings   // the delay before a broken flow is replaced

	mu          sync.Mutex
	outbound    map[wire.BackendID]*Outbound // a broken flow stays until it may be replaced
	unreachable []wire.LeaseID               // the peers that the last Sweep found unreachable
}

// New returns a Bridge without flows, and sets up its Links to accept the peers' flows and notices. The caller must call Links.Run.
func New(e *env.Env, rooms *room.Registry, o *owner.Owner, deps Deps) *Bridge {
	self, _ := e.Table.Lease(e.Node)
	b := &Bridge{
		env: e, deps: deps, rooms: rooms, owner: o, name: self.Node, postponed: postponed{env: e},
		outbound: make(map[wire.BackendID]*Outbound),
	}
	b.leases = b.peers()

	dial := deps.Dial
	if dial == nil {
		dial = func(context.Context, wire.LeaseID) (net.Conn, error) { return nil, net.ErrClosed }
	}
	accept := func(from wire.LeaseID, backend wire.BackendID, gen wire.Gen, flow *link.Flow) link.Receiver {
		in := b.Accept(from, backend, gen, flow)
		return &gatedFlow{flowReceiver: in, permit: in.permit, later: &b.postponed}
	}
	b.Links = link.New(link.Default(), link.Deps{
		Self: e.Node, Dial: dial, DialBeside: deps.DialBeside, Accept: accept, OnNotice: b.receiveNotice,
		SharesRegion: b.sharesRegion, OnStale: e.Tunnel.Counters.CountStale, Memory: e.Memory, Log: e.Log,
	})

	b.Links.SetPeers(len(b.leases))
	b.ahead = linksAhead{links: b.Links, table: e.Table, view: b}
	return b
}

// IsPeer reports whether a lease is valid and belongs to another node. An earlier lease of this node is no peer, and without Deps.Dial
// there are none.
func (b *Bridge) IsPeer(node wire.LeaseID) bool {
	if b.deps.Dial == nil || node == b.env.Node {
		return false
	}
	lease, valid := b.env.Table.Lease(node)
	return valid && lease.Node != b.name
}

func (b *Bridge) peers() (peers []wire.LeaseID) {
	for _, lease := range b.env.Table.Leases() {
		if b.IsPeer(lease.ID) {
			peers = append(peers, lease.ID)
		}
	}
	return peers
}

func (b *Bridge) sharesRegion(node wire.LeaseID) bool {
	self, _ := b.env.Table.Lease(b.env.Node)
	peer, _ := b.env.Table.Lease(node)
	return peer.Region == self.Region
}

// IsOnlyNode reports whether this node has no peers.
func (b *Bridge) IsOnlyNode() bool { return len(b.peers()) == 0 }

// Probe asks a backend's owner node whether the backend's tunnel is alive. If no reply comes within probeTimeout, it returns false.
func (b *Bridge) Probe(ctx context.Context, entry *placement.Backend) bool {
	alive, err := b.probe(ctx, entry)
	return err == nil && alive
}

// MayRespond asks a backend's owner node whether the backend's tunnel is alive. Without a reply, it reports whether that node is reachable,
// because a probe needs a direct connection, and so fails where a third node relays the link.
func (b *Bridge) MayRespond(ctx context.Context, entry *placement.Backend) bool {
	alive, err := b.probe(ctx, entry)
	if err != nil {
		return b.Reachable(entry)
	}
	return alive
}

func (b *Bridge) probe(ctx context.Context, entry *placement.Backend) (alive bool, err error) {
	if b.deps.Probe == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return b.deps.Probe(ctx, entry.Node, entry.ID, entry.Gen)
}

// Reachable reports whether a backend's owner node is a peer that the last Sweep did not find unreachable. It returns false if this node
// has a flow to the backend that has ended or leads to another node.
func (b *Bridge) Reachable(entry *placement.Backend) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if out := b.outbound[entry.ID]; out != nil && !out.isOpenTo(entry.Node) {
		return false
	}
	return b.IsPeer(entry.Node) && !slices.Contains(b.unreachable, entry.Node)
}

// AnnounceShutdown tells each peer with a flow to a backend of this node that the backend is shutting down.
func (b *Bridge) AnnounceShutdown(id wire.BackendID) {
	for _, in := range b.Inbound() {
		if in.target.Backend == id {
			in.far.AnnounceShutdown()
		}
	}
}

// HasQueued reports whether bytes from a backend of this node are still queued for a peer.
func (b *Bridge) HasQueued(id wire.BackendID) bool {
	return slices.ContainsFunc(b.Inbound(), func(in *Inbound) bool {
		_, toPeer := in.QueuedBytes()
		return in.target.Backend == id && toPeer > 0
	})
}

// UnreachablePeers returns the peers that this node needs, but whose link has been disconnected for unreachableAfter.
func (b *Bridge) UnreachablePeers() []wire.LeaseID { return b.Links.Unreachable(unreachableAfter) }

// NodesChanged rereads the peers from the table, and closes the links to those that no longer have a lease. It passes the change on to
// Links and linksAhead, and wakes the goroutines that wait for a change of peers. It is not safe for concurrent use.
func (b *Bridge) NodesChanged() {
	current := b.peers()
	for _, node := range b.leases {
		if !slices.Contains(current, node) {
			b.Links.End(node)
		}
	}
	b.leases = current
	b.Links.SetPeers(len(current))
	b.ahead.peersChanged()
	b.peersChanged.Broadcast()
}

// Sweep closes idle flows, and the unreachable links to peers whose lease has ended. It also opens links to other regions in advance,
// records which peers are unreachable, expires the flows' wait reasons, and rechecks the rooms that peers are creating. The router calls
// Sweep once per second.
func (b *Bridge) Sweep() {
	b.ahead.sweep()

	unreachable := b.UnreachablePeers()
	for _, node := range unreachable {
		if !b.IsPeer(node) {
			b.Links.End(node) // the link was opened after the lease had ended
		}
	}
	b.mu.Lock()
	b.unreachable = unreachable
	b.mu.Unlock()

	for _, out := range b.Outbound() {
		out.sweep(slices.Contains(unreachable, out.node))
	}
}

// Find returns this node's outbound flow to a backend on a peer, even a broken one, or nil if there is none. It opens no flow.
func (b *Bridge) Find(id wire.BackendID) *Outbound {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.outbound[id]
}

// Outbound returns a snapshot of the flows to peers.
func (b *Bridge) Outbound() []*Outbound {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Values(b.outbound))
}

// Inbound returns a snapshot of the flows from peers.
func (b *Bridge) Inbound() (flows []*Inbound) {
	for in := range b.inbound.Range {
		flows = append(flows, in.(*Inbound))
	}
	return flows
}

// Flow is the part of link.Flow that the bridge uses.
type Flow interface {
	Send(batch []byte) error
	Pending() int
	Connected() bool
	Close()
}

// meteredFlow is a tunnel.Carrier that counts its queued bytes against an app's memory budget.
type meteredFlow struct {
	Flow
	memory *memory.StandaloneAccount
}

// newMeteredFlow wraps a flow together with a new account in the memory budget, and returns the wrapper. The budget calls cut if it must
// close the flow to free memory.
func (b *Bridge) newMeteredFlow(flow Flow, cut func()) meteredFlow {
	return meteredFlow{flow, b.env.Memory.Account(cut)}
}

func (f meteredFlow) Charge(n int) { f.memory.Charge(n) }
