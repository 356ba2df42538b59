package sdk

import (
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the methods of a session that its room's worker runs.

// isCurrent reports whether an event from att still concerns the session. The caller holds s.room.mu.
func (s *Session) isCurrent(att *attachment) bool {
	return s.room.phase == phaseActive && s.room.att == att && !s.left && !s.kicked && s.held.close == nil
}

// awaitTurn is like Room.awaitLease, and reports whether a handler may start for an event from att.
func (s *Session) awaitTurn(att *attachment) bool {
	s.room.awaitLease()
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	return s.isCurrent(att)
}

// handleOpen runs Join for a new session, and confirms the join to the node.
func (s *Session) handleOpen(e *event) {
	r := s.room
	r.mu.Lock()
	current, joined := s.isCurrent(e.att), s.joined
	if !joined {
		before, ok := r.ended.find(s.client)
		s.lastHandled = max(s.lastHandled, before.lastHandled)
		// Report a gap if the client stayed connected between its two sessions, because the client missed the broadcasts in
		// between. Assume a gap if the previous session may have been dropped from r.ended. A node with
		// wire.FeatureResume detects the new session by its numbers.
		if current && !e.att.tun.Resumes() && (ok && before.conn == s.conn || !ok && r.ended.truncated && s.resumed) {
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
		s.acceptUpgrade()
		r.trace.begin(wire.HandlerJoin, s.client, 0)
		if !s.awaitTurn(e.att) { // the upgrade may have waited for the tunnel
			return
		}
		r.setJoining(s)
		defer r.setJoining(nil)
		s.setConnected(true)
		err := r.guard().call("Join", s, func() error {
			if r.b.handlers.Join == nil {
				return nil
			}
			return r.b.handlers.Join(r, s)
		})
		r.rejoins.joined(s.client)
		if err != nil {
			s.reject(err)
			return
		}
	} else {
		s.reconnect()
	}
	r.withUplink(e.att, func(up tunnel.Uplink) {
		if s.joined || !s.isCurrent(e.att) {
			return
		}
		s.joined = true
		r.use.admit()
		if r.b.cfg.ReleaseAfter == 0 {
			r.use.stop()
		}
		for _, channel := range s.openChannels() { // bindSession confirms later channels
			up.Join(channel)
		}
	})
	r.mu.Lock()
	aborted := !joined && !s.joined && r.phase == phaseActive
	r.mu.Unlock()
	if aborted { // the session or the tunnel closed during Join, so a returning client must join again
		r.setJoining(nil)
		s.callLeave()
	}
}

func (r *Room) setJoining(s *Session) {
	r.mu.Lock()
	r.joining = s
	r.mu.Unlock()
}

// reject closes a session whose Join has failed.
func (s *Session) reject(err error) {
	s.setConnected(false)
	switch {
	case errors.Is(err, errPanic):
		_ = s.Close(wire.CodeInternal, "") // keep this client from triggering the same panic on the next backend
		s.room.releaseAfterPanic(wire.HandlerJoin)
	case errors.Is(err, errContinued):
		_ = s.Close(wire.CodeInternal, "")
	default:
		_ = s.Close(closeStatus(err, wire.CodePolicy, err.Error()))
	}
}

// handleMessage calls the Message handler, unless the message is a duplicate or its session is no longer active. For a
// reliable message, it also schedules the acknowledgement and returns the flow control credit.
func (s *Session) handleMessage(e *event, payload []byte) {
	r := s.room
	skipped := e.kind == evData && r.trace.skips(s.client, e.seq)
	if !skipped {
		r.trace.begin(wire.HandlerMessage, s.client, e.seq)
	}
	if len(s.withheld) > 0 { // these messages share one event
		r.awaitLease()
	}
	r.mu.Lock()
	current := s.isCurrent(e.att) && s.joined
	r.mu.Unlock()
	reliable := e.kind == evData
	var err error
	if current && (e.seq > s.lastHandled || !reliable) {
		if r.commits.Admit(s.client, e.seq) && !skipped {
			err = s.callMessage(payload)
		}
		// Mark the message as handled even after a panic, because a resend would panic again.
		s.lastHandled = max(s.lastHandled, e.seq)
	}
	failed := errors.Is(err, errPanic)
	if failed {
		r.commits.RecordFailure(s.client, e.seq)
	}
	if reliable && current {
		if failed || skipped || r.commits.HasFailed(s.client, e.seq) {
			s.reportLost(e.seq)
		}
		if !s.unacked {
			s.unacked = true
			r.pendingAcks = append(r.pendingAcks, pendingAck{session: s})
		}
		r.commits.Received(s.client, len(payload))
		if e.seq == s.awaited.Load() {
			r.commits.ExpectAck(s.client)
		}
	}
	if reliable {
		r.returnCredit(e.att, len(payload))
	}
	if err != nil {
		s.closeAfterAck()
	}
	if failed {
		r.sendAcks()
		r.releaseAfterPanic(wire.HandlerMessage)
	}
}

// callMessage is like handlerGuard.call, with fewer frames. Otherwise each new worker would have to grow its stack once more.
func (s *Session) callMessage(payload []byte) error {
	r := s.room
	p := r.guard().catch(handlerMessage, func() {
		if r.b.handlers.Message != nil {
			r.b.handlers.Message(r, s, payload)
		}
	})
	if p != nil {
		return r.guard().handlePanic(handlerMessage, s, p)
	}
	return nil
}

// handleClose closes the event's channel. It also ends the session, unless the client has resumed or may still resume.
func (s *Session) handleClose(e *event) {
	r := s.room
	s.handleWithheld(e)
	r.mu.Lock()
	if r.att == e.att {
		r.up.CloseSession(e.channel, s.sent.last+1, wire.CodeNormal, "")
	} else {
		e.att.tun.CloseChannel(e.channel)
	}
	dropped := s.att == e.att && e.mayResume && s.channel == e.channel && s.joined && !s.kicked
	if s.att == e.att {
		s.channels = slices.DeleteFunc(s.channels, func(channel uint32) bool { return channel == e.channel })
	}
	if dropped {
		s.awaitResume()
	}
	r.mu.Unlock()
	if dropped {
		s.disconnect()
	}
	s.remove(func() bool { return !s.kicked && (s.att != e.att || s.channel != e.channel) })
}

// remove ends the session and calls Leave if it had joined. It does nothing if the resumed callback returns true. The
// callback runs with r.mu held, because the tunnel's reader can resume s concurrently.
func (s *Session) remove(resumed func() bool) {
	r := s.room
	r.mu.Lock()
	if s.left || r.phase == phaseGone || resumed() {
		r.mu.Unlock()
		return
	}
	if r.sessions[s.client] == s { // a newer session of the same client may have replaced s
		delete(r.sessions, s.client)
		r.b.sessions.Add(-1)
		r.use.lastUsed = time.Now()
	}
	if s.lastHandled > 0 || s.joined {
		r.ended.add(endedSession{client: s.client, conn: s.conn, lastHandled: s.lastHandled})
	}
	s.left = true
	joined := s.joined
	s.joined = false
	r.mu.Unlock()
	if joined {
		s.callLeave()
	} else {
		r.use.releaseIfUnused()
	}
}
