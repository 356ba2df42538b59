package sdk

import (
	"bytes"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/loglimit"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// phase is a stage in a room's lifecycle. It only ever rises.
type phase uint8

const (
	phaseLoading   phase = iota // NewRoom or Load has not returned yet
	phaseActive                 // the room is running and survives a reconnect
	phaseSaving                 // like phaseReleasing, but the worker notifies the node, after the last commit and response
	phaseReleasing              // the node has not confirmed Release yet
	phaseGone                   // the room was evicted, and only Gone may still run
)

// flushAfter is the maximum time that a handler's output is buffered.
const flushAfter = 500 * time.Microsecond

// Room is a room on this backend, such as a match or a document. Handlers receive the same *Room until the room leaves the
// backend. Its methods are safe for concurrent use. Messages sent while no handler is running are written immediately.
type Room struct {
	// Data holds the application's state for the room. Handlers can access it without a lock.
	Data any

	b                *Backend
	id               wire.RoomID
	epoch            wire.Epoch
	previousFinished <-chan struct{} // closed when Gone has returned for the previous room with this ID

	finished chan struct{} // closed when Gone has returned
	ctx      context.Context
	cancel   context.CancelFunc

	mu            sync.Mutex
	name          string // empty if only the ID is known
	phase         phase
	att           *attachment   // nil while detached
	up            tunnel.Uplink // the room's uplink on uplinkAtt
	uplinkAtt     *attachment   // the most recent non-nil att
	sessions      map[clientKey]*Session
	pendingCloses map[clientKey]*pendingClose
	ended         endedSessions
	joining       *Session // set while the Join handler runs
	inbox         inbox

	requests requestSet
	use      roomUse
	alarm    roomAlarm
	rejoins  rejoins
	trace    *roomTrace
	deleting atomic.Bool  // Delete was called
	tickers  atomic.Int32 // calls of Every that have not stopped

	channels map[uint32]struct{} // open channels, owned by the tunnel's reader

	// Owned by the worker that runs the room's handlers.
	acceptedAt  time.Time
	wasStored   bool // the store had the room when this backend loaded it
	unsavable   unsavableSearch
	continued   loglimit.Limiter // for the failures after which the room goes on
	pendingAcks []pendingAck
	moving      bool              // the room is released for a move, so it does not rest
	commits     commit.Commits    // stored, or else commit.NoStore; the value never changes
	stored      *commit.Committer // nil without a store; the pointer never changes
}

func newRoom(b *Backend, att *attachment, id wire.RoomID, epoch wire.Epoch) *Room {
	r := &Room{
		b: b, id: id, epoch: epoch, finished: make(chan struct{}), sessions: make(map[clientKey]*Session),
		att: att, up: att.tun.Uplink(id, epoch), uplinkAtt: att, trace: att.takeTrace(id, epoch),
	}
	r.trace.room = r
	r.unsavable.room = r
	r.commits = commit.NoStore{}
	if b.cfg.Store != nil {
		r.stored = newCommitter(r)
		r.commits = r.stored
	}
	r.requests.room, r.use.room, r.alarm.room, r.alarm.reminder.room, r.rejoins.room = r, r, r, r, r
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if b.cfg.ReleaseAfter > 0 {
		r.use.start()
	}
	return r
}

// ID returns the room's ID. Clients can use its string form as the room name.
func (r *Room) ID() wire.RoomID { return r.id }

// Name returns the name that clients use for the room, such as "Café №7". A stored room keeps its name. If no client has
// used a name, Name returns the ID as a string. Code that admits users by the name must also check [Session.JoinedByID].
func (r *Room) Name() string {
	if name := r.givenName(); name != "" {
		return name
	}
	return r.id.String()
}

func (r *Room) givenName() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.name
}

// Epoch returns the number of this assignment of the room. A later backend of the room has a higher epoch, so a database can use
// the epoch as a fencing token.
func (r *Room) Epoch() wire.Epoch { return r.epoch }

// Saved returns the content that Handlers.Save last committed to BackendConfig.Store, or nil if nothing is stored. Call Saved
// only in Load or NewRoom.
func (r *Room) Saved() []byte { return bytes.Clone(r.commits.Saved()) }

// Context returns a context that is canceled when the room leaves this backend, before Handlers.Gone is called. A broken
// tunnel does not cancel the context. If the room moves while the tunnel is down, the context is canceled when the backend
// reconnects.
func (r *Room) Context() context.Context { return r.ctx }

// Do runs f and waits for it to return. f never runs concurrently with the room's handlers, so it needs no lock. Use Do from
// timers and other goroutines. Calling Do from one of the room's handlers deadlocks.
//
// Do blocks while the backend has no lease, for example while its tunnel is down.
//
// If the room has left this backend, Do returns [ErrGone] without running f. If f panics, Do releases the room and returns
// [ErrGone], or another error if Handlers.Error lets the room go on.
func (r *Room) Do(f func()) error {
	done := make(chan error, 1)
	if !r.post(event{kind: evDo, do: f, done: done}) {
		return ErrGone
	}
	return <-done
}

// Sessions returns the room's sessions in unspecified order. During Join, the result includes the joining session.
func (r *Room) Sessions() []*Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]*Session, 0, len(r.sessions))
	for _, s := range r.sessions {
		if s.joined || s.showsJoining() {
			all = append(all, s)
		}
	}
	return all
}

// Broadcast sends a copy of data to every session in the room. It blocks and resends like [Session.Send], and can
// return [ErrGone] or [ErrTooBig].
func (r *Room) Broadcast(data []byte) error { return r.broadcast(nil, data, false) }

// BroadcastExcept is like [Room.Broadcast] but skips one session.
func (r *Room) BroadcastExcept(except *Session, data []byte) error {
	return r.broadcast(except, data, false)
}

// BroadcastUnreliable is like [Room.Broadcast], but it never blocks and the message may be lost. See
// [Session.SendUnreliable].
func (r *Room) BroadcastUnreliable(data []byte) error { return r.broadcast(nil, data, true) }

func (r *Room) broadcast(except *Session, data []byte, unreliable bool) error {
	return r.send(nil, len(data), unreliable, func() {
		if r.att != nil {
			r.sendToAll(except, data, unreliable)
		}
		if unreliable {
			if s := r.joining; s != nil && s != except && !s.joined && s.isPresent() {
				s.sendLocked(data, true)
			}
			return
		}
		shared, limit := bytes.Clone(data), r.uplinkAtt.keepLimit()
		for _, s := range r.sessions {
			switch {
			case s == except || !s.isPresent():
			case s.joined: // the node broadcasts only to sessions that have joined
				s.sent.addShared(shared, limit)
			default:
				s.sendReliable(shared)
			}
		}
	})
}

// sendToAll sends one Broadcast frame. The frame can exclude one channel, so the session's other channels leave the room's
// broadcasts for that frame. The caller holds r.mu.
func (r *Room) sendToAll(except *Session, data []byte, unreliable bool) {
	var newest uint32
	var older []uint32
	if except != nil && len(except.openChannels()) > 0 {
		last := len(except.channels) - 1
		if newest = except.channels[last]; except.joined && r.att.tun.Resumes() {
			older = except.channels[:last]
		}
	}
	for _, channel := range older {
		r.up.Mute(channel)
	}
	r.up.ToAll(newest, data, unreliable)
	for _, channel := range older {
		r.up.Join(channel)
	}
}

// isPresent reports whether the session receives the room's messages. The caller holds s.room.mu.
func (s *Session) isPresent() bool {
	return (s.joined || s.showsJoining()) && !s.kicked && !s.left
}

// SendUser sends a message to all of a user's sessions in the room.
func (r *Room) SendUser(user string, data []byte) error {
	var sessions []*Session
	err := r.send(nil, len(data), false, func() {
		for _, s := range r.sessions {
			if s.client.User == user && s.isPresent() {
				sessions = append(sessions, s)
			}
		}
	})
	for _, s := range sessions { // each copy waits for space in the tunnel
		_ = s.Send(data) // fails only if the session has ended
	}
	return err
}

// Flush writes all messages sent so far, without waiting for the handler to return.
func (r *Room) Flush() {
	r.mu.Lock()
	att := r.att
	r.mu.Unlock()
	if att != nil {
		att.tun.Flush()
	}
}

// Release removes the room from this backend. Save the room's data first. No further Join or Message handlers run, and Gone
// is called once the node confirms the release. When a client connects again, any of the app's backends may load the room.
//
// With BackendConfig.Store, the backend saves the room before it notifies the node. Responses that have begun get up to
// 3 seconds to finish. The room's alarm stays set, and loads the room again.
//
// Release returns [ErrDetached] while the tunnel is down. It returns [ErrGone] if the room is still loading or has already
// left.
func (r *Room) Release() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.phase != phaseActive:
		return ErrGone
	case r.att == nil:
		return ErrDetached
	}
	if r.stored != nil || len(r.requests.open) > 0 {
		r.releaseInOrder()
		return nil
	}
	r.cancel()
	r.phase = phaseReleasing
	r.up.Release()
	if !r.inbox.running {
		r.att.flushOutput(false)
	}
	return nil
}

// releaseInOrder leaves the release to the room's worker. The caller holds r.mu.
func (r *Room) releaseInOrder() {
	r.cancel()
	r.phase = phaseSaving
	r.postLocked(event{kind: evRelease, att: r.att})
}

// send waits until the tunnel has space for n bytes and then calls write. It holds r.mu during the call, so that the uplink
// cannot change. The recipient to is nil for Broadcast and SendUser. Unreliable messages never wait, and are dropped if the
// tunnel is congested.
func (r *Room) send(to *Session, n int, unreliable bool, write func()) error {
	if n > r.b.cfg.MaxMessage || unreliable && n > wire.MaxFragment {
		return ErrTooBig
	}
	for {
		r.mu.Lock()
		switch {
		case r.phase > phaseActive, to != nil && (to.left || to.kicked):
			r.mu.Unlock()
			return ErrGone
		case r.att == nil: // write only keeps the message
			write()
			r.mu.Unlock()
			return nil
		}
		var wait <-chan struct{}
		if !unreliable {
			wait = r.up.Admit(n)
		}
		if wait == nil {
			write()
			att, running := r.att, r.inbox.running
			r.mu.Unlock()
			if running {
				att.scheduleFlush()
			} else {
				att.flushOutput(false)
			}
			return nil
		}
		att := r.att
		r.mu.Unlock()
		att.tun.Flush()
		r.awaitSpace(wait) // also closed when the tunnel closes
	}
}

// resume moves the room to a new tunnel.
func (r *Room) resume(att *attachment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.att, r.up, r.uplinkAtt = att, att.tun.Uplink(r.id, r.epoch), att
	r.channels = nil
	r.alarm.reminder.resume()
}

// suspend detaches the room from a closed tunnel. If the room is not active, suspend evicts it and returns false.
func (r *Room) suspend() (keep bool) {
	r.mu.Lock()
	r.att = nil
	r.requests.dropAll()
	keep = r.phase == phaseActive
	r.mu.Unlock()
	if !keep {
		r.evict()
	}
	return keep
}

// evict ends the room on this backend. It discards the sessions and queues the call to Gone.
func (r *Room) evict() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.phase == phaseGone {
		return
	}
	r.cancel()
	r.b.sessions.Add(-int64(len(r.sessions)))
	r.postLocked(event{kind: evGone, initialized: r.phase != phaseLoading})
	r.phase, r.att, r.sessions = phaseGone, nil, nil
	r.requests.dropAll()
	r.use.stop()
	r.alarm.stop()
}

func (r *Room) inPhase(p phase) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phase == p
}

func (r *Room) isActiveOn(att *attachment) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phase == phaseActive && r.att == att
}

// withUplink calls write with the room's uplink if the room is still attached to att.
func (r *Room) withUplink(att *attachment, write func(up tunnel.Uplink)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.att == att && att != nil {
		write(r.up)
		att.scheduleFlush()
	}
}

// copySessions returns nil if the room is gone.
func (r *Room) copySessions() map[clientKey]*Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.sessions)
}
