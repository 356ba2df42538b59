package nodeport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/base/panics"
	"github.com/trunkline-edge/trunkline/internal/network/neterr"
)

// Run serves connections until ctx is done or the listener fails. It then closes all connections and waits for their handlers.
func (p *Port) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.acceptLoop(ctx, g) })
	<-ctx.Done()

	_ = p.cfg.Listener.Close()
	p.mu.Lock()
	conns := p.conns
	listeners := maps.Clone(p.listeners)
	p.conns = nil
	p.mu.Unlock()

	for c := range conns {
		c.abort()
	}
	for _, l := range listeners {
		_ = l.Close()
	}
	return g.Wait()
}

// isTemporary reports whether Accept should be retried after err: an aborted connection, an interrupt, or a lack of files or memory.
func isTemporary(err error) bool {
	known := []error{neterr.ConnAborted, neterr.TooManyFiles, syscall.ENFILE, neterr.NoBuffers, syscall.ENOMEM, syscall.EINTR}
	return slices.ContainsFunc(known, func(target error) bool { return errors.Is(err, target) })
}

func (p *Port) acceptLoop(ctx context.Context, g *errgroup.Group) error {
	var backoff time.Duration
	for {
		raw, err := p.cfg.Listener.Accept()
		switch {
		case err == nil:
			backoff = 0
			p.stats.Accepted.Add(1)
			retransmitOften(raw)
			c := &Conn{raw: raw, source: sourceOf(raw), port: p}
			// An address from which a member is connected is exempt from the strangers' limit, so strangers cannot evict its handshakes.
			p.evict(p.handshakes.add(c, p.memberSources.Used(c.source) == 0))
			g.Go(func() error {
				p.serve(ctx, c)
				return nil
			})
		case ctx.Err() != nil:
			return nil
		case isTemporary(err):
			p.cfg.Log.Warn("node port: accept failed", "err", err)
			backoff = min(2*backoff+5*time.Millisecond, time.Second)
			chans.Sleep(ctx, backoff)
		default:
			return fmt.Errorf("accept on node port: %w", err)
		}
	}
}

func (p *Port) evict(c *Conn) {
	if c != nil {
		c.evicted.Store(true)
		p.reject(c, Evicted, nil)
	}
}

// serve authenticates an accepted connection within handshakeTimeout, and passes it to the handler or listener of its kind. If that fails,
// it closes the connection, and logs a rejection unless the peer has hung up or the port is stopping.
func (p *Port) serve(ctx context.Context, c *Conn) {
	err := errors.Join(p.track(c), c.raw.SetDeadline(time.Now().Add(handshakeTimeout)))
	if err == nil {
		err = p.handshakeInbound(c)
	}
	_ = c.raw.SetDeadline(time.Time{})
	p.handshakes.remove(c)

	switch handler := p.cfg.Serve[c.peer.Kind]; {
	case ctx.Err() != nil || c.evicted.Load() || isPeerClosed(err):
		c.abort()
	case err != nil:
		p.reject(c, rejectionReason(err), err)
	case handler != nil:
		p.handle(ctx, c, handler)
	default:
		if reason := p.enqueue(c); reason != "" {
			p.reject(c, reason, nil)
		}
	}
}

// isPeerClosed reports whether err means that the peer closed the connection. This is routine, because a joining node abandons its
// other dials once the leader has responded.
func isPeerClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, neterr.ConnReset) || errors.Is(err, neterr.BrokenPipe)
}

func (p *Port) handle(ctx context.Context, c *Conn, handler Handler) {
	defer func() {
		if v := recover(); v != nil {
			p.reject(c, Panicked, nil, panics.Attr(v))
		}
		_ = c.Close()
	}()
	if c.peer.Kind == Join {
		p.evict(p.joins.add(c, true))
		expiry := time.AfterFunc(joinLifetime, func() { p.reject(c, Expired, nil) })
		defer expiry.Stop()
	}
	handler(ctx, c, c.peer)
}

// listener queues the accepted connections of one kind.
type listener struct {
	port      *Port
	kind      Kind
	queue     chan *Conn
	closeOnce sync.Once
}

// Listener returns a listener for connections of the given kind, which must have no handler and no other open listener.
// Closing the listener closes its queued connections. Connections that Accept has returned stay open.
func (p *Port) Listener(kind Kind) net.Listener {
	l := &listener{port: p, kind: kind, queue: make(chan *Conn, listenerBacklog)}
	p.mu.Lock()
	p.listeners[kind] = l
	stopped := p.conns == nil
	p.mu.Unlock()
	if stopped {
		_ = l.Close()
	}
	return l
}

// enqueue queues c at the listener for its kind and returns "". If there is no listener or its queue is full, it returns that reason.
func (p *Port) enqueue(c *Conn) Reason {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.listeners[c.peer.Kind]
	if l == nil {
		return UnknownKind
	}
	select {
	case l.queue <- c:
		return ""
	default:
		return BacklogFull
	}
}

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.queue; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	l.closeOnce.Do(func() {
		l.port.mu.Lock()
		delete(l.port.listeners, l.kind)
		l.port.mu.Unlock()
		close(l.queue)
		for c := range l.queue {
			c.abort()
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return l.port.Addr() }
