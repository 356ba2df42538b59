package server

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server/bots"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxBots = 1000
	// faultDuration is how long a stopped backend or a cut link stays down. It is far below the default --hold, so clients stay
	// connected.
	faultDuration = 5 * time.Second
)

// runBots waits until all nodes have started, and then runs the bots until ctx is canceled.
func runBots(ctx context.Context, group *bots.Group, nodes []*devNode, log *slog.Logger) {
	var addrs []bots.Node
	for _, node := range nodes {
		select {
		case addr := <-node.started:
			addrs = append(addrs, addr)
		case <-ctx.Done():
			return
		}
	}
	if err := group.Run(ctx, addrs); err != nil {
		log.Warn("the bots have stopped; restart 'trunkline dev' to run them again", "err", err)
	}
}

func (n *node) hasBots() bool { return n.dev != nil && n.dev.bots != nil }

func (n *node) stopBotBackend(r *http.Request) (any, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	backend, found := n.cluster.Table().Backend(wire.BackendID(id))
	if err != nil || !found || backend.Gone {
		return nil, admin.NotFound.Errorf("stop backend: no live backend has the ID %.64q; see 'trunkline backends'", r.PathValue("id"))
	}
	if backend.App != bots.App || !n.dev.bots.StopBackend(backend.BackendName, faultDuration) {
		return nil, admin.Refused.Errorf("stop backend: backend %d was not started by --bots; press Ctrl-C in the backend's terminal", id)
	}
	return nil, nil
}

func (n *node) cutLink(r *http.Request) (any, error) {
	a, b := strings.ToLower(r.PathValue("a")), strings.ToLower(r.PathValue("b"))
	for _, name := range []string{a, b} {
		if !n.runsInThisProcess(name) {
			return nil, admin.NotFound.Errorf("cut link: this process runs no node named %.64q; name two nodes of 'trunkline dev --nodes'", name)
		}
	}
	if a == b {
		return nil, admin.BadRequest.Errorf("cut link: both ends are node %q; name two different nodes", a)
	}
	n.dev.linkCuts.cut(a, b)
	return nil, nil
}

func (n *node) runsInThisProcess(name string) bool {
	return slices.ContainsFunc(n.dev.nodes, func(c Config) bool { return c.NodeID == name })
}

// linkCutSignal returns a channel that is closed when the link to the peer is cut. It returns nil on a node without bots.
func (n *node) linkCutSignal(peer wire.LeaseID) <-chan struct{} {
	if !n.hasBots() {
		return nil
	}
	lease, _ := n.cluster.Table().Lease(peer)
	return n.dev.linkCuts.signal(n.cfg.NodeID, lease.Node)
}

// linkCuts tracks which links between dev nodes are cut. A cut affects only the traffic of rooms. Raft, gossip and calls continue.
// The accepting node closes the link after the handshake, so a relay does not bypass the cut.
type linkCuts struct {
	mu    sync.Mutex
	pairs map[[2]string]*linkCut // keyed by the node names in alphabetical order
}

type linkCut struct {
	begun chan struct{}
	until time.Time // zero until the cut begins
}

func (l *linkCuts) signal(a, b string) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.currentOrNextLocked(a, b).begun
}

func (l *linkCuts) cut(a, b string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.currentOrNextLocked(a, b); c.until.IsZero() {
		c.until = time.Now().Add(faultDuration)
		close(c.begun)
	}
}

func (l *linkCuts) currentOrNextLocked(a, b string) *linkCut {
	pair := [2]string{min(a, b), max(a, b)}
	if c := l.pairs[pair]; c == nil || !c.until.IsZero() && time.Now().After(c.until) {
		l.pairs[pair] = &linkCut{begun: make(chan struct{})}
	}
	return l.pairs[pair]
}
