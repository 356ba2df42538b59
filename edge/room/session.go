package room

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// Session represents one client in a room. The methods that implement client.Session must be called without the room's lock.
type Session struct {
	caller

	out     client.Out
	usesSDK bool  // the client can resend messages and handle gaps
	sweeps  uint8 // calls of Sweep, which alone uses it

	roundTrip uint32 // the microseconds that the backend should know, or 0

	agent *agentPeer // nil unless the transport is wire.AgentTransport

	accepted     bool     // set once the backend accepts the session; only accepted sessions receive broadcasts
	everAccepted bool     // some backend has accepted the session, so its join is complete
	held         bool     // Registry.OnHold has reported that the session waits
	next         *Session // the same user's next session

	toBackend  delivery.ToBackend
	toClient   delivery.ToClient
	kept       *keptMessages // nil for an SDK client
	unreported []crash       // the crashes that are missing from Registry.Crashes
	isolation  Isolation

	// Only the goroutine that reads from the client uses these fields.
	unflushed    Flusher   // the connection that the next Flush must write to
	heartbeatDue time.Time // when a waiting reader sends its next heartbeat
	ackDue       uint64    // sequence number to acknowledge on behalf of the backend, or 0
}

// Join adds a client to its room. It waits up to Config.BackendWait for a backend.
func (g *Registry) Join(ctx context.Context, q *client.JoinRequest) (client.Session, *client.Refusal) {
	if refusal := g.checkJoin(q); refusal != nil {
		return nil, refusal
	}
	s := g.newSession(q)
	start, stats := time.Now(), &g.env.Stats
	if refusal := g.admit(ctx, newcomer{&s.caller, q.Home, s.enter}, q); refusal != nil {
		stats.JoinsRefused.Add(1)
		return nil, refusal
	}
	s.out.Flush()
	stats.Sessions.Add(1)
	stats.Joins.Add(1)
	stats.JoinTime.Observe(time.Since(start))
	if s.agent != nil {
		return agentSession{s}, nil
	}
	return s, nil
}

func (g *Registry) newSession(q *client.JoinRequest) *Session {
	s := &Session{out: q.Out, usesSDK: q.Native}
	g.describe(&s.caller, q)
	s.output.To = q.Out
	if q.Transport == wire.AgentTransport {
		s.agent = newAgentPeer(q)
	}
	numbering := delivery.Unnumbered
	if q.Resumed && !q.Resumes {
		numbering = delivery.Uncounted
	}
	s.toBackend.Start(q.Next)
	s.toClient.Start(s.clientKind(), q.Seen, numbering)
	if !s.usesSDK {
		s.kept = &keptMessages{out: q.Out}
	}
	return s
}

// enter completes the join.
func (s *Session) enter() {
	r := s.room
	r.addSession(s)
	s.out.Registered() // the client must receive this confirmation before the backend's first message
	if r.outage.Told() != wire.NotWaiting {
		r.tellWaitTo(s.out)
	}
	if s.Info.Resumed && s.usesSDK {
		s.applyCrashes()
	}
	s.applyToClient(s.toClient.Open(r.row.backendKind(), s.Info.Resumed))
	s.open(nil)
}

// Accepted subscribes the session to the room's broadcasts. It is called once the backend has accepted the session.
func (s *Session) Accepted(*Batch) {
	s.accepted, s.everAccepted = true, true
	s.applyToClient(s.toClient.Accepted())
	chans.Wake(s.wake) // for AwaitAgent
}

// EverAccepted reports whether a backend has accepted the session.
func (s *Session) EverAccepted() bool { return s.everAccepted }

// isUntouched reports whether no message has passed in either direction. The next agent can treat such a session as new.
func (s *Session) isUntouched() bool {
	first, _ := s.toBackend.InFlight()
	return first == 1 && s.toClient.Delivered() == 0
}

// Pause is called when the session loses its tunnel or path.
func (s *Session) Pause() {
	s.Mute()
	s.Interrupted()
}

// Interrupted implements Endpoint. Only an upgrade cannot resume.
func (s *Session) Interrupted() {
	if s.agent.losesUpgrade() {
		s.closeUndelivered()
	}
}

// Mute excludes the session from broadcasts until the backend accepts the session again.
func (s *Session) Mute() {
	s.accepted = false
	chans.Wake(s.wake)
}

// Resume unblocks a pending Down call after the session's channel has become ready.
func (s *Session) Resume() {
	s.agent.noteOpened()
	chans.Wake(s.wake)
}

// Leave ends the session after the client has disconnected. If an SDK client may resume, the backend keeps its session.
func (s *Session) Leave(mayResume bool) {
	s.Flush()
	if s.kept != nil {
		s.awaitResend()
	}
	s.room.Update(func() {
		code := wire.CodeNormal
		if mayResume && s.canResume() {
			code = wire.CodeAbnormal
		}
		if s.closeReason == nil {
			s.Info.Ending = s.agent.ending(s.out)
		}
		s.remove(Refusal(code))
	})
	s.room.env.Stats.Sessions.Add(-1)
}

func (s *Session) canResume() bool { return s.usesSDK && s.room.row.acks() }

// Close ends the session and disconnects the client.
func (s *Session) Close(code wire.Code, reason string) {
	s.close(&client.Refusal{Code: s.agent.codeForClient(code), Reason: reason})
}

// Kick is like Close, but records the backend as the cause. Only a client at /agent/ can get an empty reason.
func (s *Session) Kick(code wire.Code, reason string) {
	if reason == "" && s.agent == nil {
		reason = code.Reason()
	}
	s.close(&client.Refusal{Code: code, Reason: reason, ByBackend: true})
}

func (s *Session) close(why *client.Refusal) {
	if s.closeReason != nil {
		return
	}
	told := why
	if s.Info.Kind == tunnel.Upgrade {
		told = s.agent.endingOfUpgraded(why)
	}
	s.room.AfterUnlock(func() { s.closeConnection(told) })
	s.remove(told)
}

// closeConnection disconnects the client. The caller must not hold the room's lock.
func (s *Session) closeConnection(why *client.Refusal) {
	if why.ByBackend {
		s.out.Kick(why.Code, why.Reason)
	} else {
		s.out.Close(why.Code, why.Reason)
	}
}

func (s *Session) remove(why *client.Refusal) {
	if s.closeReason != nil {
		return
	}
	s.closeReason = why
	s.room.removeSession(s)
	if s.held {
		s.room.reportLeave(s)
	}
	chans.Wake(s.wake)
	code := why.Code
	if s.canResume() && !why.ByBackend && code.Reconnect() != wire.ReconnectNever { // the backend takes any other code as final
		code = wire.CodeAbnormal
	}
	if s.channel != nil { // the channel is nil if Path.Open panicked during the join
		s.channel.Close(code)
	}
}

// hasUser reports whether the session is in Room.users. A route with the server's own login has clients without a user.
func (s *Session) hasUser() bool { return s.Info.User != "" || s.Info.Kind == tunnel.Player }

// chargeHead counts a large head against the memory budget, or with sign -1 releases it. A WebSocket keeps its head for the next backend.
func (s *Session) chargeHead(sign int) {
	if size := len(s.Info.Join); s.Info.Kind == tunnel.Upgrade && size > unchargedSize {
		s.out.Charge(sign * size)
	}
}

func (r *Room) addSession(s *Session) {
	s.index = len(r.sessions)
	r.sessions = append(r.sessions, s)
	s.chargeHead(1)
	if !s.hasUser() {
		return
	}
	if r.users == nil {
		r.users = make(map[string]*Session)
	}
	s.next = r.users[s.Info.User]
	r.users[s.Info.User] = s
}

func (r *Room) removeSession(s *Session) {
	s.chargeHead(-1)
	r.sessions = without(r.sessions, s)
	if !s.hasUser() {
		return
	}
	head := r.users[s.Info.User]
	at := &head
	for *at != s {
		at = &(*at).next
	}
	*at = s.next
	if head == nil {
		delete(r.users, s.Info.User)
	} else {
		r.users[s.Info.User] = head
	}
}

// WakeReaders makes every blocked call of Session.Down or Request.Send in the room retry its message.
func (r *Room) WakeReaders() {
	for _, s := range r.sessions {
		chans.Wake(s.wake)
	}
	for _, q := range r.requests {
		chans.Wake(q.wake)
	}
}
