package client

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"time"

	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	headBuffer    = 4 << 10  // a Reader's buffer before a session
	sessionBuffer = 16 << 10 // and in one
)

// handshake is a connection before its client has joined a room. It runs in a goroutine of its own, which ends when the client
// joins, because its stack has grown by then.
type handshake struct {
	srv  *Server
	pc   *pipe.Conn
	nc   net.Conn // pc, or TLS over it
	rd   *pipe.Reader
	from netip.Addr // where the connection comes from: the client or an HTTP proxy
	addr netip.Addr // of the client; not valid until it is counted
	kept bool       // another goroutine has taken the connection over, and calls departed
	web  bool       // the HTTP server has the connection; the handshake then lasts until the connection ends

	c        *client
	first    func(text bool, payload []byte) bool // reads the next message of a legacy WebSocket client
	request  JoinRequest                          // what the client asks for; Out is nil until it does
	revision string                               // for the counter
}

func (hs *handshake) run(ctx context.Context, serve func(*handshake, context.Context)) {
	defer hs.srv.running.Done()
	defer hs.leave()
	_ = hs.pc.SetReadDeadline(time.Now().Add(hs.srv.cfg.Handshake))
	serve(hs, ctx)
}

func (hs *handshake) leave() {
	if r := recover(); r != nil {
		hs.srv.panicked(r)
		hs.fail(whyPanic)
	}
	hs.settled()
	if hs.rd != nil {
		hs.rd.Discard(len(hs.rd.Buffered()))
	}
	if !hs.web {
		hs.forget()
	}
	if !hs.kept {
		_ = hs.pc.Close()
		hs.srv.departed(hs.addr)
	}
}

// forget removes the handshake from those that are closed when the server stops.
func (hs *handshake) forget() {
	hs.srv.mu.Lock()
	defer hs.srv.mu.Unlock()
	delete(hs.srv.handshakes, hs)
}

// settled is called when the client has sent its request. From then on the handshake does not count as unfinished.
func (hs *handshake) settled() {
	hs.srv.half.Remove(hs)
}

// fail counts why a handshake has failed.
func (hs *handshake) fail(reason string) { hs.srv.count.failed.Add(reason, 1) }

func (hs *handshake) peer() netip.Addr { return ratelimit.Addr(hs.pc.RemoteAddr()) }

// measured passes the connection's round trip to Deps.OnRTT, unless the peer is a proxy.
func (hs *handshake) measured(rtt time.Duration) {
	if f := hs.srv.d.OnRTT; f != nil && rtt > 0 && hs.from == hs.peer() && !hs.srv.isProxy(hs.from) {
		f(hs.from, rtt)
	}
}

// locate determines where the connection comes from. Nothing is read from it before. header says that load balancers begin
// connections with a PROXY header.
func (hs *handshake) locate(header bool) bool {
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

// count counts the connection for the address of its client, unless that has too many.
func (hs *handshake) count(addr netip.Addr) bool {
	exempt := !addr.IsValid() || hs.srv.cfg.LiftLoopback && addr.IsLoopback()
	if !exempt && !hs.srv.perHost.Acquire(ratelimit.Host(addr), hs.srv.cfg.ConnsPerIP) {
		hs.srv.count.refused.Add("per_ip", 1)
		return false
	}
	hs.addr = addr
	return true
}

// secure detects TLS by the first byte and does the TLS handshake. plain says whether the client may connect without TLS.
func (hs *handshake) secure(cfg *tls.Config, plain bool) (ok bool) {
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

// bye sends the queued bytes and the end of the stream, and waits until the client has closed too.
func (hs *handshake) bye() {
	pipe.NewWriter(hs.nc).CloseAfterFlush(hs.srv.cfg.Linger)
	_ = hs.pc.SetReadDeadline(time.Now().Add(hs.srv.cfg.Linger))
	for b, err := hs.rd.Buffered(), error(nil); err == nil; b, err = hs.rd.Fill(1) {
		hs.rd.Discard(len(b))
	}
}

// tcp serves one connection of port 7148.
func (hs *handshake) tcp(ctx context.Context) {
	if !hs.locate(hs.srv.cfg.ProxyTCP) || !hs.count(hs.from) || !hs.secure(hs.srv.tcpTLS, ratelimit.Contains(hs.srv.cfg.PlainFrom, hs.peer())) {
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
		c.t = newNative(c)
	} else {
		c.t, c.quiet = &legacyTCP{c: c}, true
	}
	hs.join(ctx)
}

// isProxy reports whether an address is that of a load balancer or HTTP proxy, which names the address of the client.
func (s *Server) isProxy(addr netip.Addr) bool { return ratelimit.Contains(s.cfg.ProxyFrom, addr) }
