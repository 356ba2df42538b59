package sdk

import (
	"bytes"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// Session represents one client in a room. A client that resumes after a reconnect keeps the same *Session. Its methods are
// safe for concurrent use.
type Session struct {
	// Data holds the application's state for the session.
	Data any

	room   *Room
	client clientKey
	byID   bool // the client's first connection named the room by its ID

	// Guarded by room.mu.
	att      *attachment // the tunnel of the session's channels; nil while the room waits for the client to reconnect
	conn     wire.ConnID // identifies the client's connection to its node
	channel  uint32      // the channel of the client's newest connection
	channels []uint32    // all channels on att; a client has two while it switches nodes
	binds    uint64      // number of channels so far
	firstSeq uint64      // sequence number of the first message on channel
	sent     sentMessages
	joined   bool
	joinBody []byte // encoded wire.JoinBody
	kicked   bool   // Close was called
	left     bool
	ending   tunnel.Ending // from the node's last Close frame
	resumed  bool          // the client was reconnecting when it opened this session
	lost     lostMessages
	held     delayedClose

	// Owned by the tunnel's reader.
	newestChannel *inboundChannel // head of the list of open channels, linked by prev
	sentData      bool            // the client has sent a reliable message

	// Owned by the worker that runs the room's handlers.
	lastHandled uint64 // sequence number of the last handled message
	unacked     bool
	withheld    []withheldMessage

	connected atomic.Bool
	gapDue    atomic.Bool   // the client may have had a gap that Handlers.Reconnect has not been told of
	hadGap    atomic.Bool   // see HadGap
	lastAcked atomic.Uint64 // sequence number of the last acknowledged message
	awaited   atomic.Uint64 // the message whose acknowledgement the client waits for
	roundTrip atomic.Uint32 // see RTT
}

type clientKey = commit.ClientKey

// bindSession finds or creates a client's session and binds the session to o.Channel. If the session has already joined,
// bindSession confirms the join to the node.
func (r *Room) bindSession(att *attachment, o *tunnel.Session) (s *Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var body wire.JoinBody
	_ = body.Decode(o.Join) // already validated by the tunnel
	client := clientKey{User: o.User, ID: o.Client}
	if s = r.sessions[client]; s == nil || s.kicked {
		if s == nil && r.phase != phaseGone {
			r.b.sessions.Add(1)
		}
		s = &Session{room: r, client: client, byID: len(body.Room) == 0, resumed: o.Resumed}
		if o.Resumed {
			s.sent.renumber()
		}
		if r.phase != phaseGone {
			r.sessions[client] = s
		}
	}
	s.joinBody = o.Join
	if r.name == "" {
		r.name = string(body.Room)
	}
	if s.att != att {
		s.channels = nil
	}
	s.channels, s.binds = append(s.channels, o.Channel), s.binds+1
	// Ignore a late Open from the client's previous node, unless all other channels have closed.
	if s.att != att || o.Next >= s.firstSeq || s.newestChannel == nil {
		s.att, s.conn, s.channel, s.firstSeq = att, o.Conn, o.Channel, o.Next
		s.roundTrip.Store(0)
	}
	if r.uplinkAtt == att {
		if len(s.channels) > maxChannels {
			r.up.CloseSession(s.channels[0], s.sent.last+1, wire.CodeGoingAway, "")
			s.channels = s.channels[1:]
		}
		if pending := r.pendingCloses[client]; pending != nil {
			s.sent = pending.sent
			s.startChannel(att, o.Channel)
			s.closeChannels(pending.code, pending.reason)
			s.closeOnResume(pending.code, pending.reason)
		} else if s.startChannel(att, o.Channel); s.joined {
			r.up.Join(o.Channel)
		}
	}
	return s
}

// channelClosed records the node's Close frame for in, and moves the session to another of its channels if it has one.
func (s *Session) channelClosed(in *inboundChannel, code wire.Code, reason []byte) {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	s.confirmClose(code)
	s.ending = tunnel.Ending{Code: code, Reason: string(reason)}
	if other := in.unlink(); other != nil && s.att == in.att && s.channel == in.channel {
		s.conn, s.channel, s.firstSeq = other.conn, other.channel, 0
	}
}

// skip discards a session that closed before its Join handler ran, and reports whether it did so. Only overloaded
// rooms skip sessions, to bound their memory while a handler hangs.
func (s *Session) skip(att *attachment, channel uint32) bool {
	r := s.room
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.inbox.overloaded() || s.joined || s.left || s.kicked || s == r.joining || r.att != att || s.att != att || s.channel != channel {
		return false
	}
	s.left = true // makes handleOpen skip the session's queued evOpen event
	delete(r.sessions, s.client)
	r.b.sessions.Add(-1)
	r.up.CloseSession(channel, s.sent.last+1, wire.CodeNormal, "")
	return true
}

// endedSession holds the state that a room needs to drop duplicate messages and report gaps when a client rejoins.
type endedSession struct {
	client      clientKey
	conn        wire.ConnID
	lastHandled uint64
	at          time.Time
}

const (
	// maxEndedSessions and endedSessionTTL limit the number and the age of the entries in endedSessions.
	maxEndedSessions = commit.MaxEndedSessions
	endedSessionTTL  = 10 * time.Minute
)

// endedSessions lists a room's recently ended sessions. Room.mu guards it.
type endedSessions struct {
	list      []endedSession // oldest first
	truncated bool           // at least one old entry was dropped
}

// add appends an entry, and drops expired and excess ones.
func (e *endedSessions) add(s endedSession) {
	s.at = time.Now()
	for len(e.list) > 0 && (s.at.Sub(e.list[0].at) > endedSessionTTL || len(e.list) >= maxEndedSessions) {
		e.list, e.truncated = e.list[1:], true
	}
	e.list = append(e.list, s)
}

// find returns the client's previous session.
func (e *endedSessions) find(client clientKey) (_ endedSession, ok bool) {
	for i := len(e.list) - 1; i >= 0; i-- {
		if e.list[i].client == client {
			return e.list[i], true
		}
	}
	return endedSession{}, false
}

// User returns the user ID from the client's token.
func (s *Session) User() string { return s.client.User }

// Info describes a session's client. Any field may be empty.
type Info struct {
	// Name is the user's display name from the token.
	Name string
	// Data is the application data from the token. See UserToken.Data.
	Data []byte
	// Addr is the client's IP address without a port, or empty if unknown.
	Addr string
	// Region is the region of the node that the client is connected to.
	Region string
	// Transport is the client's transport, such as "websocket" or "tcp".
	Transport string
	// RTT is the round-trip time between the client and its node at connect time. It is zero if unknown, as on plain UDP.
	RTT time.Duration
	// Version is the version of the application, from ClientConfig.Version.
	Version string
}

// Info returns details of the client's most recent connection.
func (s *Session) Info() Info {
	s.room.mu.Lock()
	var body wire.JoinBody
	_ = body.Decode(s.joinBody) // already validated by the tunnel
	s.room.mu.Unlock()
	return infoOf(&body)
}

func infoOf(body *wire.JoinBody) Info {
	return Info{
		Name: string(body.Name), Data: bytes.Clone(body.Data), Addr: string(body.Addr), Transport: string(body.Transport),
		RTT: time.Duration(body.RTTMs) * time.Millisecond, Version: string(body.Version), Region: string(body.Region),
	}
}

// ClientID returns the client's ID, which is not secret. An SDK client keeps its ID across reconnects. Other clients are
// assigned a random ID.
func (s *Session) ClientID() wire.ClientID { return s.client.ID }

// Resumed reports whether the client was in the room before this session began, for example on a backend that has failed.
func (s *Session) Resumed() bool { return s.resumed }

// JoinedByID reports whether the client asked for the room by its ID instead of a name. Anyone can compute the ID of a name, and
// [Room.Name] may then be the ID. A short name of lowercase letters and digits, such as "lobby", is itself an ID.
func (s *Session) JoinedByID() bool { return s.byID }

// CloseStatus reports how the client's connection has ended. Call it in Handlers.Leave. The code is 1006 for a lost
// connection, and 1000 for most other ends. A client at /agent/ also passes on the code and the reason of its close frame.
func (s *Session) CloseStatus() (code wire.Code, reason string) {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	if s.ending.Code == 0 || s.ending.Code == wire.CodeLost {
		return wire.CodeAbnormal, ""
	}
	return s.ending.Code, s.ending.Reason
}

// Room returns the room that the client joined.
func (s *Session) Room() *Room { return s.room }

// Send sends a copy of data to the client. It blocks while the tunnel is congested. The backend keeps the message until
// the client has received it, and resends it after a broken connection. Send can return [ErrGone] or [ErrTooBig].
func (s *Session) Send(data []byte) error { return s.send(data, false) }

// SendUnreliable sends a message that may be lost, for example under congestion. The message may overtake reliable messages,
// but unreliable messages never arrive out of order. The size limit is 32 KiB. Messages of up to 1,000 bytes fit on every
// transport.
func (s *Session) SendUnreliable(data []byte) error { return s.send(data, true) }

func (s *Session) send(data []byte, unreliable bool) error {
	return s.room.send(s, len(data), unreliable, func() { s.sendLocked(data, unreliable) })
}

// sendLocked sends one message. The caller holds s.room.mu.
func (s *Session) sendLocked(data []byte, unreliable bool) {
	if !unreliable {
		s.sendReliable(data)
	} else if len(s.openChannels()) > 0 {
		s.room.up.ToSession(s.channel, 0, data, true)
	}
}

// Close disconnects the client with the given code and reason. The reason is limited to 123 bytes. Messages already sent to
// the session are delivered first, and later messages from it are dropped. Leave is called if the session had joined. In
// Handlers.Error, the sender of a failed message first gets its acknowledgement.
//
// Close returns [ErrGone] if the session is already closed, and [ErrDetached] until it has resumed after a broken tunnel.
func (s *Session) Close(code wire.Code, reason string) error {
	s.room.mu.Lock()
	defer s.room.mu.Unlock()
	return s.closeLocked(code, reason)
}

func (s *Session) closeLocked(code wire.Code, reason string) error {
	r := s.room
	switch {
	case s.left || s.kicked:
		return ErrGone
	case r.att == nil || s.att != r.att && s.att != nil:
		return ErrDetached
	case s.held.take(code, reason):
		return nil
	}
	end := event{kind: evClose, att: r.att, session: s, channel: s.channel}
	if s.closeChannels(code, reason); s.joined { // otherwise Join runs again for a returning client
		s.closeOnResume(code, reason)
	}
	if s.att == nil { // s.channel is closed, and a later tunnel may use its number for another client
		end = event{kind: evExpireSession, session: s, seq: s.binds}
	}
	r.postLocked(end) // the worker also flushes the tunnel
	return nil
}

// closeChannels marks the session as closed, and closes its channels. The caller holds s.room.mu.
func (s *Session) closeChannels(code wire.Code, reason string) {
	s.kicked = true
	for _, channel := range s.openChannels() {
		if s.sent.acked < s.sent.beforeChannel && s.att.tun.Resumes() { // the node's Repeat would arrive too late
			s.resendFrom(channel, 0)
		}
		s.room.up.CloseSession(channel, s.sent.last+1, code, reason)
	}
}
