package server

import (
	"context"
	"net"
	"sync"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/server/adminapi"
	"github.com/trunkline-edge/trunkline/wire"
)

var (
	methodRTTs   = rpc.Raw{Name: "rtts", Bulk: true}
	methodLogins = rpc.Raw{Name: "logins", Bulk: true}
)

// rpcHandlers returns the handlers for the RPCs that package cluster does not serve itself.
func (n *node) rpcHandlers() []rpc.Handler {
	return []rpc.Handler{
		methodLogins.Handler(func(ctx context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
			return n.logins.ServePoll(ctx, body)
		}),
		methodSpread.Handler(func(_ context.Context, from nodeport.Peer, body []byte) ([]byte, error) {
			if n.joined.Load() == nil {
				return nil, errStarting
			}
			return n.spread.Serve(from.NodeID, body)
		}),
		adminapi.ForwardHandler(func() *admin.Server { return n.admin }),
		methodUsage.Handler(n.handleUsage),
		methodRTTs.Handler(n.handleRTTs),
	}
}

// serveLink passes an inbound link connection to the router, and blocks until the connection is closed or ctx is done.
func (n *node) serveLink(ctx context.Context, conn net.Conn, from wire.LeaseID) {
	if n.joined.Load() == nil {
		return // the peer will dial again
	}
	cut := n.linkCutSignal(from)
	select {
	case <-cut:
		return
	default:
	}
	c := &notifyingConn{Conn: conn, closed: make(chan struct{})}
	n.router.ServeLink(ctx, c, from)
	select {
	case <-c.closed:
	case <-cut:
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
