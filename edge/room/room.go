// Package room keeps the sessions and the HTTP requests of this node's clients, grouped by room.
//
// A [Room] reaches its backend through a [Path], and each [Session] and [Request] has a [Channel] on that path. The package
// does not know whether a path leads to a tunnel on this node or to another node. While a channel is not ready, the
// client's reader blocks in [Session.Down]. The package buffers only the unacknowledged messages of clients without an SDK.
//
// Every event goes through [Room.Update], which applies the change and then calls reconcile. Only reconcile opens and closes
// paths, requests placements and removes rooms.
//
// # Locking
//
// Each room has one lock, which also guards the room's state in packages owner and bridge. Forwarding a message therefore
// needs no second lock for that state. Methods of Room and Session require the lock unless their comment says otherwise.
// Code that holds the lock only appends to in-memory queues, and defers writes with [Room.FlushLater].
//
// # Goroutines
//
// The package starts one goroutine per proposal, expired timer, resend and large broadcast. The router's Env owns them.
package room

import (
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// Key identifies a room.
type Key struct {
	App wire.AppID
	ID  wire.RoomID
}

// Row is a room's entry in the table. The zero value means that the room is not in the table.
type Row placement.Row

// Placed reports whether the row assigns the room to a live backend.
func (r Row) Placed() bool { return r.Backend != 0 && !r.Free }

// Assigns reports whether the row assigns the room to the given backend and epoch.
func (r Row) Assigns(id wire.BackendID, epoch wire.Epoch) bool {
	return r.Placed() && r.Backend == id && r.Epoch == epoch
}

// A Path connects a room to its backend for one epoch. Callers hold the room's lock.
type Path interface {
	// Ready reports whether the backend is reachable. While Ready returns false, joins wait and sessions time out after
	// Config.Hold.
	Ready() bool
	// Stale reports whether the room must replace the path.
	Stale(row Row) bool
	// Open announces a session or a request to the backend. previous is a session's last channel in the same epoch, or nil.
	Open(e Endpoint, previous Channel) Channel
	// StreamsBodies reports whether the owner node knows wire.RequestStreamed.
	StreamsBodies() bool
	// Isolation returns what serializes the resending of messages that may have crashed a previous backend.
	// The path must be ready.
	Isolation() *Isolator
	// ShuttingDown reports whether the backend has announced a graceful shutdown.
	ShuttingDown() bool
	// WaitReason returns why the backend handles no messages, if the path knows.
	WaitReason() wire.WaitReason
	// Close ends the path. Its channels stop carrying messages, but each still needs its own Close or Discard.
	Close()
}

// A HostedRoom is the room's state on the owner node. It serves the sessions of all nodes. Callers hold the room's lock.
type HostedRoom interface {
	// Stale reports whether the room is no longer assigned to its backend, or the backend has moved to another node.
	Stale(row Row) bool
	// Idle reports whether the hosted room has no hosted sessions and no local path, and is not being loaded.
	Idle() bool
	// TunnelChanged reports whether SwitchTunnel must be called, because the backend's tunnel has changed or the room was
	// frozen or unfrozen.
	TunnelChanged() bool
	// SwitchTunnel moves the sessions to the backend's current tunnel. It pauses the sessions if the backend has no tunnel.
	SwitchTunnel()
	// KickAll disconnects all of the room's clients, including clients on other nodes.
	KickAll(code wire.Code, reason string)
	// End evicts the remaining sessions and frees the hosted room.
	End()
}

// Room is this node's state for one room. It exists while the room has sessions, joins, a hosted room or a pending row change.
type Room struct {
	Key
	sync.Mutex

	// Hosted is nil unless this node is the room's owner node.
	Hosted HostedRoom

	env      *env.Env
	permit   lease.Permit
	registry *Registry
	consumer ratelimit.Consumer // see memoryConsumer
	name     string             // empty if clients address the room by ID
	removed  bool               // the room has left the registry

	joining  []newcomer // oldest first
	sessions []*Session
	requests []*Request          // the HTTP requests that have a channel
	users    map[string]*Session // head of each user's list of sessions

	path       Path // nil while the room has no backend to send to
	row        Row  // the row that the latest path was opened for
	frozen     bool // the row is being removed
	subscribed bool // the registry notifies the room of backend changes
	lingers    bool // see Linger
	placing    bool
	placeTried bool // a placement has started since the last join, and since the backends last changed

	versionRecordedFor wire.Epoch // latest epoch for which recordRequiredVersion has started a proposal

	gracefulShutdown bool // the previous path's backend announced its shutdown

	stuckSince time.Time // when the backend stopped accepting messages
	backoff    backoff
	outage     outage

	flushes  []Flusher // flushed after Update unlocks the room
	deferred []func()  // called after Update unlocks the room
}

// Update locks the room, calls the optional change function, and reconciles the room. After unlocking the room, Update runs
// the work queued by FlushLater and AfterUnlock.
func (r *Room) Update(change func()) {
	r.Lock()
	r.updateAndUnlock(change)
}

func (r *Room) updateAndUnlock(change func()) {
	defer r.unlockAndFlush()
	defer r.env.Recover(r.closeAfterPanic)
	if change != nil {
		change()
	}
	r.reconcileFully()
	r.observeOutage()
	r.setTimer()
}

func (r *Room) unlockAndFlush() {
	flushes, deferred := r.flushes, r.deferred
	r.flushes, r.deferred = nil, nil
	r.Unlock()
	for _, f := range flushes {
		r.env.CallWithRecover(f.Flush)
	}
	for _, f := range deferred {
		r.env.CallWithRecover(f)
	}
}

// closeAfterPanic closes all sessions after a panic, because the node and the backend may now disagree about which sessions exist.
func (r *Room) closeAfterPanic() {
	r.CloseAll(Refusal(wire.CodeInternal))
	if r.Hosted != nil {
		r.Hosted.KickAll(wire.CodeInternal, wire.CodeInternal.Reason())
	}
	r.reconcileFully()
	r.setTimer()
}

// FlushLater schedules f to be flushed after the current Update unlocks the room.
func (r *Room) FlushLater(f Flusher) {
	if n := len(r.flushes); n == 0 || r.flushes[n-1] != f {
		r.flushes = append(r.flushes, f)
	}
}

// AfterUnlock schedules f to run after the current Update unlocks the room.
func (r *Room) AfterUnlock(f func()) { r.deferred = append(r.deferred, f) }

// CloseAll closes the sessions of this node's clients and rejects the waiting joins.
func (r *Room) CloseAll(why *client.Refusal) {
	r.rejectJoins(why)
	r.closeSessions(why)
}

func (r *Room) closeSessions(why *client.Refusal) {
	for _, s := range slices.Clone(r.sessions) {
		s.Close(why.Code, why.Reason)
	}
	for _, q := range slices.Clone(r.requests) {
		q.end(&client.Refusal{Code: why.Code, Reason: why.Reason})
	}
}

// Freeze makes sessions and joins wait while the caller removes the room's row.
func (r *Room) Freeze() { r.frozen = true }

// Frozen reports whether the room's row is being removed.
func (r *Room) Frozen() bool { return r.frozen }

// Unfreeze resumes the sessions and joins that Freeze paused. A non-nil refusal rejects the waiting joins instead.
func (r *Room) Unfreeze(refusal *client.Refusal) {
	r.frozen = false
	if refusal != nil {
		r.rejectJoins(refusal)
	}
}

// HasClients reports whether any client of this node has joined the room or is waiting to join.
func (r *Room) HasClients() bool { return len(r.sessions)+len(r.requests)+len(r.joining) > 0 }

// SetNameFromJoin sets the room's name from an encoded wire.JoinBody, unless the room is already named.
func (r *Room) SetNameFromJoin(join []byte) {
	var body wire.JoinBody
	if r.name == "" && body.Decode(join) == nil {
		r.name = string(body.Room)
	}
}

// NameAndSessions returns the room's name and the number of its sessions on this node, or zero values if r is nil. The
// caller must not hold the room's lock.
func (r *Room) NameAndSessions() (name string, sessions int) {
	if r == nil {
		return "", 0
	}
	r.Lock()
	defer r.Unlock()
	return r.name, len(r.sessions)
}

// Refusal returns a refusal with the default reason for code.
func Refusal(code wire.Code) *client.Refusal {
	return &client.Refusal{Code: code, Reason: code.Reason()}
}
