package server

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/wire"
)

// lobbiesTimeout limits the query for other nodes' lobbies. It leaves time for a new connection to a distant region.
const lobbiesTimeout = 2 * time.Second

var (
	methodProbe   = rpc.Method[probeRequest, bool]{Name: "probe"}
	methodLobbies = rpc.Method[api.LobbyQuery, []api.Lobby]{Name: "lobbies", Bulk: true}
)

type probeRequest struct {
	Backend wire.BackendID
	Gen     wire.Gen
}

// routerCalls lets this node's router ask other nodes whether a backend's tunnel is alive, and for their lobbies. It exists because
// package edge cannot import the cluster.
type routerCalls struct{ nodes *peers.Set }

// probeBackend asks the node with the given lease whether the backend's tunnel is alive.
func (c routerCalls) probeBackend(ctx context.Context, at wire.LeaseID, backend wire.BackendID, gen wire.Gen) (alive bool, err error) {
	return peers.Call(ctx, c.nodes, at, methodProbe, probeRequest{backend, gen})
}

// peerLobbies asks all other nodes for their lobbies that match q, and returns those that arrive within lobbiesTimeout. It ignores errors.
func (c routerCalls) peerLobbies(q api.LobbyQuery) []api.Lobby {
	ctx, cancel := context.WithTimeout(context.Background(), lobbiesTimeout)
	defer cancel()
	lists, _ := peers.CallOthers(ctx, c.nodes, methodLobbies, q)
	return slices.Concat(lists...)
}

// routerHandlers returns the RPC handlers that tell other nodes whether a backend's tunnel is alive here, and list up to
// api.MaxPeerLobbies of this node's lobbies of an app.
func routerHandlers(router *edge.Router) []rpc.Handler {
	encodedLobbies := rpc.Method[api.LobbyQuery, json.RawMessage]{Name: methodLobbies.Name} // EncodeLobbies limits the size
	return []rpc.Handler{
		methodProbe.Answer(func(ctx context.Context, q probeRequest) bool { return router.ProbeBackend(ctx, q.Backend, q.Gen) }),
		encodedLobbies.Answer(func(_ context.Context, q api.LobbyQuery) json.RawMessage {
			return api.EncodeLobbies(router.Lobbies(q.App, q.Region, api.MaxPeerLobbies))
		}),
	}
}

// serveLink passes an inbound link connection to the router, and blocks until the connection is closed or ctx is done. Before the node has
// joined its cluster, it returns at once.
func (n *node) serveLink(ctx context.Context, conn net.Conn, from wire.LeaseID) {
	p := n.joined.Load()
	if p == nil {
		return // the peer will dial again
	}
	open, onClose := context.WithCancel(ctx)
	p.router.ServeLink(ctx, &notifyingConn{conn, onClose}, from)
	<-open.Done()
}

// notifyingConn is a connection that calls onClose when it is closed, so that serveLink can wait until the router closes it.
type notifyingConn struct {
	net.Conn
	onClose func()
}

// NetConn returns the underlying connection.
func (c *notifyingConn) NetConn() net.Conn { return c.Conn }

func (c *notifyingConn) Close() error {
	c.onClose()
	return c.Conn.Close()
}
