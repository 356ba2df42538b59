package room

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// Session represents one client in a room. The methods that implement client.Session must be called without the room's lock.
type Session struct {
	// Info describes the session to the backend. The room's current route sets Info.Channel and Info.Gen.
	Info tunnel.Session

	room    *Room
	out     client.Out
	output  Output
	usesSDK bool  // the client can resend messages and handle gaps
	sweeps  uint8 // calls of Sweep, which alone uses it

	roundTrip uint32 // the microseconds that the backend should know, or 0

	agent          *agentPeer // nil unless the transport is wire.AgentTransport
	exchange       exchange   // unused unless Info.Kind != tunnel.Player is set
	backendVersion string     // version that the client requires, or empty

	channel      Channel         // nil until the join completes
	closeReason  *client.Refusal // why the session ended, or nil
	accepted     bool            // set once the backend accepts the session; only accepted sessions receive broadcasts
	everAccepted bool            // some backend has accepted the session, so its join is complete
	held         bool            // Registry.OnHold has reported that the session waits
	wake         chan struct{}   // wakes the client's reader; nil until the reader first waits
	index        int             // position in Room.sessions or Room.requests
	next         *Session        // the same user's next session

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
	if _, denied := g.denied.Get(Key{q.App, q.Room}); denied {
		return nil, Refusal(wire.CodeRoomNotFound)
	}
	if q.BackendVersion != "" && g.env.Table.Level() < placement.VersionsLevel {
		return nil, &client.Refusal{Code: wire.CodeTryLater, Reason: reasonVersionsDisabled}
	}
	if len(q.Request) > 0 && g.env.Table.Level() < placement.RequestsLevel {
		return nil, refusalOldCluster
	}
	s := g.newSession(q)
	if s.Info.Kind.IsRequest() {
		return g.joinRequest(ctx, s, q)
	}
	start, stats := time.Now(), &g.env.Stats
	if refusal := g.admit(ctx, s, q); refusal != nil {
		stats.JoinsRefused.Add(1)
		return nil, refusal
	}
	s.out.Flush()
	stats.Sessions.Add(1)
	stats.Joins.Add(1)
	stats.JoinTime.Observe(time.Since(start))
	return s, nil
}

// admit adds s to its room, and waits until it has a channel.
func (g *Registry) admit(ctx context.Context, s *Session, q *client.JoinRequest) *client.Refusal {
	key := Key{q.App, q.Room}
	g.Update(key, func(r *Room) {
		s.room = r
		// The room's lock ensures that either this check or CloseBanned sees a concurrent ban.
		if s.closeReason = g.CheckBan(q.App, q.User); s.closeReason != nil {
			return
		}
		if !r.HasClients() && !r.placing && g.Row(key).Backend == 0 && s.Info.Kind != tunnel.Wake && !g.allowUnknownRoom(q) {
			g.env.Stats.JoinsRateLimited.Add(1)
			s.closeReason = &client.Refusal{Code: wire.CodeTryLater, Reason: "too many connections to unknown rooms, try later", RateLimited: true}
			return
		}
		r.joining = append(r.joining, s)
		r.placeTried = false // this client may need another version, or the leader no longer holds free rooms after a recovery
	})
	return s.awaitAdmission(ctx)
}

func (g *Registry) allowUnknownRoom(q *client.JoinRequest) bool {
	if g.env.Config.ExemptLoopback && q.Addr.Unmap().IsLoopback() {
		return true
	}
	var head wire.RequestHead
	isServer := head.Decode(q.Request) == nil && head.Flags&wire.RequestServer != 0
	now := time.Now()
	if isServer { // it acts for all users of its app
		return g.perApp.Allow(q.App, now)
	}
	return g.perAddr.Allow(q.Addr, now) && (q.User == "" || g.perUser.Allow(appUser{q.App, q.User}, now)) && g.perApp.Allow(q.App, now) &&
		g.Spare.Allow(Key{q.App, q.Room}, g.env.Holder(q.App).AsUser(q.User).From(q.Addr))
}

func (g *Registry) newSession(q *client.JoinRequest) *Session {
	body := wire.JoinBody{
		Room: []byte(q.RoomName), Name: []byte(q.Name), Data: q.Data, Transport: []byte(q.Transport),
		RTTMs: uint32(q.RTT.Milliseconds()), Version: []byte(q.Version), Request: q.Request, RoomRules: q.RoomRules,
	}
	if q.Addr.IsValid() {
		body.Addr = []byte(q.Addr.WithZone("").String())
	}
	s := &Session{out: q.Out, usesSDK: q.Native, backendVersion: q.BackendVersion, output: Output{To: q.Out}}
	if q.Transport == wire.AgentTransport {
		s.agent, body.Version = newAgentPeer(q.Request), []byte(wire.AgentControlVersion)
	}
	s.Info = tunnel.Session{
		Room: q.Room, User: q.User, Client: q.Client, Resumed: q.Resumed,
		Conn: wire.ConnID{Node: g.env.Node, Seq: g.lastConn.Add(1)},
	}
	s.Info.Kind = tunnel.KindOf(&body)
	if s.Info.Kind != tunnel.Player {
		s.Info.Join = body.Append(make([]byte, 0, 128+len(q.Data)+len(q.Request)))
	} else {
		s.Info.Join = bytes.Clone(body.Append(make([]byte, 0, 128))) // the clone drops the spare capacity
	}
	if q.Client == (wire.ClientID{}) {
		_, _ = rand.Read(s.Info.Client[:]) // never fails
	}
	numbering := delivery.Unnumbered
	if q.Resumed && !q.Resumes {
		numbering = delivery.Uncounted
	}
	s.toBackend.Start(q.Next)
	s.toClient.Start(s.clientKind(), q.Seen, numbering)
	if !s.usesSDK && !s.Info.Kind.IsRequest() {
		s.kept = &keptMessages{out: q.Out}
	}
	return s
}

// awaitAdmission blocks until reconcile admits the session, or returns the reason why the join failed. The caller must not
// hold the room's lock.
func (s *Session) awaitAdmission(ctx context.Context) (refusal *client.Refusal) {
	r := s.room
	r.Lock()
	if s.channel != nil {
		r.Unlock()
		return nil
	}
	wake := make(chan struct{}, 1)
	s.wake, refusal = wake, s.closeReason
	r.Unlock()
	if refusal != nil {
		return refusal
	}
	s.out.Waiting()
	select {
	case <-wake:
	case <-time.After(s.admissionWait()):
		r.env.Stats.JoinsTimedOut.Add(1)
		r.registry.NoteRejection(r.App)
		refusal = s.noBackendRefusal()
	case <-ctx.Done():
		refusal = Refusal(wire.CodeGoingAway)
	case <-r.env.Done():
		refusal = Refusal(wire.CodeRestart)
	}
	r.Update(func() {
		if s.channel != nil {
			refusal = nil
			return
		}
		refusal = cmp.Or(s.closeReason, refusal)
		r.joining = slices.DeleteFunc(r.joining, func(other *Session) bool { return other == s })
	})
	return refusal
}

// admitNext completes the oldest waiting join, or rejects the join if the backend has the wrong version.
func (r *Room) admitNext(row Row) {
	if row.Backend != r.row.Backend { // a route to a peer can outlive its row
		row = r.row
	}
	s := r.joining[0]
	if r.joining[0] = nil; len(r.joining) == 1 {
		r.joining = r.joining[:0] // keeps the capacity
	} else {
		r.joining = r.joining[1:]
	}
	if s.closeReason = s.checkBackend(row); s.closeReason != nil {
		chans.Wake(s.wake)
		return
	}
	r.SetNameFromJoin(s.Info.Join)
	if s.Info.Kind.IsRequest() {
		r.admitRequest(s)
		return
	}
	r.addSession(s)
	s.out.Registered() // the client must receive this confirmation before the backend's first message
	if r.notice.told != wire.NotWaiting {
		s.tellWait()
	}
	if s.Info.Resumed && s.usesSDK {
		s.applyCrashes()
	}
	s.applyToClient(s.toClient.Open(r.row.backendKind(), s.Info.Resumed))
	s.open(nil)
}

func (r *Room) rejectJoins(why *client.Refusal) {
	for _, s := range r.joining {
		s.closeReason = why
		chans.Wake(s.wake)
	}
	r.joining = nil
}

// Accepted subscribes the session to the room's broadcasts. It is called once the backend has accepted the session.
func (s *Session) Accepted(*Batch) {
	s.accepted, s.everAccepted = true, true
	s.applyToClient(s.toClient.Accepted())
}

// Pause is called when the session loses its tunnel or route.
func (s *Session) Pause() {
	s.Mute()
	s.Interrupted()
}

// Mute excludes the session from broadcasts until the backend accepts the session again.
func (s *Session) Mute() {
	s.accepted = false
	chans.Wake(s.wake)
}

// Resume unblocks a pending Down call after the session's channel has become ready.
func (s *Session) Resume() {
	s.exchange.opened = true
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
		if s.agent != nil {
			s.recordEnding()
		}
		s.remove(Refusal(code))
	})
	s.room.env.Stats.Sessions.Add(-1)
}

func (s *Session) canResume() bool { return s.usesSDK && s.room.row.acks() }

// Close ends the session and disconnects the client.
func (s *Session) Close(code wire.Code, reason string) {
	s.close(&client.Refusal{Code: s.codeForAgentClient(code), Reason: reason})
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
	if s.Info.Kind != tunnel.Player {
		told = s.exchangeEnding(why)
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
	if r := s.room; s.held && r.isServed(s) { // the room's hold lasts until its first session is served
		r.report(Hold{Until: time.Now(), Next: r.row.Epoch}, s.out)
	} else if s.held {
		r.report(Hold{Until: time.Now()}, s.out)
	}
	chans.Wake(s.wake)
	code := why.Code
	if s.canResume() && !why.ByBackend && code.Reconnect() != wire.ReconnectNever { // the backend takes any other code as final
		code = wire.CodeAbnormal
	}
	if s.channel != nil { // the channel is nil if Route.Open panicked during the join
		s.channel.Close(code)
	}
}

// hasUser reports whether the session is in Room.users. A route with the server's own login has clients without a user.
func (s *Session) hasUser() bool { return s.Info.User != "" || s.Info.Kind == tunnel.Player }

func (r *Room) addSession(s *Session) {
	s.index, r.sessions = len(r.sessions), append(r.sessions, s)
	if s.chargeHead(1); !s.hasUser() {
		return
	}
	if r.users == nil {
		r.users = make(map[string]*Session)
	}
	s.next, r.users[s.Info.User] = r.users[s.Info.User], s
}

// without removes s from the list that s.index refers to, and moves the last session into its place.
func without(list []*Session, s *Session) []*Session {
	last := len(list) - 1
	list[last].index = s.index
	list[s.index] = list[last]
	return slices.Delete(list, last, last+1)
}

func (r *Room) removeSession(s *Session) {
	if s.Info.Kind.IsRequest() {
		r.removeRequest(s)
		return
	}
	s.chargeHead(-1)
	if r.sessions = without(r.sessions, s); !s.hasUser() {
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

// WakeReaders makes every blocked Session.Down call in the room retry its message.
func (r *Room) WakeReaders() {
	for _, s := range r.sessionsAndRequests() {
		chans.Wake(s.wake)
	}
}
