package server

import (
	"context"
	"net"
	"sync"

	"github.com/trunkline-edge/trunkline/wire"
)

// serveLink passes an inbound link connection to the router, and blocks until the connection is closed or ctx is done.
func (n *node) serveLink(ctx context.Context, conn net.Conn, from wire.LeaseID) {
	p := n.joined.Load()
	if p == nil {
		return // the peer will dial again
	}
	c := &notifyingConn{Conn: conn, closed: make(chan struct{})}
	p.router.ServeLink(ctx, c, from)
	select {
	case <-c.closed:
	case <-ctx.Done():
	}
}

// notifyingConn lets serveLink wait until the router closes the connection.
type notifyingConn struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

// NetConn returns the underlying connection.
func (c *notifyingConn) NetConn() net.Conn { return c.Conn }

func (c *notifyingConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}
