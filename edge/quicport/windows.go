package quicport

import (
	"context"
	"net/netip"
	"sync"

	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// grownWindowsPerAddr is the number of connections of one address whose receive window may grow beyond its initial size.
const grownWindowsPerAddr = 16

// windowLimiter limits how many connections of one address may grow their receive window. quic-go buffers a whole window outside the
// memory budget, and never shrinks a window. A connection whose window may not grow only uploads more slowly.
type windowLimiter struct {
	grown ratelimit.AddrQuota

	mu    sync.Mutex
	conns map[*quic.Conn]*window
}

type window struct {
	addr  netip.Addr
	grown bool
}

// add records a connection's address until ctx ends, so that the growth of its receive window can count against that address.
func (l *windowLimiter) add(ctx context.Context, conn *quic.Conn, addr netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conns == nil {
		l.conns = make(map[*quic.Conn]*window)
	}
	l.conns[conn] = &window{addr: addr}
	context.AfterFunc(ctx, func() { l.remove(conn) })
}

func (l *windowLimiter) remove(conn *quic.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.conns[conn]; w.grown {
		l.grown.Release(w.addr)
	}
	delete(l.conns, conn)
}

// allowIncrease reports whether conn may grow its receive window: it has grown before, or it gets one of the grownWindowsPerAddr places of
// its address. As quic-go's callback AllowConnectionWindowIncrease, it must not call the methods of conn.
func (l *windowLimiter) allowIncrease(conn *quic.Conn, _ uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.conns[conn]
	if w == nil {
		return false
	}
	w.grown = w.grown || l.grown.Acquire(w.addr, grownWindowsPerAddr)
	return w.grown
}
