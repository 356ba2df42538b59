package client

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/hathora"
)

var (
	noDeadline  time.Time
	errBadToken = errors.New("token or one of its fields is too long")
)

// newClient returns the client that the handshake is for. The caller sets its transport. Its reader has a buffer of the given
// size, with the bytes that were read already. The buffer of the handshake must not be used afterwards.
func (hs *handshake) newClient(via string, buffer int) *client {
	c := &client{srv: hs.srv, hs: hs, pc: hs.pc, addr: hs.addr, via: via, slot: -1}
	c.rd = pipe.NewReader(hs.nc, buffer)
	c.rd.Unread(hs.rd.Buffered())
	hs.rd.Discard(len(hs.rd.Buffered()))
	c.w = pipe.NewWriter(hs.nc)
	c.paced = hs.srv.cfg.MessagesPerSecond+hs.srv.cfg.BytesPerSecond > 0 && !(hs.srv.cfg.LiftLoopback && hs.addr.IsLoopback())
	c.life.Store(lifeBusy)
	hs.c = c
	return c
}

// join reads the client until it has asked for a room, and lets it in or refuses it. joined says which.
func (hs *handshake) join(ctx context.Context) (joined bool) {
	c, need, ok := hs.c, 1, true
	for ok && hs.request.Out == nil {
		if _, err := c.rd.Fill(need); err != nil {
			c.end(wire.CodePolicy, "No first message in time", "silent")
			break
		}
		need, ok = c.consume()
	}
	hs.settled()
	if c.closed.Load() == 0 && hs.enter(ctx) {
		return true
	}
	hs.fail(c.reason())
	hs.kept = true
	c.hangUp()
	return false
}

// enter adds the client to its room and starts its reader.
func (hs *handshake) enter(ctx context.Context) bool {
	c, s := hs.c, hs.srv
	if !s.perApp.Acquire(c.app, s.cfg.ConnsPerApp) {
		hs.full()
		return false
	}
	defer func() {
		if c.session == nil { // refused, or a panic
			s.perApp.Release(c.app)
		}
	}()
	c.pc.SetOwner(c.app.Hash())
	session, refusal := s.d.Router.Join(ctx, hs.request)
	if refusal != nil {
		c.Close(refusal.Code, refusal.Reason)
		return false
	}
	c.session, c.hs = session, nil
	_ = c.pc.SetReadDeadline(noDeadline)
	if c.quiet {
		c.pc.KeepAlive(s.cfg.Ping, 3)
	}
	s.count.joined.Add(hs.revision, 1)
	s.count.sessions.Add(c.via, 1)
	hs.kept = true
	hs.measured(hs.request.RTT)
	s.wheel.add(c)
	go c.run()
	return true
}

// full refuses a client because its app has reached its limit of sessions.
func (hs *handshake) full() {
	hs.srv.count.refused.Add("per_app", 1)
	hs.c.Close(wire.CodeTryLater, "Too many connections of this app")
}

// identify checks a token that came in a message, and closes the client if it may not join.
func (hs *handshake) identify(token []byte) (who Verified, ok bool) {
	who, err := hs.srv.verify(token)
	if err != nil || !hs.c.app.IsZero() && who.App != hs.c.app {
		hs.c.Close(wire.CodeBadToken, "")
		return who, false
	}
	return who, hs.admits(who)
}

// admits applies a valid token if the app is served here.
func (hs *handshake) admits(who Verified) bool {
	allowed, most := hs.srv.d.Policy(who.App)
	if !allowed {
		hs.c.Close(wire.CodeUnknownApp, "App is not served here")
		return false
	}
	hs.c.app, hs.c.max = who.App, int32(min(most, math.MaxInt32))
	return true
}

// verify checks a token and that its user can be named to a backend.
func (s *Server) verify(token []byte) (Verified, error) {
	if len(token) > hathora.MaxToken {
		return Verified{}, errBadToken
	}
	who, err := s.d.Auth.Verify(token)
	if err == nil && (len(who.User) > wire.MaxUser || len(who.Name) > wire.MaxName || len(who.Data) > wire.MaxJoinData) {
		err = errBadToken
	}
	return who, err
}

// oneRoom is the reason for closing a client with a token for another room.
const oneRoom = "The token is for another room"

// ask notes which room the client wants to join. It returns false, because the client is not read until it has joined.
func (hs *handshake) ask(who Verified, room wire.RoomID, revision string) bool {
	if !who.opens(room) {
		hs.c.Close(wire.CodeBadToken, oneRoom)
		return false
	}
	hs.revision = revision
	hs.request = JoinRequest{
		App: who.App, Room: room, User: who.User, Addr: hs.addr, Next: 1, Out: hs.c,
		Name: who.Name, Data: who.Data, Transport: hs.c.via, RTT: hs.pc.RTT(),
	}
	return false
}

// askText is ask for a room that a text names.
func (hs *handshake) askText(who Verified, text, revision string) bool {
	room, err := wire.ParseRoomID(text)
	if err != nil {
		hs.c.Close(wire.CodeBadRoomID, "")
		return false
	}
	return hs.ask(who, room, revision)
}
