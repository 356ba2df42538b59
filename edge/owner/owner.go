// Package owner serves the backends that have a tunnel to this node.
//
// It accepts and registers tunnels, and starts a grace period when a tunnel breaks. It also confirms or removes table rows.
// A [Host] connects one room to its backend's [Tunnel]. Each session in the room is a [Member], whichever node its client is on.
// [Leaves] notifies a backend of the sessions that ended while it was unreachable. [Owner.Move] moves a room to another backend.
// [Creations] holds a new room until its backend has accepted it. The package also records the region of each room's players, and for
// apps that allow it, finds the rooms that should follow them.
//
// What differs between kinds of backends lies behind [Protocol].
//
// The package never chooses a backend, and never trusts an epoch that the table does not confirm. It reaches other nodes only
// through the interfaces [Remote], [Client] and [Audience].
//
// The lock of a room.Room guards its Host and sessions. Code may take the package's other locks while holding a room's lock, but
// never the reverse.
//
// Each tunnel has one goroutine. Other goroutines wait for grace periods to expire and proposals to commit. The router's Env
// owns all of these goroutines.
package owner

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/crashes"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// Remote gives an Owner access to peers and to the backends attached to them.
type Remote interface {
	// IsPeer reports whether a lease is valid and belongs to another node.
	IsPeer(node wire.LeaseID) bool
	// IsOnlyNode reports whether this node has no peers.
	IsOnlyNode() bool
	// Probe reports whether the tunnel of a backend on another node is alive.
	Probe(ctx context.Context, entry *placement.Backend) bool
	// MayRespond is like Probe, but also returns true if the probe gets no answer while messages reach the backend's node.
	MayRespond(ctx context.Context, entry *placement.Backend) bool
	// Reachable reports whether SendLeaves can currently reach a backend.
	Reachable(entry *placement.Backend) bool
	// SendLeaves reports ended sessions to a backend on another node.
	SendLeaves(entry *placement.Backend, sessions []tunnel.Session)
	// HasQueued reports whether messages of a backend on this node wait for space on a link.
	HasQueued(id wire.BackendID) bool
	// AnnounceShutdown notifies peers that a backend on this node is shutting down.
	AnnounceShutdown(id wire.BackendID)
	// AnnounceInFlight sends all peers the messages that a backend had not acknowledged when its tunnel ended.
	AnnounceInFlight(app wire.AppID, id wire.BackendID, report []room.InFlight)
	// AnnounceCrash sends all peers a report for their crashes.Log.
	AnnounceCrash(report crashes.Report)
}

// TunnelID identifies one tunnel of a backend across the cluster.
type TunnelID struct {
	Backend wire.BackendID
	Gen     wire.Gen
}

// Process identifies a backend process by app, name and incarnation. Unlike the backend ID, the Process value stays the same
// if the backend reconnects after its grace period.
type Process struct {
	App         wire.AppID
	Name        string
	Native      bool
	Incarnation [16]byte // zero unless Native is set
}

// ProcessOf returns the process identity of a backend in the table.
func ProcessOf(entry *placement.Backend) Process {
	return Process{entry.App, entry.BackendName, entry.Native, entry.Incarnation}
}

// Owner holds the backends of this node. It is safe for concurrent use.
type Owner struct {
	// Remote, Legacy and RoomsEnd must be set before the Owner is used.
	Remote Remote
	// Legacy is the Protocol of the backends that are not native.
	Legacy Protocol
	// RoomsEnd reports whether an app's rooms end with their backend, so that no other backend can run them.
	RoomsEnd func(wire.AppID) bool
	// OnAttached, if set, is called with the ID of each backend that attaches.
	OnAttached func(wire.BackendID)
	// Follow, if set, moves a room to a backend in another region. It returns ErrNoTarget if the region has none.
	Follow func(context.Context, FollowRequest) error
	// Targets, if set, lets a room leave a backend that cannot load or commit it.
	Targets   Targets
	Leaves    Leaves
	Creations Creations

	env            *env.Env
	rooms          *room.Registry
	lastSerial     atomic.Uint64
	withoutLeaseAt atomic.Pointer[time.Time] // the last Sweep at which this node had no lease

	handovers *handovers
	players   playerRegions
	regions   regionMemory

	unregistered    ratelimit.HalfOpen[net.Conn]
	appTunnels      ratelimit.Quota[wire.AppID]
	addrTunnels     ratelimit.Quota[netip.Prefix]
	unlistedTunnels ratelimit.Quota[struct{}] // of all unlisted apps together
	registrations   *ratelimit.Buckets[wire.AppID]
	registering     ratelimit.Quota[Process]    // registrations being committed
	proposing       ratelimit.Quota[proposal]   // row changes being committed
	following       ratelimit.Quota[wire.AppID] // apps with a running check of followPlayers

	mu        sync.Mutex
	backends  map[wire.BackendID]*backend
	conns     map[tunnel.Tunnel]struct{}
	tentative map[room.Key]time.Time // when each unused tentative row expires
}

// New returns an Owner with no backends.
func New(e *env.Env, rooms *room.Registry) *Owner {
	o := &Owner{
		env:           e,
		rooms:         rooms,
		handovers:     newHandovers(),
		registrations: ratelimit.NewBuckets[wire.AppID](registerRate, 2*max(e.Config.TunnelsPerApp, 2*registerRate)),
		backends:      make(map[wire.BackendID]*backend),
		conns:         make(map[tunnel.Tunnel]struct{}),
		tentative:     make(map[room.Key]time.Time),
	}
	o.handovers.tried.ShareBy(e, func(k room.Key) wire.AppID { return k.App })
	o.Leaves.owner, o.Leaves.ledgers = o, make(map[Process]*ledger)
	o.Creations.owner, o.Creations.entries = o, make(map[assignment]*creation)
	o.players.owner = o
	return o
}

// Sweep expires unused tentative rows, retries pending leave notifications and starts missing grace periods. It also
// lets rooms follow their players. The router calls it once per second.
func (o *Owner) Sweep() {
	if !o.env.Lease.Held() {
		o.withoutLeaseAt.Store(new(time.Now()))
	}
	o.expireTentativeRows()
	o.startMissingGraces()
	o.followPlayers()
	o.players.sweep()
	o.Creations.sweep()
	o.Leaves.sweep()
	o.handovers.sweep()
	for _, b := range o.allBackends() {
		b.departed.Sweep()
		if t := b.tunnel.Load(); t != nil {
			t.alarms.sweep(t.isAssigned)
			t.tracer.sweep()
			t.fillStore()
		}
	}
}

// Conns returns the tunnel connections that have sent a valid registration.
func (o *Owner) Conns() []tunnel.Tunnel {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.conns))
}

// Tunnel returns the backend's current tunnel to this node, or nil.
func (o *Owner) Tunnel(id wire.BackendID) *Tunnel {
	if b := o.find(id); b != nil {
		return b.tunnel.Load()
	}
	return nil
}

// Rooms returns the rooms that this node hosted rooms for a backend.
func (o *Owner) Rooms(id wire.BackendID) (rooms []*room.Room) {
	if b := o.find(id); b != nil {
		for _, h := range b.allRooms() {
			rooms = append(rooms, h.room)
		}
	}
	return rooms
}

// Backends returns the IDs of the backends that have attached to this node and are not gone.
func (o *Owner) Backends() []wire.BackendID {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.backends))
}

func (o *Owner) allBackends() []*backend {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Values(o.backends))
}

// Tunnels returns the current tunnel of each backend that has one to this node.
func (o *Owner) Tunnels() (tunnels []*Tunnel) {
	for _, b := range o.allBackends() {
		if t := b.tunnel.Load(); t != nil {
			tunnels = append(tunnels, t)
		}
	}
	return tunnels
}

func (o *Owner) find(id wire.BackendID) *backend {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.backends[id]
}

// findOrAdd returns or creates the state of a backend. It returns nil if the backend is gone. It reads the table under o.mu
// to avoid recreating a backend that Reconcile has just removed.
func (o *Owner) findOrAdd(id wire.BackendID) *backend {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.backends[id] == nil {
		if entry, ok := o.env.LiveBackend(id); ok {
			p := ProcessOf(&entry)
			b := &backend{Process: p, protocol: o.ProtocolOf(p), owner: o, id: id, rooms: make(map[wire.RoomID]*HostedRoom)}
			b.Traits, b.departed.Limit, o.backends[id] = b.protocol.Traits(), maxDeparted, b
		}
	}
	return o.backends[id]
}

func (o *Owner) lookupProcess(p Process) (placement.Backend, bool) {
	entry, ok := o.env.Table.BackendByName(p.App, p.Name, p.Native, p.Incarnation)
	return entry, ok && !entry.Gone
}
