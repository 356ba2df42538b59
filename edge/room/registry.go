package room

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/crashes"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	shardBits = 6
	// maxPlacements is the maximum number of concurrent placements per app. The limit keeps one app's failover from delaying
	// other apps.
	maxPlacements = 64
	maxDenied     = 100_000
	burstSeconds  = 4
)

// Backends connects rooms to backends. Callers hold the room's lock.
type Backends interface {
	// Path returns a path to the backend in row. If it returns nil, the room retries when the app's backends change.
	Path(r *Room, row Row) Path
	// RoomRemoved is called when an idle room is removed from the registry.
	RoomRemoved(key Key, row Row)
}

// A Subscriber is notified when the backends of an app change.
type Subscriber interface {
	// BackendsChanged is called after a backend of the app attaches, detaches, moves or is marked as gone.
	BackendsChanged()
}

// Registry has the rooms of a node. It is safe for concurrent use.
type Registry struct {
	// OnHold receives each wait for a backend, as edge.Deps.OnHold describes. It may be nil.
	OnHold   func(Hold)
	InFlight InFlightLog // finds a message that crashes backends which cannot be traced
	Spare    SpareRooms
	Crashes  crashes.Log
	Versions Versions

	env        *env.Env
	backends   Backends
	shards     [1 << shardBits]shard
	lastConn   atomic.Uint64
	denied     env.Expiring[Key, struct{}]
	agentModes env.Expiring[agentPath, wire.AgentMode]
	lingering  sync.Map // maps each *Room that lingers to the time since when
	rejections rejections

	leaseWasMissing atomic.Bool // a room may be waiting for this node's lease

	// These buckets limit the rate of joins to rooms that are not in the table, because each such join costs a commit.
	perAddr ratelimit.AddrBuckets
	perUser *ratelimit.Buckets[appUser]
	perApp  *ratelimit.Buckets[wire.AppID]

	mu      sync.Mutex
	waiting map[wire.AppID]*waitList
}

type shard struct {
	mu    sync.Mutex
	rooms map[Key]*Room
}

type appUser struct {
	app  wire.AppID
	user string
}

type waitList struct {
	subscribers map[Subscriber]struct{}
	placements  chan struct{} // semaphore that enforces maxPlacements
}

// NewRegistry returns an empty Registry.
func NewRegistry(e *env.Env, backends Backends) *Registry {
	rate := e.Config.UnknownRate
	g := &Registry{
		env:      e,
		backends: backends,
		perAddr:  ratelimit.NewAddrBuckets(rate.PerAddr, int(burstSeconds*rate.PerAddr)),
		perUser:  ratelimit.NewBuckets[appUser](rate.PerUser, int(burstSeconds*rate.PerUser)),
		perApp:   ratelimit.NewBuckets[wire.AppID](rate.PerApp, int(burstSeconds*rate.PerApp)),
		waiting:  make(map[wire.AppID]*waitList),
	}
	g.InFlight.init(e)
	g.Versions.init(e)
	g.Spare = SpareRooms{table: e.Table, taken: make(map[wire.AppID]*ratelimit.Tally)}
	g.Crashes.Backends, g.Crashes.OnAccused = tableBackends{e}, g.logAccused
	g.denied.Limit, g.agentModes.Limit = maxDenied, maxAgentModes
	g.denied.ShareBy(e, func(k Key) wire.AppID { return k.App })
	g.agentModes.ShareBy(e, func(p agentPath) wire.AppID { return p.app })
	for i := range g.shards {
		g.shards[i].rooms = make(map[Key]*Room)
	}
	return g
}

func (g *Registry) shard(key Key) *shard {
	hash := uint64(key.ID) * 0x9E3779B97F4A7C15 // Fibonacci hashing spreads consecutive IDs
	return &g.shards[hash>>(64-shardBits)]
}

// Row looks up a room in the table.
func (g *Registry) Row(key Key) Row {
	row, _ := g.env.Table.Lookup(key.App, key.ID)
	return Row(row)
}

// Update is like Room.Update, but creates the room if necessary.
func (g *Registry) Update(key Key, change func(r *Room)) {
	for {
		r := g.findOrCreate(key)
		r.Lock()
		if !r.removed {
			r.updateAndUnlock(func() { change(r) })
			return
		}
		r.Unlock()
	}
}

func (g *Registry) findOrCreate(key Key) *Room {
	sh := g.shard(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.rooms[key] == nil {
		sh.rooms[key] = &Room{Key: key, env: g.env, permit: g.env.Permit(key.App), registry: g}
	}
	return sh.rooms[key]
}

// Find returns the room with the given key, or nil.
func (g *Registry) Find(key Key) *Room {
	sh := g.shard(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.rooms[key]
}

// All returns a snapshot of the rooms.
func (g *Registry) All() (all []*Room) {
	for i := range g.shards {
		sh := &g.shards[i]
		sh.mu.Lock()
		all = slices.AppendSeq(all, maps.Values(sh.rooms))
		sh.mu.Unlock()
	}
	return all
}

func (g *Registry) remove(r *Room, row Row) {
	r.removed = true
	g.backends.RoomRemoved(r.Key, row)
	sh := g.shard(r.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	delete(sh.rooms, r.Key)
}

// Deny makes Join reject the room's clients with wire.CodeRoomNotFound until Config.DeniedTTL has passed.
func (g *Registry) Deny(key Key) { g.denied.Add(key, struct{}{}, g.env.Config.DeniedTTL) }

// Sweep deletes the expired entries of the registry's tables. It also applies changes of the node's lease.
func (g *Registry) Sweep() {
	g.sweepLease()
	g.endLingering()
	g.denied.Sweep()
	g.InFlight.sweep()
	g.Crashes.Sweep(time.Now())
	g.agentModes.Sweep()
	g.Versions.sweep()
	g.env.VersionUse.Sweep()
}

// Subscribe registers s for changes to the app's backends.
func (g *Registry) Subscribe(app wire.AppID, s Subscriber) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.waiting[app] == nil {
		g.waiting[app] = &waitList{make(map[Subscriber]struct{}), make(chan struct{}, maxPlacements)}
	}
	g.waiting[app].subscribers[s] = struct{}{}
}

// Unsubscribe stops notifying s. The caller must have subscribed s to the app.
func (g *Registry) Unsubscribe(app wire.AppID, s Subscriber) {
	g.mu.Lock()
	defer g.mu.Unlock()
	subscribers := g.waiting[app].subscribers
	delete(subscribers, s)
	if len(subscribers) == 0 {
		delete(g.waiting, app)
	}
}

// Subscribers returns a snapshot of the app's subscribers: the rooms and Create calls that are waiting for a backend.
func (g *Registry) Subscribers(app wire.AppID) []Subscriber {
	g.mu.Lock()
	defer g.mu.Unlock()
	if list := g.waiting[app]; list != nil {
		return slices.Collect(maps.Keys(list.subscribers))
	}
	return nil
}

// placementSlots returns the semaphore that limits an app's concurrent placements. The app must have a subscriber.
func (g *Registry) placementSlots(app wire.AppID) chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waiting[app].placements
}
