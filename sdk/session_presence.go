package sdk

import (
	"errors"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// resumeTime is how long a node gets to reopen a session on the backend's new tunnel before the session counts as disconnected.
const resumeTime = time.Second

// Connected reports whether the session's client has a connection. It is true from Handlers.Join or Handlers.Reconnect until
// Handlers.Disconnect or Handlers.Leave. Reliable messages to a disconnected session wait for its return.
func (s *Session) Connected() bool { return s.connected.Load() }

// HadGap reports whether the client may have missed messages for good before the latest call of Handlers.Reconnect, because they
// exceeded BackendConfig.Keep. The client then needs the room's state, as after Join.
func (s *Session) HadGap() bool { return s.hadGap.Load() }

// setConnected reports whether the value has changed.
func (s *Session) setConnected(connected bool) bool {
	changed := s.connected.Swap(connected) != connected
	if changed {
		s.room.rejoins.changed()
	}
	return changed
}

// disconnect and reconnect run on the room's worker, for a session that has joined.
func (s *Session) disconnect() {
	if s.setConnected(false) {
		s.call("Disconnect", wire.HandlerLeave, wire.HandlerDisconnect, s.room.b.handlers.Disconnect)
	}
}

func (s *Session) reconnect() {
	gap := s.gapDue.Swap(false)
	if gap {
		s.disconnect() // Reconnect always follows Disconnect
	}
	if s.setConnected(true) {
		s.hadGap.Store(gap)
		s.call("Reconnect", wire.HandlerJoin, wire.HandlerReconnect, s.room.b.handlers.Reconnect)
	}
}

// handleSilence runs on the room's worker when the client has stopped answering on a channel, or has begun again.
func (s *Session) handleSilence(att *attachment, channel uint32, silent bool) {
	s.room.mu.Lock()
	current := s.isCurrent(att) && s.joined
	s.room.mu.Unlock()
	switch {
	case !current || !s.usesChannel(att, channel):
	case silent:
		s.disconnect()
	default:
		s.reconnect()
	}
}

func (s *Session) callLeave() {
	s.setConnected(false)
	s.room.commits.Left(s.client)
	s.call("Leave", wire.HandlerLeave, wire.HandlerLeave, s.room.b.handlers.Leave)
}

// call runs an optional handler, which the node knows as traced while it runs, and as failed after a panic.
func (s *Session) call(name string, traced, failed wire.Handler, handler func(*Room, *Session)) {
	if handler == nil {
		return
	}
	r := s.room
	r.trace.begin(traced, s.client, 0)
	if r.awaitLease() != phaseActive { // a room that leaves calls Gone instead
		return
	}
	if err := r.guard().call(name, s, func() error { handler(r, s); return nil }); errors.Is(err, errPanic) {
		r.releaseAfterPanic(failed)
	}
}

// missingSessions returns the sessions that have not resumed on att, or none if att is no longer the room's tunnel.
func (r *Room) missingSessions(att *attachment) (missing []*Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.sessions {
		if r.att == att && s.att != att && s.att != nil {
			missing = append(missing, s)
		}
	}
	return missing
}

func (r *Room) disconnectMissing(att *attachment) {
	for _, s := range r.missingSessions(att) {
		s.disconnect()
	}
}

// expireSessions ends the sessions that have not resumed on att.
func (r *Room) expireSessions(att *attachment) {
	for _, s := range r.missingSessions(att) {
		s.remove(func() bool { return r.att != att || s.att == att })
	}
}
