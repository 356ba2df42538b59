package client

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/admission"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	handshakeBufferSize = 4 << 10  // read buffer size during the handshake
	sessionBufferSize   = 16 << 10 // read buffer size during the session
)

// handshake holds a connection's state until the client joins a room. The session then continues in a new goroutine, which
// frees the large stack that the TLS handshake needed.
type handshake struct {
	srv        *Server
	pc         *pipe.Conn
	nc         net.Conn // pc, or a *tls.Conn that wraps pc
	rd         *pipe.Reader
	sourceAddr netip.Addr                   // address of the client, or of the HTTP proxy in front of the client
	addr       netip.Addr                   // address of the client; set by admitAddr
	handedOver bool                         // the session or the HTTP server is now responsible for calling connClosed
	http       atomic.Pointer[request.Conn] // set once an HTTP server owns the connection

	c         *client
	onMessage func(text bool, payload []byte) bool // handles legacy WebSocket messages until the client joins
	request   JoinRequest                          // request.Out is nil until the client has asked to join
	socket    *pendingSocket                       // nil unless the backend has to accept the upgrade
	revision  string                               // protocol revision, used as a metric label

	acceptedAt time.Time
	loginTime  time.Duration
}

// run expects that the connection has a slot, and releases it.
func (hs *handshake) run(ctx context.Context, serve func(*handshake, context.Context)) {
	defer hs.srv.running.Done()
	defer hs.finish()
	_ = hs.pc.SetReadDeadline(time.Now().Add(entrance.HandshakeTimeout))
	serve(hs, ctx)
}

func (hs *handshake) finish() {
	if r := recover(); r != nil {
		hs.srv.LogPanic(r)
		hs.countFailure(labelPanic)
	}
	if !hs.handedOver { // otherwise the slot is free, and the connection has another reader
		hs.pc.ReleaseSlot()
	}
	hs.srv.halfOpen.Remove(hs)
	if hs.rd != nil {
		hs.rd.Close()
	}
	if hs.http.Load() == nil {
		hs.unregister()
	}
	if !hs.handedOver {
		_ = hs.pc.Close()
		hs.srv.connClosed(hs.addr)
	}
}

// unregister removes hs from Server.handshakes, so that Server.shutdown no longer closes the socket directly.
func (hs *handshake) unregister() {
	hs.srv.mu.Lock()
	defer hs.srv.mu.Unlock()
	delete(hs.srv.handshakes, hs)
}

func (hs *handshake) countFailure(reason string) { hs.srv.counters.Failed.Add(reason, 1) }

func (hs *handshake) peerAddr() netip.Addr { return ratelimit.Addr(hs.pc.RemoteAddr()) }

// reportRTT passes the connection's round-trip time to Deps.OnRTT, unless the peer is a proxy.
func (hs *handshake) reportRTT(rtt time.Duration) {
	if f := hs.srv.deps.OnRTT; f != nil && rtt > 0 && hs.sourceAddr == hs.peerAddr() && !hs.srv.addresses.IsProxy(hs.sourceAddr) {
		f(hs.sourceAddr, rtt)
	}
}

func (hs *handshake) reportWrongPort() {
	if f := hs.srv.deps.OnWrongPort; f != nil {
		f(hs.pc.LocalAddr())
	}
}

// resolveAddr sets hs.sourceAddr, and must run before any other read. If expectProxyHeader is true, a trusted proxy must
// send the address in a PROXY header. resolveAddr returns false if that header is missing or malformed.
func (hs *handshake) resolveAddr(expectProxyHeader bool) bool {
	hs.sourceAddr = hs.peerAddr()
	if !expectProxyHeader || !hs.srv.addresses.IsProxy(hs.sourceAddr) {
		return true
	}
	client, err := readProxyHeader(hs.pc)
	if err != nil {
		hs.countFailure("no_proxy_header")
		return false
	}
	if client.IsValid() {
		hs.sourceAddr = client
	}
	return true
}

// admitAddr counts the connection against Config.ConnsPerIP. It returns false if addr has reached that limit.
func (hs *handshake) admitAddr(addr netip.Addr) bool {
	acquired := hs.srv.addresses.Acquire(addr)
	if !acquired {
		hs.srv.counters.Refused.Add("per_ip", 1)
		hs.recordRejection(wire.CodeTryLater, "The client's address has reached --limit-conns-per-ip")
		return false
	}
	hs.addr = addr
	hs.pc.SetConsumer(ratelimit.Stranger.From(addr))
	return true
}

// negotiateTLS performs a TLS handshake if the client's first byte starts a TLS record. Other clients are accepted only if
// allowPlain is true.
func (hs *handshake) negotiateTLS(cfg *tls.Config, allowPlain bool) (ok bool) {
	ok = allowPlain
	if cfg != nil {
		first, err := hs.pc.PeekByte()
		if err != nil {
			hs.countFailure("silent")
			return false
		}
		if pipe.IsTLS(first) {
			tc := tls.Server(hs.pc, cfg)
			if err := tc.Handshake(); err != nil {
				hs.countFailure("tls")
				return false
			}
			hs.nc = tc
			ok = true
		}
	}
	hs.rd = pipe.NewReader(hs.nc, handshakeBufferSize)
	if !ok {
		hs.countFailure("plain")
	}
	return ok
}

// closeGracefully flushes and half-closes the connection. It then waits up to Config.Linger for the client to close its end.
func (hs *handshake) closeGracefully() {
	hs.pc.ReleaseSlot()
	hs.srv.halfOpen.Remove(hs)
	pipe.NewWriter(hs.nc).CloseAfterFlush(hs.srv.cfg.Linger)
	_ = hs.pc.SetReadDeadline(time.Now().Add(hs.srv.cfg.Linger))
	_ = discardInput(hs.rd)
}

// serveTCP detects whether a client on the TCP port is native or legacy, and then adds the client to its room.
func (hs *handshake) serveTCP(ctx context.Context) {
	if !hs.resolveAddr(hs.srv.cfg.ProxyTCP) || !hs.admitAddr(hs.sourceAddr) || !hs.negotiateTLS(hs.srv.tcpTLS, ratelimit.Contains(hs.srv.cfg.PlainFrom, hs.peerAddr())) {
		return
	}
	hs.enterLastMile()
	b, err := hs.rd.Fill(len(wire.Magic))
	if err != nil {
		hs.countFailure("silent")
		return
	}
	if beginsWithProxyHeader(b) {
		hs.countFailure("proxy_header")
		return
	}
	if start := string(b[:len(wire.Magic)]); start == "GET " || start == "POST" || start == "OPTI" || start[:2] == `{"` {
		hs.reportWrongPort() // an HTTP request or a legacy backend's registration
	}
	isNative := string(b[:len(wire.Magic)]) == wire.Magic
	c := hs.newClient("tcp", sessionBufferSize)
	if isNative {
		c.transport = newNative(c)
	} else {
		c.transport, c.keepAliveOnly = &legacyTCP{c: c}, true
	}
	hs.join(ctx)
}

// newClient creates the client and moves the bytes buffered in hs.rd to the client's own Reader. The caller must set the
// transport and stop using hs.rd.
func (hs *handshake) newClient(transportName string, buffer int) *client {
	c := &client{srv: hs.srv, hs: hs, pc: hs.pc, addr: hs.addr, transportName: transportName, wheelIndex: -1}
	c.rd = pipe.NewReader(hs.nc, buffer)
	c.rd.Unread(hs.rd.Buffered())
	hs.rd.Close()
	c.w = pipe.NewWriter(hs.nc)
	c.rateLimited = hs.srv.cfg.MessagesPerSecond+hs.srv.cfg.BytesPerSecond > 0 && !(hs.srv.cfg.ExemptLoopback && hs.addr.IsLoopback())
	c.readState.Store(readerBusy)
	hs.c = c
	return c
}

// join reads the client's request and starts its session. On failure it closes the connection and returns false.
func (hs *handshake) join(ctx context.Context) (joined bool) {
	c, need, ok := hs.c, 1, true
	for ok && hs.request.Out == nil {
		if _, err := c.rd.Fill(need); err != nil {
			c.closeWithLabel(wire.CodeGoingAway, "Timed out waiting for the first message", "silent")
			break
		}
		need, ok = c.handleBuffered()
	}
	hs.srv.halfOpen.Remove(hs)
	if c.closed.Load() == nil && hs.startSession(ctx) {
		return true
	}
	hs.countFailure(c.closeReasonLabel())
	hs.handedOver = true
	hs.pc.ReleaseSlot()
	c.teardown()
	return false
}

// startSession adds the client to its room and starts the reader goroutine. It returns false if the client is rejected.
func (hs *handshake) startSession(ctx context.Context) bool {
	c, s := hs.c, hs.srv
	if !hs.request.Resumed && hs.refuseNewcomer() {
		return false
	}
	consumer := s.apps.ConsumerOf(&hs.request)
	var full string
	c.places, full = s.apps.Acquire(c.app, consumer)
	if full != "" {
		hs.rejectAppFull(full)
		return false
	}
	defer func() {
		if c.session == nil { // Join rejected the client or panicked
			s.apps.Release(c.app, c.places)
		}
	}()
	c.sessionID, c.joinedAt = rand.Uint64(), time.Now().UnixNano()
	c.clientTag = binary.BigEndian.Uint32(hs.request.Client[:])
	c.pc.SetConsumer(consumer)
	join := s.deps.Router.Join
	if hs.socket != nil {
		join = hs.socket.joinRoom
		c.pc.ReleaseSlot() // it waits for the backend without calling Waiting
	}
	if c.keepAliveOnly {
		c.pc.KeepAlive(s.cfg.Ping, 3)
	}
	c.pc.EnterLoop(s.deps.Loops) // before the router lets other goroutines write
	session, refusal := join(ctx, hs.request)
	c.pc.ReleaseSlot()
	if c.ahead != nil {
		c.ahead.stop()
	}
	if refusal != nil {
		details := newCloseDetails(refusal.Code, refusal.Reason)
		details.kicked = refusal.ByBackend
		c.close(details)
		return false
	}
	c.session, c.hs = session, nil
	_ = c.pc.SetReadDeadline(time.Time{})
	s.counters.Joined.Add(hs.revision, 1)
	s.counters.Sessions.Add(c.transportName, 1)
	hs.handedOver = true
	hs.reportRTT(hs.request.RTT)
	hs.recordJoin()
	s.registerClient(hs)
	c.startMeasuring()
	c.resume = c.runReader
	go c.runReader()
	return true
}

// refuseNewcomer closes the client if the node is overloaded, and reports whether it has.
func (hs *handshake) refuseNewcomer() bool {
	if !hs.srv.deps.Load.RefusesNewcomer() {
		return false
	}
	hs.srv.counters.Refused.Add("overload", 1)
	hs.c.Close(wire.CodeTryLater, admission.Refusal)
	return true
}

func (hs *handshake) rejectAppFull(reason string) {
	hs.srv.counters.Refused.Add("per_app", 1)
	hs.c.Close(wire.CodeTryLater, reason)
}

// login verifies the client's token, and records how long that took.
func (hs *handshake) login(token []byte) (Claims, error) {
	start := time.Now()
	claims, err := hs.srv.admitter.Verify(token)
	hs.loginTime = time.Since(start)
	return claims, err
}

// authenticate verifies the client's token and admits the client. On failure it closes the client.
func (hs *handshake) authenticate(token []byte) (_ entrance.Admission, ok bool) {
	claims, err := hs.login(token)
	return hs.admit(claims, err)
}

// admit takes the result of a login, and sets the client's app, user and size limit. On failure it closes the client.
func (hs *handshake) admit(claims Claims, loginErr error) (_ entrance.Admission, ok bool) {
	c := hs.c
	if loginErr == nil && !c.app.IsZero() {
		loginErr = claims.CheckApp(c.app)
	}
	if loginErr != nil {
		c.rejectToken(loginErr)
		return entrance.Admission{}, false
	}
	c.app = claims.App
	c.user = claims.User
	c.name = claims.Name
	admitted, refusal := hs.srv.admitter.Admit(claims)
	if refusal != nil {
		c.refuse(refusal)
		return entrance.Admission{}, false
	}
	c.maxMessage = int32(min(admitted.MaxMessage, math.MaxInt32))
	return admitted, true
}

// requestRoom records the join request, or closes the client if its token is for another room. It always returns false, so
// that the transport stops reading until the client has joined.
func (hs *handshake) requestRoom(admitted entrance.Admission, room wire.RoomID, revision string) bool {
	c := hs.c
	if c.room == "" { // a native client has already named its room
		c.room = room.String()
	}
	join, refusal := admitted.Join(room, hs.addr, c.transportName)
	if refusal != nil {
		c.refuse(refusal)
		return false
	}
	join.Out = c
	join.RTT = hs.pc.RTT()
	if c.room != room.String() {
		join.RoomName = c.room
	}
	hs.revision = revision
	hs.request = join
	return false
}

// requestRoomText is like requestRoom, but first parses the room ID and closes the client if the ID is invalid.
func (hs *handshake) requestRoomText(admitted entrance.Admission, text, revision string) bool {
	room, err := wire.ParseRoomID(text)
	if err != nil {
		hs.c.Close(wire.CodeBadRoomID, "")
		return false
	}
	return hs.requestRoom(admitted, room, revision)
}
