// Package owner serves the backends that have a tunnel to this node.
//
// Four types carry the messages. The [Owner] (owner.go) connects the parts below. A [Tunnel] (tunnel.go) is one connection of a
// backend (backend.go). A [HostedRoom] (hosted_room.go) connects one room to that tunnel, and each session or request in it is a
// [HostedSession] (hosted_session.go, request.go), whichever node its client is on. message.go is the path between them.
//
// A node has one of each of these parts:
//   - backendSet (backend_set.go) has the backends that have attached.
//   - registrar (listen.go, register.go) accepts tunnels within their limits (tunnel_limits.go), and chooses their region (region.go).
//     It closes them when their secret is removed (revoke.go).
//   - graceKeeper (graces.go) ends a backend that does not return. For a silent one, it first waits for replacementSearch (silence.go).
//   - rowKeeper (rows.go) confirms tentative rows, and removes unused ones.
//   - [Creations] (creations.go) lets a new room wait until its backend has accepted it (create.go).
//   - mover (move.go) moves a room to another backend, through the states of move_state.go. It also starts a move after a failure
//     (move_failure.go), and receives rooms (handover.go, arrival.go).
//   - unstartedMover (move_unstarted.go) moves a room whose process has failed to start, at its agent's request (starts.go).
//   - [Leaves] (leaves.go) notifies a backend of the sessions that ended while it was unreachable.
//   - [Faults] (faults.go) knows the rooms that their backends cannot load or commit.
//   - waitReporter (waits.go) says why rooms wait.
//   - crashReports (crash_reports.go) tells all nodes which rooms crash their backends.
//   - playerRegions (players_region.go) records the region of each room's players, and follower (follow.go) moves rooms there.
//
// Each tunnel has one of each of the following parts, which see the tunnel only as a backendConn (backend_conn.go):
//   - reminders (reminders.go) keeps the table's reminders in step with the rooms' alarms.
//   - postRelay (posts.go) passes the rooms' posts to their targets.
//   - fetchRelay (fetches.go) passes the rooms' HTTP requests to other rooms.
//   - releaser (release.go) removes the rows of unloaded rooms.
//   - failureReports (failures.go) commits the failures of handlers.
//   - stopper (stopper.go) prepares a planned end. Like a move, it waits for requests with a requestWaiter (request_waiter.go), by
//     the rules of stop_time.go.
//   - tracer (tracer.go) finds a room that crashes its backends. The room's suspect call waits for its try in probation.go.
//     forecast.go covers a node that dies with the backend.
//
// What differs between kinds of backends lies behind [Protocol] (protocol.go, native.go).
//
// The package never chooses a backend, and never trusts an epoch that the table does not confirm. It reaches other nodes only
// through the interfaces [Remote], [Client] and [Audience].
//
// The lock of a room.Room guards its HostedRoom, with its sessions and its move. Code may take the package's other locks while
// holding a room's lock, but never the reverse.
//
// Each tunnel has one goroutine. Other goroutines wait for grace periods to expire and proposals to commit. The router's Env
// owns all of these goroutines.
package owner

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/protocol/crashes"
	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/placement"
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
	// MayRespond asks another node to probe one of its backends, and reports whether the backend has answered. If the call to that node
	// fails, it returns the result of Reachable.
	MayRespond(ctx context.Context, entry *placement.Backend) bool
	// Reachable reports whether SendLeaves can currently reach a backend.
	Reachable(entry *placement.Backend) bool
	// SendLeaves reports ended sessions to a backend on another node.
	SendLeaves(entry *placement.Backend, sessions []tunnel.Session)
	// HasQueued reports whether messages of a backend on this node wait for space on a link.
	HasQueued(id wire.BackendID) bool
	// AnnounceShutdown notifies peers that a backend on this node is shutting down.
	AnnounceShutdown(id wire.BackendID)
	// AnnounceCrash sends all peers a report for their crashes.Log.
	AnnounceCrash(report crashes.Report)
	// AwaitCrashReceipts waits until each peer has handled the announced report of a tunnel's end, or for the timeout.
	AwaitCrashReceipts(ctx context.Context, timeout time.Duration, id TunnelID)
	// AnnounceForecast replaces a backend's forecast in the crashes.Log of all peers.
	AnnounceForecast(forecast crashes.Report)
	// AnnounceTunnelEnd keeps the peers that run 0.8.0 from counting a tunnel's end as a crash on their own.
	AnnounceTunnelEnd(app wire.AppID, id wire.BackendID)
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

// Deps is what the router supplies to an Owner. The router sets the fields before the Owner is used, and they are constant afterwards.
type Deps struct {
	// Remote reaches the other nodes. It is required.
	Remote Remote
	// Hathora is the Protocol of the backends that are not native. It is required.
	Hathora Protocol
	// RoomsEnd reports whether an app's rooms end with their backend, so that no other backend can run them. It is required.
	RoomsEnd func(wire.AppID) bool
	// MayAttach, if set, can reject a backend whose secret is valid. It must not block.
	MayAttach func(app wire.AppID, secret wire.Secret, from netip.Addr) bool
	// IsOutdated, if set, reports whether the named backend must wait, because its host has missed a release. It must not block.
	IsOutdated func(app wire.AppID, backendName string) bool
	// OnAttached, if set, is called with the ID of each backend that attaches.
	OnAttached func(wire.BackendID)
	// OnProcess, if set, is called on a tunnel's reader with each report of an agent.
	OnProcess func(ProcessReport)
	// Follow, if set, moves a room to a backend in another region. It returns ErrNoTarget if the region has none.
	Follow func(context.Context, FollowRequest) error
	// Targets, if set, finds other backends for a room whose backend cannot load or commit it.
	Targets Targets
	// StartTargets, if set together with Targets, finds other backends for a room whose process fails to start.
	StartTargets StartTargets
	// Apps counts each open post and fetch as a request of its app. It is required.
	Apps *entrance.AppLimits
}

// Owner serves the backends of this node. It connects its parts, each of which guards its own state. It is safe for concurrent use.
type Owner struct {
	Deps

	// These parts are embedded, so their exported methods become methods of Owner.
	backendSet   // has the backends that have attached, and their tunnels
	registrar    // accepts and registers tunnels
	graceKeeper  // ends the backends that do not return
	rowKeeper    // confirms and removes rows
	mover        // moves rooms away, and receives them
	waitReporter // says why rooms wait
	crashReports // tells all nodes which rooms crash their backends

	unstartedMover // moves the rooms whose processes fail to start

	Leaves    Leaves    // the leave notifications that backends have yet to receive
	Creations Creations // the new rooms that backends have yet to accept
	Faults    Faults    // the rooms that backends cannot load or commit

	exceptions   exceptionReports  // the rooms whose code fails
	replacements replacementSearch // finds a backend that can run the rooms of a silent one
	follower     follower          // moves rooms to their players
	players      playerRegions     // records where those players are
	native       native            // the Protocol of native backends

	env        *env.Env       // constant
	rooms      *room.Registry // constant
	lastSerial atomic.Uint64  // the serial of the newest HostedSession, or 0 before the first; it only rises
}

// New returns an Owner whose parts are built and connected. It has no backends yet.
func New(e *env.Env, rooms *room.Registry) *Owner {
	o := &Owner{env: e, rooms: rooms}
	deps := &o.Deps
	backends := &o.backendSet

	o.backendSet = backendSet{env: e, newBackend: o.newBackend, byID: make(map[wire.BackendID]*backend)}
	o.registrar = registrar{
		env: e, deps: deps, backends: backends, protocolOf: o.ProtocolOf, newTunnel: o.newTunnel,
		limits: newTunnelLimits(&e.Config), authenticatedConns: newAuthenticatedConns(e),
	}
	o.replacements = replacementSearch{env: e, rooms: rooms, deps: deps, backends: backends, traitsOf: o.TraitsOf}
	o.graceKeeper = graceKeeper{
		env: e, deps: deps, backends: backends, replacements: &o.replacements, crashLog: &rooms.Crashes, isRegistering: o.registrar.isRegistering,
	}
	o.rowKeeper = rowKeeper{env: e, rooms: rooms, deps: deps, tentative: make(map[room.Key]time.Time)}
	o.mover = mover{
		env: e, rooms: rooms, deps: deps, backends: backends, hostedRoom: o.HostedRoom,
		handovers: newHandovers(), arrivals: newArrivals(), tried: newTriedBackends(e), failures: newHandlerFailures(),
	}
	o.unstartedMover = unstartedMover{&o.mover}
	o.waitReporter = waitReporter{env: e, rooms: rooms, backends: backends}
	o.crashReports = crashReports{env: e, deps: deps, log: &rooms.Crashes}

	o.Leaves = Leaves{env: e, deps: deps, backends: backends, protocolOf: o.ProtocolOf, ledgers: make(map[Process]*ledger)}
	o.Creations = Creations{env: e, rooms: rooms, rows: &o.rowKeeper, entries: make(map[assignment]*creation)}
	o.Faults.init(e)
	o.exceptions.init(e)
	o.follower = follower{env: e, deps: deps, backends: backends}
	o.players = playerRegions{env: e, backends: backends}
	o.native = native{env: e, rooms: rooms, deps: deps, leaves: &o.Leaves}
	return o
}

func (o *Owner) newBackend(entry *placement.Backend) *backend {
	p := ProcessOf(entry)
	protocol := o.ProtocolOf(p)
	return &backend{Process: p, Traits: protocol.Traits(), protocol: protocol, owner: o, id: entry.ID, rooms: make(map[wire.RoomID]*HostedRoom)}
}

// newTunnel builds the Tunnel of a registering connection, with its parts. The tunnel has no backend until Tunnel.bind.
func (o *Owner) newTunnel(p Process, reg *tunnel.Registration, conn tunnel.Tunnel, remote net.Addr) *Tunnel {
	t := &Tunnel{
		RemoteAddr: remote.String(), owner: o, named: reg.Named, maxMessage: reg.MaxMessage,
		batch: room.NewBatch(o.env, p.App),
	}
	t.backendConn = backendConn{
		Conn: conn, Version: reg.Version, env: o.env, process: p, store: reg.Store, rowOf: o.rooms.Row, ended: make(chan struct{}),
	}

	c := &t.backendConn
	t.reminders = reminders{conn: c}
	t.busyRooms = busyRooms{conn: c}
	t.postRelay.init(c, o.rooms, &o.Deps)
	t.loads = roomLoads{conn: c}
	t.fetchRelay = fetchRelay{conn: c, rooms: o.rooms, deps: &o.Deps, open: map[uint64]*relayedFetch{}}
	t.stalls = stallReports{conn: c}
	t.activity = activityQuestions{conn: c, open: map[assignment]*activityQuestion{}}
	t.checks = newCheckRelay(c)
	t.storeTerms.conn = c
	if reg.StoreHint.IsSet {
		t.storeTerms.fault = wire.StoreUnchecked
	}
	t.failures = failureReports{conn: c, inFlight: map[wire.RoomID]chan struct{}{}, recent: map[failure]bool{}}
	t.starts = startReports{tunnel: t, mover: o.unstartedMover}
	t.starts.isProven.Store(len(reg.KeptRooms) > 0)

	t.releaser = releaser{conn: c, rooms: o.rooms, rows: &o.rowKeeper, reminders: &t.reminders, failures: &t.failures}
	t.blocking.tunnel = t
	t.tracer = tracer{conn: c, reports: &o.crashReports, sessionOn: t.sessionOn}
	// A backend that brings rooms was already up before this tunnel, so its attachment starts no new probation for suspect calls.
	if len(reg.KeptRooms) == 0 {
		t.tracer.upSince = time.Now()
	}
	return t
}

// Sweep does the periodic work of the Owner's parts and tunnels. It expires unused tentative rows, starts missing grace periods, lets rooms
// follow their players, retries pending leave notifications and frees stale state. If the node holds no lease, it also records that outage
// for the grace periods. The router calls it once per second.
func (o *Owner) Sweep() {
	if !o.env.Lease.Held() {
		o.graceKeeper.noteOutage(time.Now())
	}

	o.rowKeeper.sweep()
	o.graceKeeper.startMissing()
	o.follower.sweep()
	o.players.sweep()
	o.Creations.sweep()
	o.Leaves.sweep()
	o.mover.sweep()
	o.Faults.sweep()
	o.exceptions.rooms.Sweep()

	for _, b := range o.backendSet.all() {
		if t := b.tunnel.Load(); t != nil {
			t.sweep()
		}
	}
}

// Reconcile updates a backend of this node to match the table. It removes a backend that is gone, closes a tunnel that one on another node
// has superseded, and updates the rooms. It returns false while a superseded tunnel is still closing. The router calls Reconcile again when
// that tunnel has ended.
func (o *Owner) Reconcile(id wire.BackendID) bool {
	entry, live := o.env.LiveBackend(id)
	if live {
		o.registrar.regions.note(&entry)
	}

	b := o.backendSet.find(id)
	if b == nil || live && entry.Node == o.env.Node {
		return true
	}

	if !live {
		o.removeBackend(b)
	} else if t := b.tunnel.Load(); t != nil && t.Gen < entry.Gen {
		t.Conn.Close(wire.CodeTakenOver.String())
		return false
	}
	b.updateRooms()
	return true
}

func (o *Owner) removeBackend(b *backend) {
	o.backendSet.remove(b.id)
	if t := b.tunnel.Load(); t != nil {
		t.Conn.Close(wire.CodeGoingAway.String())
	}
	o.LogGone(b.Process, b.id, len(b.allRooms()), b.shuttingDown.Load())
}

// LogGone logs that a backend is gone or has shut down, and whether its rooms move or wait because the app has no other backend. The rooms
// argument counts the backend's rooms in use on this node.
func (o *Owner) LogGone(p Process, id wire.BackendID, rooms int, hasShutDown bool) {
	end := "backend is gone"
	if hasShutDown {
		end = "backend has shut down"
	}

	result := "its rooms move"
	if len(o.env.Table.Backends(p.App)) == 0 {
		result = "its rooms wait because the app has no other backend"
	}
	o.env.Log.Info(end+", "+result, "app", p.App.String(), "backend", uint64(id), "name", p.Name, "rooms", rooms)
}

// ProtocolOf returns the Protocol that serves a backend process: the native one, or else Deps.Hathora.
func (o *Owner) ProtocolOf(p Process) Protocol {
	if p.Native {
		return &o.native
	}
	return o.Hathora
}

// TraitsOf returns what the node can expect of a backend's protocol, such as acknowledgements, epochs and heartbeats.
func (o *Owner) TraitsOf(entry *placement.Backend) Traits {
	return o.ProtocolOf(ProcessOf(entry)).Traits()
}

// ReportedAlarm returns the alarm time that a room's backend has last reported to this node in the room's current epoch, or nil.
func (o *Owner) ReportedAlarm(key room.Key) *int64 {
	row := o.rooms.Row(key)
	if t := o.Tunnel(row.Backend); t != nil {
		return t.reminders.reportedAlarm(key.ID, row.Epoch)
	}
	return nil
}

var errPanicked = errors.New("the node has run into a bug; see its log, and retry")

// try calls f and returns its error. It turns a panic into errPanicked, so that the caller undoes its work as after any other error.
func try(e *env.Env, f func() error) (err error) {
	defer e.Recover(func() { err = errPanicked })
	return f()
}
