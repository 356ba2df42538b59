package client

import (
	"context"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"net/netip"
	"time"

	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/hathora"
)

const (
	headBuffer    = 4 << 10  // read buffer size during the handshake
	sessionBuffer = 16 << 10 // read buffer size during the session
)

// handshake holds a connection's state until the client joins a room. The session then continues in a new goroutine, which
// frees the large stack that the TLS handshake needed.
type handshake struct {
	srv        *Server
	pc         *pipe.Conn
	nc         net.Conn // pc, or a *tls.Conn that wraps pc
	rd         *pipe.Reader
	from       netip.Addr // address of the client or of an HTTP proxy
	addr       netip.Addr // address of the client; set by admitAddr
	handedOver bool       // the session or the HTTP server is now responsible for calling connClosed
	isHTTP     bool       // the HTTP server owns the connection

	c        *client
	first    func(text bool, payload []byte) bool // handles a legacy WebSocket client's messages until it joins
	request  JoinRequest                          // Out is nil until the client has sent its request
	revision string                               // protocol revision, used as a metric label
}

func (hs *handshake) run(ctx context.Context, serve func(*handshake, context.Context)) {
	defer hs.srv.running.Done()
	defer hs.finish()
	_ = hs.pc.SetReadDeadline(time.Now().Add(hs.srv.cfg.Handshake))
	serve(hs, ctx)
}

func (hs *handshake) finish() {
	if r := recover(); r != nil {
		hs.srv.logPanic(r)
		hs.fail(labelPanic)
	}
	hs.markComplete()
	if hs.rd != nil {
		hs.rd.Close()
	}
	if !hs.isHTTP {
		hs.unregister()
	}
	if !hs.handedOver {
		_ = hs.pc.Close()
		hs.srv.connClosed(hs.addr)
	}
}

// unregister removes the connection from the set that shutdown closes.
func (hs *handshake) unregister() {
	hs.srv.mu.Lock()
	defer hs.srv.mu.Unlock()
	delete(hs.srv.handshakes, hs)
}

// markComplete stops counting the connection against Config.MaxHalfOpen.
func (hs *handshake) markComplete() {
	hs.srv.halfOpen.Remove(hs)
}

func (hs *handshake) fail(reason string) { hs.srv.count.failed.Add(reason, 1) }

func (hs *handshake) peer() netip.Addr { return ratelimit.Addr(hs.pc.RemoteAddr()) }

// reportRTT passes the connection's round-trip time to Deps.OnRTT, unless the peer is a proxy.
func (hs *handshake) reportRTT(rtt time.Duration) {
	if f := hs.srv.deps.OnRTT; f != nil && rtt > 0 && hs.from == hs.peer() && !hs.srv.isProxy(hs.from) {
		f(hs.from, rtt)
	}
}

// resolveAddr sets hs.from, and must run before any other read. If header is true and the peer is a trusted proxy, the
// address comes from the PROXY header. resolveAddr returns false if that header is missing or malformed.
func (hs *handshake) resolveAddr(header bool) bool {
	hs.from = hs.peer()
	if !header || !hs.srv.isProxy(hs.from) {
		return true
	}
	client, err := readProxyHeader(hs.pc)
	if err != nil {
		hs.fail("no_proxy_header")
		return false
	}
	if client.IsValid() {
		hs.from = client
	}
	return true
}

// admitAddr counts the connection against Config.ConnsPerIP. It returns false if addr has reached that limit.
func (hs *handshake) admitAddr(addr netip.Addr) bool {
	exempt := !addr.IsValid() || hs.srv.cfg.LiftLoopback && addr.IsLoopback()
	if !exempt && !hs.srv.perHost.Acquire(ratelimit.Host(addr), hs.srv.cfg.ConnsPerIP) {
		hs.srv.count.refused.Add("per_ip", 1)
		return false
	}
	hs.addr = addr
	return true
}

// negotiateTLS performs a TLS handshake if the client starts one. It accepts a client without TLS only if plain is true.
func (hs *handshake) negotiateTLS(cfg *tls.Config, plain bool) (ok bool) {
	if cfg != nil {
		first, err := hs.pc.PeekByte()
		if err != nil {
			hs.fail("silent")
			return false
		}
		if pipe.IsTLS(first) {
			tc := tls.Server(hs.pc, cfg)
			if err := tc.Handshake(); err != nil {
				hs.fail("tls")
				return false
			}
			hs.nc = tc
			plain = true
		}
	}
	hs.rd = pipe.NewReader(hs.nc, headBuffer)
	if !plain {
		hs.fail("plain")
	}
	return plain
}

// closeGracefully flushes and half-closes the connection. It then waits up to Config.Linger for the client to close its end.
func (hs *handshake) closeGracefully() {
	hs.markComplete()
	pipe.NewWriter(hs.nc).CloseAfterFlush(hs.srv.cfg.Linger)
	_ = hs.pc.SetReadDeadline(time.Now().Add(hs.srv.cfg.Linger))
	_ = discardInput(hs.rd)
}

// tcp serves one connection on the TCP port.
func (hs *handshake) tcp(ctx context.Context) {
	if !hs.resolveAddr(hs.srv.cfg.ProxyTCP) || !hs.admitAddr(hs.from) || !hs.negotiateTLS(hs.srv.tcpTLS, ratelimit.Contains(hs.srv.cfg.PlainFrom, hs.peer())) {
		return
	}
	b, err := hs.rd.Fill(len(wire.Magic))
	if err != nil {
		hs.fail("silent")
		return
	}
	if beginsWithProxyHeader(b) {
		hs.fail("proxy_header")
		return
	}
	isNative := string(b[:len(wire.Magic)]) == wire.Magic
	c := hs.newClient("tcp", sessionBuffer)
	if isNative {
		c.transport = newNative(c)
	} else {
		c.transport, c.keepAliveOnly = &legacyTCP{c: c}, true
	}
	hs.join(ctx)
}

// isProxy reports whether addr belongs to a trusted load balancer or HTTP proxy.
func (s *Server) isProxy(addr netip.Addr) bool { return ratelimit.Contains(s.cfg.ProxyFrom, addr) }

var errBadToken = errors.New("verify token: the token or its user ID, name or data is too long")

// newClient creates the client and moves the bytes buffered in hs.rd to the client's own Reader. The caller must set the
// transport and stop using hs.rd.
func (hs *handshake) newClient(transportName string, buffer int) *client {
	c := &client{srv: hs.srv, hs: hs, pc: hs.pc, addr: hs.addr, transportName: transportName, slot: -1}
	c.rd = pipe.NewReader(hs.nc, buffer)
	c.rd.Unread(hs.rd.Buffered())
	hs.rd.Close()
	c.w = pipe.NewWriter(hs.nc)
	c.throttled = hs.srv.cfg.MessagesPerSecond+hs.srv.cfg.BytesPerSecond > 0 && !(hs.srv.cfg.LiftLoopback && hs.addr.IsLoopback())
	c.readState.Store(readerBusy)
	hs.c = c
	return c
}

// join reads the client's request and starts its session. On failure it closes the connection and returns false.
func (hs *handshake) join(ctx context.Context) (joined bool) {
	c, need, ok := hs.c, 1, true
	for ok && hs.request.Out == nil {
		if _, err := c.rd.Fill(need); err != nil {
			c.end(wire.CodePolicy, "No first message in time", "silent")
			break
		}
		need, ok = c.consume()
	}
	hs.markComplete()
	if c.closed.Load() == 0 && hs.startSession(ctx) {
		return true
	}
	hs.fail(c.reason())
	hs.handedOver = true
	c.teardown()
	return false
}

// startSession adds the client to its room and starts its reader.
func (hs *handshake) startSession(ctx context.Context) bool {
	c, s := hs.c, hs.srv
	if !s.perApp.Acquire(c.app, s.cfg.ConnsPerApp) {
		hs.rejectAppFull()
		return false
	}
	defer func() {
		if c.session == nil { // Join rejected the client or panicked
			s.perApp.Release(c.app)
		}
	}()
	c.pc.SetOwner(c.app.Hash())
	session, refusal := s.deps.Router.Join(ctx, hs.request)
	if refusal != nil {
		c.Close(refusal.Code, refusal.Reason)
		return false
	}
	c.session, c.hs = session, nil
	_ = c.pc.SetReadDeadline(time.Time{})
	if c.keepAliveOnly {
		c.pc.KeepAlive(s.cfg.Ping, 3)
	}
	s.count.joined.Add(hs.revision, 1)
	s.count.sessions.Add(c.transportName, 1)
	hs.handedOver = true
	hs.reportRTT(hs.request.RTT)
	s.wheel.add(c)
	go c.readLoop()
	return true
}

func (hs *handshake) rejectAppFull() {
	hs.srv.count.refused.Add("per_app", 1)
	hs.c.Close(wire.CodeTryLater, "Too many connections of this app")
}

// identify verifies the client's token and applies the app's policy. On failure it closes the client.
func (hs *handshake) identify(token []byte) (claims Verified, ok bool) {
	claims, err := hs.srv.verify(token)
	if err != nil || !hs.c.app.IsZero() && claims.App != hs.c.app {
		hs.c.Close(wire.CodeBadToken, "")
		return claims, false
	}
	return claims, hs.applyPolicy(claims)
}

// applyPolicy sets the client's app and message limit. It closes the client if the node does not serve the app.
func (hs *handshake) applyPolicy(claims Verified) bool {
	allowed, limit := hs.srv.deps.Policy(claims.App)
	if !allowed {
		hs.c.Close(wire.CodeUnknownApp, "App is not served here")
		return false
	}
	hs.c.app, hs.c.maxMessage = claims.App, int32(min(limit, math.MaxInt32))
	return true
}

// verify verifies a token and checks that its fields fit in an Open frame.
func (s *Server) verify(token []byte) (Verified, error) {
	if len(token) > hathora.MaxToken {
		return Verified{}, errBadToken
	}
	claims, err := s.deps.Auth.Verify(token)
	if err == nil && (len(claims.User) > wire.MaxUser || len(claims.Name) > wire.MaxName || len(claims.Data) > wire.MaxJoinData) {
		err = errBadToken
	}
	return claims, err
}

const reasonWrongRoom = "The token is for another room"

// requestRoom records the join request. It always returns false, which suspends reading until the client has joined.
func (hs *handshake) requestRoom(claims Verified, room wire.RoomID, revision string) bool {
	if !claims.allowsRoom(room) {
		hs.c.Close(wire.CodeBadToken, reasonWrongRoom)
		return false
	}
	hs.revision = revision
	hs.request = JoinRequest{
		App: claims.App, Room: room, User: claims.User, Addr: hs.addr, Next: 1, Out: hs.c,
		Name: claims.Name, Data: claims.Data, Transport: hs.c.transportName, RTT: hs.pc.RTT(),
	}
	return false
}

// requestRoomText is like requestRoom but parses the room ID from text.
func (hs *handshake) requestRoomText(claims Verified, text, revision string) bool {
	room, err := wire.ParseRoomID(text)
	if err != nil {
		hs.c.Close(wire.CodeBadRoomID, "")
		return false
	}
	return hs.requestRoom(claims, room, revision)
}
