// Package connlimit limits the open connections of a listener, without letting idle connections lock out new ones.
//
// It starts one short goroutine for each connection that it evicts.
package connlimit

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
)

// Listener returns a listener with at most limit open connections. At the limit, a new connection replaces the one that has
// been silent for longest, apart from those that [Protect] covers. If it covers all of them, the new connection is closed.
func Listener(ln net.Listener, limit int) net.Listener {
	return &listener{Listener: ln, limit: limit, open: make(map[*conn]struct{})}
}

type listener struct {
	net.Listener
	limit int
	clock atomic.Uint64 // counts accepts and reads

	mu   sync.Mutex
	open map[*conn]struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		c := &conn{Conn: nc, listener: l}
		c.touch()
		evicted := l.add(c)
		if evicted != nil {
			go evicted.Close() // closing a TLS connection waits for its peer to read
		}
		if evicted != c {
			return c, nil
		}
	}
}

// add puts c in the set of open connections. If that exceeds the limit, it removes and returns the unprotected connection that has been
// silent for longest, or c itself if all others are protected. The caller must close that one. Within the limit, it returns nil.
func (l *listener) add(c *conn) (evicted *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[c] = struct{}{}
	if len(l.open) <= l.limit {
		return nil
	}

	evicted = c
	for other := range l.open {
		if other != c && other.protected.Load() == 0 && (evicted == c || other.lastRead.Load() < evicted.lastRead.Load()) {
			evicted = other
		}
	}
	delete(l.open, evicted)
	return evicted
}

type conn struct {
	net.Conn
	listener  *listener
	lastRead  atomic.Uint64 // on the listener's clock
	protected atomic.Int32
}

func (c *conn) touch() { c.lastRead.Store(c.listener.clock.Add(1)) }

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.touch()
	}
	return n, err
}

func (c *conn) Close() error {
	c.listener.mu.Lock()
	delete(c.listener.open, c)
	c.listener.mu.Unlock()
	return c.Conn.Close()
}

type connKey struct{}

// ConnContext stores a connection in its context, where [Protect] finds it. Use it as the ConnContext of an http.Server.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// Protect keeps the connection of an HTTP request from being evicted, until release is called, which also counts as activity on it. It does
// nothing for a request that has not come from a [Listener].
func Protect(ctx context.Context) (release func()) {
	c, ok := ctx.Value(connKey{}).(*conn)
	if !ok {
		return func() {}
	}
	c.protected.Add(1)
	return func() {
		c.touch() // the response may still be unsent
		c.protected.Add(-1)
	}
}
