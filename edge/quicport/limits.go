package quicport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/ratelimit"
)

var errFull = errors.New("accept QUIC connection: too many unfinished handshakes")

// halfOpen counts unfinished handshakes.
type halfOpen struct {
	mu   sync.Mutex
	all  int
	from map[netip.Prefix]int // handshakes per client address and per enclosing network
}

// unvalidated is the address under which handshakes from unvalidated addresses are counted. An attacker could otherwise
// forge a client's address and exhaust that client's limit.
var unvalidated = netip.IPv4Unspecified()

// networks returns the prefix that identifies one host, and a wider prefix that contains the host. The port limits
// handshakes for both, because a single IPv6 subscriber often controls 256 /64 networks.
func networks(a netip.Addr) (narrow, wide netip.Prefix) {
	return ratelimit.Host(a), ratelimit.Network(a, 24, 48)
}

// full reports whether an address has used its share of the handshake slots. The share shrinks with the number of free
// slots, so one address or network can never use them all.
func (h *halfOpen) full(from netip.Addr, most int) bool {
	narrow, wide := networks(from)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.from[narrow]+h.from[wide] >= most-h.all
}

// enter counts a new handshake, or returns false if the address has no slots left. Concurrent calls may exceed the limit
// slightly.
func (h *halfOpen) enter(from netip.Addr, most int) bool {
	if h.full(from, most) {
		return false
	}
	h.add(from, 1)
	return true
}

func (h *halfOpen) leave(from netip.Addr) { h.add(from, -1) }

func (h *halfOpen) add(from netip.Addr, n int) {
	narrow, wide := networks(from)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all += n
	for _, network := range [...]netip.Prefix{narrow, wide} {
		if h.from[network] += n; h.from[network] == 0 {
			delete(h.from, network)
		}
	}
}

func (h *halfOpen) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.all
}

type counters struct {
	retries atomic.Uint64 // Retry packets sent
	refused atomic.Uint64 // connections refused because of MaxHalfOpen
	silent  atomic.Uint64 // connections that opened no stream in time
	dropped atomic.Uint64 // outgoing datagrams dropped from a full queue
}

// needsRetry reports whether a client must validate its address with a Retry packet.
func (p *Port) needsRetry(net.Addr) bool {
	if !p.half.full(unvalidated, p.cfg.MaxHalfOpen) && p.rate.Allow() {
		return false
	}
	p.count.retries.Add(1)
	return true
}

// pendingConn tracks a connection until its client opens a stream. It is stored in the connection's context.
type pendingConn struct {
	release func()      // frees the connection's MaxHalfOpen slot
	timeout *time.Timer // closes the connection if the client opens no stream in time
	count   *counters
}

type pendingConnKey struct{}

func pendingConnOf(conn *quic.Conn) *pendingConn {
	return conn.Context().Value(pendingConnKey{}).(*pendingConn)
}

// admit counts an unfinished handshake, or refuses the connection if there are too many. ctx ends with the connection.
func (p *Port) admit(ctx context.Context, info *quic.ClientInfo) (context.Context, error) {
	from := unvalidated
	if info.AddrVerified {
		from = ratelimit.Addr(info.RemoteAddr)
	}
	if !p.half.enter(from, p.cfg.MaxHalfOpen) {
		p.count.refused.Add(1)
		return nil, errFull
	}
	done := func() { p.half.leave(from) }
	failed := context.AfterFunc(ctx, done)
	return context.WithValue(ctx, pendingConnKey{}, &pendingConn{count: &p.count, release: func() {
		if failed() {
			done()
		}
	}}), nil
}

// await starts a timer that closes the connection unless Opened is called within Config.Handshake.
func (p *Port) await(conn *quic.Conn) {
	pendingConnOf(conn).timeout = time.AfterFunc(p.cfg.Handshake, func() {
		p.count.silent.Add(1)
		_ = conn.CloseWithError(codeSilent, "no stream was opened")
	})
}

// Opened records that the client has opened its first stream, which completes the handshake. It returns false if the
// handshake has timed out or Opened was already called.
func Opened(conn *quic.Conn) bool {
	a := pendingConnOf(conn)
	a.release()
	return a.timeout.Stop()
}

// Collect emits the port's counters.
func (p *Port) Collect(emit func(name string, value float64, labels ...string)) {
	emit("quic_half_open", float64(p.half.count()))
	emit("quic_retries_total", float64(p.count.retries.Load()))
	emit("quic_refused_total", float64(p.count.refused.Load()), "reason", "half_open")
	emit("quic_refused_total", float64(p.count.silent.Load()), "reason", "silent")
	emit("quic_datagrams_dropped_total", float64(p.count.dropped.Load()))
}
