package quicport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

var errTooManyHandshakes = errors.New("accept QUIC connection: too many unfinished handshakes")

// handshakeLimiter counts unfinished handshakes: in total, per host and per network. It refuses a source whose host and network together
// hold as many handshakes as there are free slots.
type handshakeLimiter struct {
	mu       sync.Mutex
	total    int
	byPrefix map[netip.Prefix]int // handshakes per client address and per enclosing network
}

// unvalidatedAddr is the key under which all unvalidated addresses are counted. If they were counted separately, an attacker
// could forge a client's address and exhaust that client's limit.
var unvalidatedAddr = netip.IPv4Unspecified()

// limitPrefixes returns the prefix that identifies one host, and its network: a /24 in IPv4 or a /48 in IPv6. The port counts
// handshakes under both prefixes, because a single IPv6 subscriber often controls hundreds of /64 networks.
func limitPrefixes(a netip.Addr) (narrow, wide netip.Prefix) {
	return ratelimit.Host(a), ratelimit.Network(a, 24, 48)
}

// atLimit reports whether an address has used its share of the handshake slots: its host's handshakes plus its network's are at least as
// many as the slots that are still free. One address or network can therefore never use them all.
func (h *handshakeLimiter) atLimit(from netip.Addr, limit int) bool {
	narrow, wide := limitPrefixes(from)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byPrefix[narrow]+h.byPrefix[wide] >= limit-h.total
}

// tryAcquire reserves a handshake slot for an address, or returns false if the address has used its share. Concurrent calls may exceed the
// limit slightly.
func (h *handshakeLimiter) tryAcquire(from netip.Addr, limit int) bool {
	if h.atLimit(from, limit) {
		return false
	}
	h.add(from, 1)
	return true
}

func (h *handshakeLimiter) release(from netip.Addr) { h.add(from, -1) }

func (h *handshakeLimiter) add(from netip.Addr, n int) {
	narrow, wide := limitPrefixes(from)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.total += n
	for _, network := range [...]netip.Prefix{narrow, wide} {
		h.byPrefix[network] += n
		if h.byPrefix[network] == 0 {
			delete(h.byPrefix, network)
		}
	}
}

func (h *handshakeLimiter) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.total
}

// needsRetry reports whether a client must validate its address with a Retry packet: if unvalidated clients have used their share of the
// handshake slots, or arrive faster than Config.UnvalidatedPerSecond. It counts each Retry in the metrics.
func (p *Port) needsRetry(net.Addr) bool {
	if !p.handshakes.atLimit(unvalidatedAddr, p.cfg.MaxHalfOpen) && p.rate.Allow() {
		return false
	}
	p.count.Retries.Add(1)
	return true
}

// pendingConn holds a connection's handshake slot and timeout until its client opens a stream, and also the port's counters, panic handler
// and wait group for the connection's Stream. It is stored in the connection's context.
type pendingConn struct {
	release  func()      // frees the connection's MaxHalfOpen slot
	timeout  *time.Timer // closes the connection if the client opens no stream in time
	count    *metrics.QUIC
	onPanic  func(p any)
	handlers *sync.WaitGroup // the goroutines that Serve waits for
}

type pendingConnKey struct{}

func pendingConnOf(conn *quic.Conn) *pendingConn {
	return conn.Context().Value(pendingConnKey{}).(*pendingConn)
}

// reserveHandshake reserves a handshake slot for a new connection, and returns a context with its pendingConn. It returns an error if the
// client's address has used its share of the slots. quic-go cancels ctx when the connection ends, which frees the slot.
func (p *Port) reserveHandshake(ctx context.Context, info *quic.ClientInfo) (context.Context, error) {
	from := unvalidatedAddr
	if info.AddrVerified {
		from = ratelimit.Addr(info.RemoteAddr)
	}
	if !p.handshakes.tryAcquire(from, p.cfg.MaxHalfOpen) {
		p.count.Refused.Add(1)
		return nil, errTooManyHandshakes
	}

	done := func() { p.handshakes.release(from) }
	failed := context.AfterFunc(ctx, done)
	return context.WithValue(ctx, pendingConnKey{}, &pendingConn{count: &p.count, onPanic: p.deps.OnPanic, release: func() {
		if failed() {
			done()
		}
	}}), nil
}

// startStreamTimeout closes the connection unless the client opens a stream within Config.Handshake.
func (p *Port) startStreamTimeout(conn *quic.Conn) {
	pendingConnOf(conn).timeout = time.AfterFunc(p.cfg.Handshake, func() {
		p.count.StreamTimeouts.Add(1)
		_ = conn.CloseWithError(codeStreamTimeout, "timed out waiting for the client to open a stream")
	})
}

// CompleteHandshake stops conn's handshake timeout and frees its Config.MaxHalfOpen slot. Call it once the client has opened
// its first stream. It returns false if the handshake has timed out or was already complete.
func CompleteHandshake(conn *quic.Conn) bool {
	a := pendingConnOf(conn)
	a.release()
	return a.timeout.Stop()
}

// Collect emits the port's counters, and the current number of unfinished handshakes.
func (p *Port) Collect(emit metrics.Emit) {
	p.count.HalfOpen.Store(int64(p.handshakes.count()))
	metrics.Collect(emit, &p.count)
}
