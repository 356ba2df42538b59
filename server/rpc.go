package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/auth/logins"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

var (
	methodProbe    = rpc.Raw{Name: "probe"}
	methodRTTs     = rpc.Raw{Name: "rtts"}
	methodLive     = rpc.Raw{Name: "live", Bulk: true}
	methodLogins   = rpc.Raw{Name: "logins", Bulk: true}
	methodLobbies  = rpc.Raw{Name: "lobbies", Bulk: true}
	methodAdmin    = rpc.Raw{Name: "admin", Bulk: true}
	methodSessions = rpc.Raw{Name: "sessions", Bulk: true}

	methodListSessions  = rpc.Raw{Name: "list-sessions", Bulk: true}
	methodCloseSessions = rpc.Raw{Name: "close-sessions", Bulk: true}
	methodDisconnects   = rpc.Raw{Name: "disconnects", Bulk: true}
)

// rpcHandlers returns the handlers for the RPCs that package cluster does not serve itself.
func (n *node) rpcHandlers() []rpc.Handler {
	return []rpc.Handler{
		methodLogins.Handler(func(ctx context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
			return n.logins.ServePoll(ctx, body)
		}),
		methodDemand.Handler(scaler{n}.serveReport),
		methodAdmin.Handler(n.handleAdmin),
		methodUsage.Handler(n.handleUsage),
		methodLive.Handler(jsonHandler(n, n.reportLive)),
		methodProbe.Handler(jsonHandler(n, n.handleProbe)),
		methodLobbies.Handler(jsonHandler(n, n.handleLobbies)),
		methodSessions.Handler(jsonHandler(n, n.countLocalSessions)),
		methodListSessions.Handler(jsonHandler(n, n.listLocalSessions)),
		methodCloseSessions.Handler(jsonHandler(n, n.closeLocalSessions)),
		methodDisconnects.Handler(jsonHandler(n, n.listLocalDisconnects)),
		methodForgetUser.Handler(jsonHandler(n, n.forgetUser)),
		methodRoomReport.Handler(jsonHandler(n, n.reportRoom)),
		methodWebhookCounts.Handler(jsonHandler(n, n.countDeliveries)),
		methodMove.Handler(jsonHandler(n, n.moveLocalRoom)),
		methodHandover.Handler(jsonHandler(n, n.acceptHandover)),
		methodArrival.Handler(jsonHandler(n, n.awaitArrival)),
		methodDrain.Handler(jsonHandler(n, n.drainStep)),
		methodRTTs.Handler(n.handleRTTs),
	}
}

// jsonHandler adapts a typed function to an RPC handler. The handler fails until the node has joined.
func jsonHandler[Request, Response any](n *node, handle func(context.Context, Request) Response) func(context.Context, nodeport.Peer, []byte) ([]byte, error) {
	return func(ctx context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
		if !n.joined.Load() {
			return nil, errStarting
		}
		var req Request
		if err := json.Unmarshal(body, &req); err != nil {
			return nil, fmt.Errorf("decode RPC request: %w", err)
		}
		return json.Marshal(handle(ctx, req))
	}
}

// serveLink passes an inbound link connection to the router, and blocks until the connection is closed or ctx is done.
func (n *node) serveLink(ctx context.Context, conn net.Conn, from wire.LeaseID) {
	if !n.joined.Load() {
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

type probeRequest struct {
	Backend wire.BackendID
	Gen     wire.Gen
}

// probeBackend asks the node with the given lease whether the backend's tunnel is alive.
func (n *node) probeBackend(ctx context.Context, at wire.LeaseID, backend wire.BackendID, gen wire.Gen) (alive bool, err error) {
	body, _ := json.Marshal(probeRequest{backend, gen}) // encoding numbers cannot fail
	response, err := n.cluster.Call(ctx, at, methodProbe, body)
	if err == nil {
		err = json.Unmarshal(response, &alive)
	}
	return alive, err
}

func (n *node) handleProbe(ctx context.Context, req probeRequest) bool {
	return n.router.ProbeBackend(ctx, req.Backend, req.Gen)
}

// peerLobbies returns the lobbies that were created on other nodes.
func (n *node) peerLobbies(q api.LobbyQuery) []api.Lobby {
	return slices.Concat(queryPeers[[]api.Lobby](context.Background(), n, methodLobbies, q)...)
}

func (n *node) handleLobbies(_ context.Context, q api.LobbyQuery) json.RawMessage {
	return api.EncodeLobbies(n.router.Lobbies(q.App, q.Region, api.MaxPeerLobbies))
}

const queryTimeout = time.Second

// queryPeers sends a JSON request to all other nodes and returns the responses that arrive within queryTimeout.
func queryPeers[Response any](ctx context.Context, n *node, method rpc.Raw, request any) (responses []Response) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	body, _ := json.Marshal(request) // cannot fail, because requests contain only strings and numbers
	n.callPeers(ctx, method, func(string) []byte { return body }, func(_ string, body []byte) {
		var response Response
		if json.Unmarshal(body, &response) == nil {
			responses = append(responses, response)
		}
	})
	return responses
}

// callPeers calls method on all other nodes concurrently, with request(node) as the body, and waits for the calls to finish.
// It passes successful responses to onResponse one at a time, and ignores errors.
func (n *node) callPeers(ctx context.Context, method rpc.Raw, request func(node string) []byte, onResponse func(node string, response []byte)) {
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(16)
	for name, s := range latestLeases(n.cluster.Table()) {
		if name == n.cfg.NodeID {
			continue
		}
		g.Go(func() error {
			response, err := n.cluster.Call(ctx, s.ID, method, request(name))
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				onResponse(name, response)
			}
			return nil
		})
	}
	_ = g.Wait()
}

// loginPeers returns the login stores of the other nodes, and a channel that is closed when the list may have changed.
func (n *node) loginPeers() ([]logins.Peer, <-chan struct{}) {
	table := n.cluster.Table()
	changed := table.Changed()
	var out []logins.Peer
	for name := range latestLeases(table) {
		if name == n.cfg.NodeID {
			continue
		}
		out = append(out, logins.Peer{Name: name, Poll: func(ctx context.Context, request []byte) ([]byte, error) {
			to, ok := latestLeases(table)[name]
			if !ok {
				return nil, fmt.Errorf("poll logins: node %s has no lease", name)
			}
			response, err := n.cluster.Call(ctx, to.ID, methodLogins, request)
			if errors.Is(err, nodeport.ErrJoining) {
				return nil, logins.ErrPeerJoining
			}
			return response, err
		}})
	}
	return out, changed
}

// latestLeases returns the newest lease of each node, keyed by node name.
func latestLeases(table *placement.Table) map[string]placement.Lease {
	out := map[string]placement.Lease{}
	for _, s := range table.Leases() { // leases are sorted oldest first, so the newest one wins
		out[s.Node] = s
	}
	return out
}
