package sdk

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// Room is a room on this backend, such as a match or a document. Handlers receive the same *Room until the room leaves the
// backend. Its methods are safe for concurrent use. Messages sent while no handler is running are written immediately.
type Room struct {
	// Data is the application's state for the room. Handlers can access it without a lock.
	Data any

	// These never change.
	b        *Backend
	id       wire.RoomID
	epoch    wire.Epoch
	ctx      context.Context // ends when the room begins to leave, so before phase exceeds phaseActive
	cancel   context.CancelFunc
	finished chan struct{}     // closed when Gone has returned
	commits  commit.Commits    // stored, or else commit.NoStore; only the worker calls it
	stored   *commit.Committer // nil without a store
	trace    *roomTrace        // never nil

	// mu guards this group, and the fields of the parts and sessions that say so. It is taken after the locks of roomTable and stalls.
	mu    sync.Mutex
	name  string // empty if only the ID is known
	phase phase  // only rises
	roomTunnel
	sessions roomSessions
	inbox    inbox

	// These parts say what guards their fields.
	requests roomRequests
	expiry   expiry
	alarm    roomAlarm

	deleting       atomic.Bool  // Delete was called; set with mu held
	tickers        atomic.Int32 // calls of Every that have not stopped
	createCanceled atomic.Bool  // the node has given up the creation. Nobody learns the room's ID, so the store must not keep it

	channels map[uint32]struct{} // the open channels on att, or nil; owned by the tunnel's reader

	// Owned by the worker that runs the room's handlers. The tunnel's reader sets the first two before it starts.
	previousFinished <-chan struct{} // closed when Gone has returned for the previous room with this ID; nil after that, or without one
	byWake           bool            // a wake loads the room
	unborn           bool            // NewRoom has begun for a room that the store lacks, and the room is not accepted yet
	wasStored        bool            // the store had the room when this backend loaded it
	moving           bool            // the room is released for a move, so it does not rest
	acceptedAt       time.Time       // when the room became active, or zero
	pendingAcks      []pendingAck    // one for each session whose unacked is set
	rejoins          rejoins
	unsavable        unsavableSearch
	failures         failures
}

// roomTunnel is a room's way to its node. Room.mu guards it.
type roomTunnel struct {
	att       *attachment   // nil while the tunnel is down, and once the room is gone
	uplinkAtt *attachment   // the most recent non-nil att
	up        tunnel.Uplink // the room's uplink on uplinkAtt
}

func newRoom(att *attachment, id wire.RoomID, epoch wire.Epoch) *Room {
	b := att.b
	r := &Room{
		b: b, id: id, epoch: epoch, finished: make(chan struct{}), commits: commit.NoStore{},
		roomTunnel: roomTunnel{att: att, uplinkAtt: att, up: att.tun.Uplink(id, epoch)},
		sessions:   roomSessions{open: make(map[clientKey]*Session), total: &b.sessions},
		expiry:     expiry{releaseAfter: b.cfg.ReleaseAfter},
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if b.cfg.Store != nil {
		r.stored = newCommitter(r)
		r.commits = r.stored
	}
	r.trace = att.takeTrace(id, epoch)
	r.trace.room = r
	r.requests.room = r
	r.failures.room = r
	r.rejoins = rejoins{room: r, enabled: b.handlers.Rejoined != nil}
	r.unsavable = unsavableSearch{room: r, id: id, stored: r.stored, memory: &b.unsavable, log: b.cfg.Log}
	r.alarm = roomAlarm{
		room: r, id: id, stored: r.stored, trace: r.trace, log: b.cfg.Log, mu: &r.mu,
		reminder: reminder{id: id, log: b.cfg.Log, mu: &r.mu, via: &r.roomTunnel},
	}
	if b.cfg.ReleaseAfter > 0 {
		r.startExpiry()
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
	queued := r.post(event{kind: evDo, do: f, done: done})
	if !queued {
		return ErrGone
	}
	return <-done
}

// Every runs f between the room's handlers at a fixed rate, until stop is called or the room leaves this backend. Call it in Load
// and NewRoom for a game loop. f receives the time since its last call, or since the call of Every.
//
// The rate does not drift. Ticks that are missed, because the room is busy or paused, are skipped, so the next one receives a
// longer time. A panic in f is treated like one in a handler. Every panics if interval is not positive.
func (r *Room) Every(interval time.Duration, f func(elapsed time.Duration)) (stop func()) {
	if interval <= 0 {
		panic("sdk: the interval of Room.Every must be positive")
	}
	now := lease.Now()
	t := &ticker{interval: interval, last: now, due: now.Add(interval)}
	t.ctx, stop = context.WithCancel(r.ctx)
	r.mu.Lock() // the first tick must find t.timer
	defer r.mu.Unlock()
	tick := event{kind: evTask, do: func() { r.tick(t, f) }}
	t.timer = time.AfterFunc(interval, func() { r.post(tick) })
	r.tickers.Add(1)
	context.AfterFunc(t.ctx, func() {
		t.timer.Stop()
		r.tickers.Add(-1)
	})
	return stop
}

// tick runs on the room's worker, for a call of Every.
func (r *Room) tick(t *ticker, f func(elapsed time.Duration)) {
	active := r.beginTask()
	if !active || t.ctx.Err() != nil {
		return
	}
	elapsed, late := t.begin(lease.Now())
	r.commits.Ticked(late)
	r.failures.callTimer(handlerEvery, wire.HandlerEvery, func() { f(elapsed) })
	if t.ctx.Err() == nil {
		t.timer.Reset(t.planNext(lease.Now()))
	}
}

// Sessions returns the room's sessions in unspecified order. During Join, the result includes the joining session.
func (r *Room) Sessions() []*Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]*Session, 0, len(r.sessions.open))
	for _, s := range r.sessions.open {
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
			if s := r.sessions.joining; s != nil && s != except && !s.joined && s.isPresent() {
				s.sendLocked(data, true)
			}
			return
		}
		shared := bytes.Clone(data)
		limit := r.uplinkAtt.keepLimit()
		for _, s := range r.sessions.open {
			if s == except || !s.isPresent() {
				continue
			}
			if s.joined { // the node broadcasts only to sessions that have joined
				s.sent.addShared(shared, limit)
			} else {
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
		newest = except.channels[last]
		if except.joined && r.att.tun.Resumes() {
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

// SendUser sends a message to all of a user's sessions in the room.
func (r *Room) SendUser(user string, data []byte) error {
	var sessions []*Session
	err := r.send(nil, len(data), false, func() {
		for _, s := range r.sessions.open {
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
			att := r.att
			running := r.inbox.running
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

// awaitSpace blocks a sender until the tunnel has space. That stops the room only if its worker is busy.
func (r *Room) awaitSpace(space <-chan struct{}) {
	r.mu.Lock()
	running := r.inbox.running
	r.mu.Unlock()
	if running {
		defer r.beginStall(&stallCongestion)()
	}
	<-space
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

// lastTunnel returns the room's tunnel, even if that has closed.
func (r *Room) lastTunnel() *attachment {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.uplinkAtt
}
