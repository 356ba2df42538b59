package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/auth/logins"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// What nodes ask each other beyond what package cluster does by itself.

var (
	methodProbe     = rpc.Raw{Name: "probe"}
	methodRTTs      = rpc.Raw{Name: "rtts"}
	methodLogins    = rpc.Raw{Name: "logins", Bulk: true}
	methodLobbies   = rpc.Raw{Name: "lobbies", Bulk: true}
	methodOperators = rpc.Raw{Name: "operators", Bulk: true}
	methodSessions  = rpc.Raw{Name: "sessions", Bulk: true}
)

var errNotUp = errors.New("the node is not up yet")

// handlers answer other nodes.
func (n *node) handlers() []rpc.Handler {
	return []rpc.Handler{
		methodProbe.Handler(n.answerProbe),
		methodLogins.Handler(func(ctx context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
			return n.logins.ServePoll(ctx, body)
		}),
		methodLobbies.Handler(n.answerLobbies),
		methodOperators.Handler(clusterView{n}.answerOperators),
		methodSessions.Handler(n.answerSessions),
		methodRTTs.Handler(n.answerRTTs),
	}
}

// serveLink takes a connection that another node has made for its links, and returns when it is closed.
func (n *node) serveLink(ctx context.Context, conn net.Conn, from wire.LeaseID) {
	if !n.joined.Load() {
		return // who dialled comes again
	}
	c := &closing{Conn: conn, closed: make(chan struct{})}
	n.router.ServeLink(ctx, c, from)
	select {
	case <-c.closed:
	case <-ctx.Done():
	}
}

// closing is a connection whose end can be waited for.
type closing struct {
	net.Conn
	once   sync.Once
	closed chan struct{}
}

// NetConn returns the connection inside.
func (c *closing) NetConn() net.Conn { return c.Conn }

// Close closes the connection.
func (c *closing) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// probe asks another node whether the tunnel of a backend there lives: u64 backend, u32 gen; answered by one byte.
func (n *node) probe(ctx context.Context, at wire.LeaseID, backend wire.BackendID, gen wire.Gen) (bool, error) {
	body := binary.BigEndian.AppendUint64(nil, uint64(backend))
	answer, err := n.table.Call(ctx, at, methodProbe, binary.BigEndian.AppendUint32(body, uint32(gen)))
	if err != nil {
		return false, err
	}
	return len(answer) == 1 && answer[0] == 1, nil
}

func (n *node) answerProbe(ctx context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
	switch {
	case len(body) != 12:
		return nil, fmt.Errorf("a probe of %d bytes", len(body))
	case !n.joined.Load():
		return nil, errNotUp
	}
	backend, gen := wire.BackendID(binary.BigEndian.Uint64(body)), wire.Gen(binary.BigEndian.Uint32(body[8:]))
	if n.router.ProbeBackend(ctx, backend, gen) {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}

// askOthers sends a question as JSON to all other nodes, and calls use with each answer, one at a time. It skips nodes that do not
// answer before ctx ends.
func (n *node) askOthers(ctx context.Context, verb rpc.Raw, question any, use func(answer []byte)) {
	body, err := json.Marshal(question)
	if err != nil {
		return // not possible with plain fields
	}
	n.callOthers(ctx, verb, func(string) []byte { return body }, func(_ string, answer []byte) { use(answer) })
}

// callOthers is askOthers with a question for each node.
func (n *node) callOthers(ctx context.Context, verb rpc.Raw, question func(node string) []byte, use func(node string, answer []byte)) {
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(16)
	for name, s := range latestLeases(n.table.Table()) {
		if name == n.settings.NodeID {
			continue
		}
		g.Go(func() error {
			answer, err := n.table.Call(ctx, s.ID, verb, question(name))
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				use(name, answer)
			}
			return nil
		})
	}
	_ = g.Wait()
}

// loginPeers are the login stores of the other nodes, and a channel that is closed when there may be others.
func (n *node) loginPeers() ([]logins.Peer, <-chan struct{}) {
	table := n.table.Table()
	changed := table.Changed()
	var out []logins.Peer
	for name := range latestLeases(table) {
		if name == n.settings.NodeID {
			continue
		}
		out = append(out, logins.Peer{Name: name, Poll: func(ctx context.Context, question []byte) ([]byte, error) {
			to, ok := latestLeases(table)[name]
			if !ok {
				return nil, fmt.Errorf("node %s has no lease", name)
			}
			return n.table.Call(ctx, to.ID, methodLogins, question)
		}})
	}
	return out, changed
}

// latestLeases returns the newest lease of every node that has one, by the node's name.
func latestLeases(table *placement.Table) map[string]placement.Lease {
	out := map[string]placement.Lease{}
	for _, s := range table.Leases() { // oldest first
		out[s.Node] = s
	}
	return out
}
