package server

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/server/mesh"
	"github.com/trunkline-edge/trunkline/wire"
)

var (
	methodProbe    = rpc.Raw{Name: "probe"}
	methodLive     = rpc.Raw{Name: "live", Bulk: true}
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
		mesh.MethodLogins.Handler(func(ctx context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
			return n.logins.ServePoll(ctx, body)
		}),
		methodDemand.Handler(scaler{n}.serveReport),
		methodAdmin.Handler(n.handleAdmin),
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
	}
}

// jsonHandler adapts a typed function to an RPC handler. The handler fails until the node has joined.
func jsonHandler[Request, Response any](n *node, handle func(context.Context, Request) Response) func(context.Context, nodeport.Peer, []byte) ([]byte, error) {
	return func(ctx context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
		if n.joined.Load() == nil {
			return nil, errStarting
		}
		var req Request
		if err := json.Unmarshal(body, &req); err != nil {
			return nil, fmt.Errorf("decode RPC request: %w", err)
		}
		return json.Marshal(handle(ctx, req))
	}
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

// queryTimeout leaves time for a new connection to a distant region.
const queryTimeout = 2 * time.Second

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
	var calls sync.WaitGroup
	for name, s := range latestLeases(n.cluster.Table()) {
		if name == n.cfg.NodeID {
			continue
		}
		calls.Go(func() {
			response, err := n.cluster.Call(ctx, s.ID, method, request(name))
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				onResponse(name, response)
			}
		})
	}
	calls.Wait()
}

// latestLeases returns the newest lease of each node, keyed by node name.
func latestLeases(table *placement.Table) map[string]placement.Lease {
	out := map[string]placement.Lease{}
	for _, s := range table.Leases() { // leases are sorted oldest first, so the newest one wins
		out[s.Node] = s
	}
	return out
}
