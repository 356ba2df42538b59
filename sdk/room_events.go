package sdk

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

type eventKind uint8

const (
	evNew            eventKind = iota // a user created the room
	evLoad                            // the room must be loaded
	evOpen                            // a session joins or resumes
	evData                            // a reliable message arrived
	evUnreliable                      // an unreliable message arrived
	evClose                           // a session ends
	evExpireSessions                  // RejoinWait has expired
	evExpireSession                   // a client that lost its connection was closed, or its RejoinWait has expired
	evRepeat                          // a client lacks messages
	evDo                              // Do was called
	evMove                            // the node asks the backend to save and release the room
	evSave                            // a scheduled commit is due
	evRelease                         // Release was called for a stored room
	evGone                            // the room was evicted
)

// event is one entry of a room's inbox. Its payload is Room.arena[from:to].
type event struct {
	kind        eventKind
	mayResume   bool // evClose: the client has lost its connection
	initialized bool // evGone: NewRoom or Load had succeeded
	channel     uint32
	att         *attachment
	session     *Session
	seq         uint64
	from, to    int
	user        string
	do          func()     // evDo: the function to run
	done        chan error // evDo: receives the result
}

// backlogThreshold is the inbox length at which a room counts as overloaded. An overloaded room drops unreliable messages,
// and skips sessions that closed before joining.
const backlogThreshold = 1024

// maxUnreliableBytes is the number of queued bytes above which unreliable messages are dropped.
const maxUnreliableBytes = 64 << 10

// maxSpareArena is the capacity in bytes of the largest payload buffer that a room keeps for reuse.
const maxSpareArena = 64 << 10

func (r *Room) drainInbox() {
	if r.previousFinished != nil {
		<-r.previousFinished
		r.previousFinished = nil
	}
	var last time.Time
	var att *attachment // outlives r.att, so that output is still flushed after the room detaches
	for {
		r.mu.Lock()
		if r.att != nil {
			att = r.att
		}
		if len(r.inbox) == 0 {
			r.running = false
			r.mu.Unlock()
			others := r.b.busyRooms.Add(-1) > 0
			if att != nil {
				att.flushOutput(others)
			}
			return
		}
		events, arena := r.inbox, r.arena
		r.inbox, r.arena = r.spareInbox[:0], r.spareArena[:0]
		r.mu.Unlock()
		now := lease.Now()
		last = cmp.Or(last, now)
		for i := range events {
			e := &events[i]
			if !r.b.lease.HeldAt(now) {
				r.awaitLease()
			}
			r.handleEvent(e, arena[e.from:e.to:e.to])
			if now = lease.Now(); now.Sub(last) > flushAfter {
				last = now
				r.sendAcks()
			}
		}
		r.saveBatch()
		r.sendAcks()
		clear(events)
		r.spareInbox, r.spareArena = events[:0], arena[:0]
		if cap(arena) > maxSpareArena {
			r.spareArena = nil
		}
		if cap(events) > 2*backlogThreshold {
			r.spareInbox = nil
		}
	}
}

// awaitLease pauses the room until the backend has a lease again, or the room has left the backend.
func (r *Room) awaitLease() {
	r.sendAcks()
	r.b.lease.Wait(r.ctx.Done())
}

func (r *Room) handleEvent(e *event, payload []byte) {
	switch e.kind {
	case evNew:
		r.initialize("NewRoom", e.att, func() error {
			if r.b.handlers.NewRoom == nil {
				return nil
			}
			return r.b.handlers.NewRoom(r, e.user, payload)
		})
	case evLoad:
		r.initialize("Load", e.att, func() error {
			switch {
			case r.b.handlers.Load != nil:
				return r.b.handlers.Load(r)
			case r.b.handlers.NewRoom != nil:
				return r.b.handlers.NewRoom(r, "", nil)
			}
			return nil
		})
	case evOpen:
		r.joinOrResume(e)
	case evData, evUnreliable:
		if r.b.messagesStopped.Load() {
			e.session.withhold(e, payload)
		} else {
			r.handleMessage(e, payload)
		}
	case evClose:
		r.handleClose(e)
	case evExpireSessions:
		r.expireSessions(e.att)
	case evExpireSession:
		r.removeSession(e.session, func() bool { return e.session.binds != e.seq })
	case evRepeat:
		r.resend(e)
	case evDo:
		e.done <- r.handleDo(e.do)
	case evMove:
		r.handleMove(e.att)
	case evSave:
		r.stored.timerSet = false
		r.saveWithRetries()
	case evRelease:
		r.saveAndRelease(e.att)
	case evGone:
		r.handleGone(e.initialized)
	}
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

// initialize runs NewRoom or Load and reports the result to the node.
func (r *Room) initialize(name string, att *attachment, handler func() error) {
	r.mu.Lock()
	wanted := r.phase == phaseLoading
	r.mu.Unlock()
	if !wanted {
		return
	}
	err := r.start(name, handler)
	if err == nil {
		if r.activate(att) {
			r.withUplink(att, tunnel.Uplink.Accept)
		} else {
			r.callGone()
		}
		return
	}
	if errors.Is(err, errEpochBehind) { // the node places the room again, with a higher epoch
		r.withUplink(att, tunnel.Uplink.Release)
		return
	}
	code, reason := wire.CodeRoomNotFound, ""
	var closeErr *CloseError
	if errors.As(err, &closeErr) {
		code, reason = closeErr.Code, closeErr.Reason
	}
	r.b.rejectRoom(r, att, code, reason)
	r.evict()
}

func (r *Room) joinOrResume(e *event) {
	s := e.session
	r.mu.Lock()
	current := r.phase == phaseActive && r.att == e.att && !s.left && !s.kicked
	joined := s.joined
	if !joined {
		before, ok := r.findEndedSession(s.client)
		s.lastHandled = max(s.lastHandled, before.lastHandled)
		// Report a gap if the client stayed connected between its two sessions, because the client missed the broadcasts in
		// between. Assume a gap if the previous session may have been dropped from r.ended. A node with
		// wire.FeatureResume detects the new session by its numbers.
		if current && !e.att.tun.Resumes() && (ok && before.conn == s.conn || !ok && r.endedTruncated && s.resumed) {
			r.up.Gap(e.channel, s.sent.last+1)
		}
	}
	r.mu.Unlock()
	if !current {
		return
	}
	// Run Join even if the session has moved to another channel, because the inbox may still hold messages from the old
	// channel.
	if !joined {
		r.setJoining(s)
		defer r.setJoining(nil)
		err := r.callHandler("Join", func() error {
			if r.b.handlers.Join == nil {
				return nil
			}
			return r.b.handlers.Join(r, s)
		})
		if err != nil {
			r.rejectSession(s, err)
			return
		}
	}
	r.withUplink(e.att, func(up tunnel.Uplink) {
		if s.left || s.kicked || s.joined || r.phase != phaseActive {
			return
		}
		s.joined = true
		for _, channel := range s.openChannels() { // bindSession confirms later channels
			up.Join(channel)
		}
	})
	r.mu.Lock()
	aborted := !s.joined && r.phase == phaseActive
	r.mu.Unlock()
	if aborted { // the session or the tunnel closed during Join, so a returning client must join again
		r.setJoining(nil)
		r.callLeave(s)
	}
}

func (r *Room) callLeave(s *Session) {
	if r.b.handlers.Leave == nil {
		return
	}
	if err := r.callHandler("Leave", func() error { r.b.handlers.Leave(r, s); return nil }); err != nil {
		r.releaseAfterPanic()
	}
}

func (r *Room) callGone() {
	if r.b.handlers.Gone != nil {
		_ = r.callHandler("Gone", func() error { r.b.handlers.Gone(r); return nil })
	}
}

func (r *Room) setJoining(s *Session) {
	r.mu.Lock()
	r.joining = s
	r.mu.Unlock()
}

func (r *Room) rejectSession(s *Session, err error) {
	if errors.Is(err, errPanic) {
		_ = s.Close(wire.CodeInternal, "") // keep this client from triggering the same panic on the next backend
		r.releaseAfterPanic()
		return
	}
	code, reason := wire.CodePolicy, err.Error()
	var closeErr *CloseError
	if errors.As(err, &closeErr) {
		code, reason = closeErr.Code, closeErr.Reason
	}
	_ = s.Close(code, reason)
}

// handleMessage calls the Message handler, unless the message is a duplicate or its session is no longer active. For a
// reliable message, it also schedules the acknowledgement and returns the flow control credit.
func (r *Room) handleMessage(e *event, payload []byte) {
	s := e.session
	r.mu.Lock()
	current := r.phase == phaseActive && r.att == e.att && !s.left && !s.kicked
	joined := s.joined
	r.mu.Unlock()
	reliable := e.kind == evData
	var err error
	if current && joined && (e.seq > s.lastHandled || !reliable) {
		err = r.callMessage(s, e.seq, func() error {
			if r.b.handlers.Message != nil {
				r.b.handlers.Message(r, s, payload)
			}
			return nil
		})
		// Mark the message as handled even after a panic, because a resend would panic again.
		s.lastHandled = max(s.lastHandled, e.seq)
	}
	if reliable {
		if current && joined && !s.unacked {
			s.unacked = true
			r.pendingAcks = append(r.pendingAcks, s)
		}
		r.returnCredit(e.att, len(payload))
	}
	if err != nil {
		r.sendAcks()
		r.releaseAfterPanic()
	}
}

func (r *Room) handleDo(f func()) error {
	r.sendAcks() // the caller may close the tunnel as soon as Do returns
	r.mu.Lock()
	current := r.phase == phaseActive
	r.mu.Unlock()
	if !current {
		return ErrGone
	}
	if err := r.callHandler("Do", func() error { f(); return nil }); err != nil {
		r.releaseAfterPanic()
		return ErrGone
	}
	return nil
}

// returnCredit returns the flow control credit for an n-byte message to the node, even if the room has ended.
func (r *Room) returnCredit(att *attachment, n int) {
	r.mu.Lock()
	up, same := r.up, r.uplinkAtt == att
	r.mu.Unlock()
	if same {
		up.Consumed(n)
		att.scheduleFlush()
	}
}

// sendAcks sends one cumulative acknowledgement to each session in r.pendingAcks. A stored room must commit first.
func (r *Room) sendAcks() {
	if len(r.pendingAcks) == 0 || r.stored != nil && r.stored.dirty {
		return
	}
	r.mu.Lock()
	for i, s := range r.pendingAcks {
		if s.unacked = false; s.att == r.att && r.att != nil && !s.left {
			s.lastAcked.Store(s.lastHandled)     // store first, so that a duplicate never gets an older acknowledgement
			for _, channel := range s.channels { // any of them may belong to a dead connection
				r.up.Ack(channel, s.lastHandled)
			}
			r.att.scheduleFlush()
		}
		r.pendingAcks[i] = nil
	}
	r.mu.Unlock()
	r.pendingAcks = r.pendingAcks[:0]
}

// handleClose closes the event's channel. It also ends the session, unless the client has resumed or may still resume.
func (r *Room) handleClose(e *event) {
	s := e.session
	s.handleWithheld(e)
	r.mu.Lock()
	if r.att == e.att {
		r.up.CloseSession(e.channel, s.sent.last+1, wire.CodeNormal, "")
	} else {
		e.att.tun.CloseChannel(e.channel)
	}
	if s.att == e.att {
		s.channels = slices.DeleteFunc(s.channels, func(channel uint32) bool { return channel == e.channel })
		if e.mayResume && s.channel == e.channel && s.joined && !s.kicked {
			r.awaitResume(s)
		}
	}
	r.mu.Unlock()
	r.removeSession(s, func() bool { return !s.kicked && (s.att != e.att || s.channel != e.channel) })
}

// removeSession removes s and calls Leave if s had joined. It does nothing if the resumed callback returns true. The
// callback runs with r.mu held, because the tunnel's reader can resume s concurrently.
func (r *Room) removeSession(s *Session, resumed func() bool) {
	r.mu.Lock()
	if s.left || r.phase == phaseGone || resumed() {
		r.mu.Unlock()
		return
	}
	if r.sessions[s.client] == s { // a newer session of the same client may have replaced s
		delete(r.sessions, s.client)
		r.b.sessions.Add(-1)
	}
	if s.lastHandled > 0 || s.joined {
		r.recordEnded(s)
	}
	s.left = true
	joined := s.joined
	s.joined = false
	r.mu.Unlock()
	if joined {
		r.callLeave(s)
	}
}

// expireSessions ends the sessions that have not resumed on att. It does nothing if att is no longer the room's tunnel.
func (r *Room) expireSessions(att *attachment) {
	r.mu.Lock()
	var missing []*Session
	if r.att == att {
		for _, s := range r.sessions {
			if s.att != att && s.att != nil {
				missing = append(missing, s)
			}
		}
	}
	r.mu.Unlock()
	for _, s := range missing {
		r.removeSession(s, func() bool { return r.att != att || s.att == att })
	}
}

// releaseAfterPanic releases the room, because its state may be inconsistent.
func (r *Room) releaseAfterPanic() {
	if r.Release() != nil && (r.stored == nil || !r.inPhase(phaseReleasing)) { // a stored room has yet to notify the node
		r.b.removeRoom(r)
		r.evict()
	}
}

// handleGone stops the room, and calls Gone if the room was initialized. It then unblocks any new room with the same ID.
func (r *Room) handleGone(initialized bool) {
	if initialized {
		r.saveLast()
		r.callGone()
	}
	r.mu.Lock()
	r.stopped = true
	r.mu.Unlock()
	r.b.markFinished(r)
}
