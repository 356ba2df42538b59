package nodeport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// ErrClosed is returned by Dial after Run has returned.
var ErrClosed = errors.New("node port is closed")

// Port accepts and dials this node's connections to other nodes.
type Port struct {
	cfg               Config
	tls               *tls.Config
	log               *loglimit.Logger
	handshakes, joins pendingSet
	memberSources     ratelimit.Quota[netip.Prefix] // counts the inbound connections of members
	stats             metrics.NodePort

	mu        sync.Mutex
	conns     map[*Conn]bool // open connections, true if the peer is an authorized member; nil once Run stops
	listeners map[Kind]*listener
}

// New returns a port that starts accepting connections when Run is called.
func New(cfg Config) *Port {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	p := &Port{
		cfg: cfg, tls: cfg.Identity.TLS(), log: loglimit.New(cfg.Log, loglimit.Interval),
		conns: map[*Conn]bool{}, listeners: map[Kind]*listener{},
	}
	for _, reason := range reasons { // each series exists from the start
		p.stats.Rejected.Add(string(reason), 0)
	}
	return p
}

// Addr returns the listen address.
func (p *Port) Addr() net.Addr { return p.cfg.Listener.Addr() }

// Dial opens a connection of the given kind to the node at addr within dialTimeout, and counts the success or failure in the metrics. If
// nodeID is not empty, the peer must have that ID. On success, both ends have authorized each other.
func (p *Port) Dial(ctx context.Context, addr, nodeID string, kind Kind) (net.Conn, error) {
	c, err := p.dial(ctx, addr, nodeID, kind)
	if err != nil {
		p.stats.DialFailed.Add(1)
		return nil, fmt.Errorf("dial %s for %s: %w", addr, kind, err)
	}
	p.stats.Dialed.Add(1)
	return c, nil
}

func (p *Port) dial(ctx context.Context, addr, nodeID string, kind Kind) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	raw, err := connect(ctx, func(ctx context.Context) (net.Conn, error) { return p.cfg.Network.Dial(ctx, addr) })
	if err != nil {
		return nil, err
	}
	return p.open(ctx, raw, nodeID, kind)
}

// open registers raw with the port, performs the dialer's handshake on it, and returns the authenticated Conn. It closes raw on error.
func (p *Port) open(ctx context.Context, raw net.Conn, nodeID string, kind Kind) (*Conn, error) {
	retransmitOften(raw)
	c := &Conn{raw: raw, port: p}
	stop := context.AfterFunc(ctx, c.abort)
	err := p.track(c)
	if err == nil {
		err = p.handshakeOutbound(c, nodeID, kind)
	}
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		c.abort()
		return nil, err
	}
	return c, nil
}

// authorize returns an error if Config.Authorize rejects the peer of a new connection. Unless c is a Join connection, it also registers c
// as a member's connection, so that Reauthorize checks it. authorize then also fails if c exceeds that member's inbound connection limit.
func (p *Port) authorize(c *Conn) error {
	err := p.cfg.Authorize(c.peer)
	if err == nil && c.peer.Kind != Join {
		if err := p.trackMember(c); err != nil {
			return err
		}
		err = p.cfg.Authorize(c.peer) // check again, in case Reauthorize ran just before trackMember
	}
	if err != nil {
		return &rejection{Unauthorized, err}
	}
	return nil
}

// Reauthorize runs Config.Authorize again for each open connection of a member, and closes, logs and counts those that it now rejects.
func (p *Port) Reauthorize() {
	p.mu.Lock()
	conns := maps.Clone(p.conns)
	p.mu.Unlock()
	for c, member := range conns {
		if !member {
			continue
		}
		if err := p.cfg.Authorize(c.peer); err != nil {
			p.cfg.Log.Info("node port: peer is no longer authorized", "peer", c.peer.NodeID, "kind", c.peer.Kind, "err", err)
			p.stats.Cut.Add(1)
			c.abort()
		}
	}
}

// track registers c, so that Run closes the connection at shutdown. It returns ErrClosed if the port has already stopped.
func (p *Port) track(c *Conn) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		return ErrClosed
	}
	p.conns[c] = false
	return nil
}

// trackMember marks c as a member's connection and, if c is inbound, counts its source as a member's address. It returns an error if c is
// closed, or would exceed the member's limit of maxPerNode inbound connections.
func (p *Port) trackMember(c *Conn) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, open := p.conns[c]; !open {
		return net.ErrClosed
	}

	inbound := 0
	for other, member := range p.conns {
		if member && other.peer.Inbound && other.peer.NodeID == c.peer.NodeID {
			inbound++
		}
	}
	if c.peer.Inbound && inbound >= maxPerNode {
		return &rejection{TooMany, fmt.Errorf("connection limit reached: node %q already has %d connections", c.peer.NodeID, inbound)}
	}

	p.conns[c] = true
	if c.peer.Inbound {
		p.memberSources.Acquire(c.source, 0)
	}
	return nil
}

func (p *Port) untrack(c *Conn) {
	p.mu.Lock()
	if p.conns[c] && c.peer.Inbound {
		p.memberSources.Release(c.source)
	}
	delete(p.conns, c)
	p.mu.Unlock()
	p.handshakes.remove(c)
	p.joins.remove(c)
}

// Stats returns the port's metrics, with a current count of the members' connections.
func (p *Port) Stats() *metrics.NodePort {
	p.mu.Lock()
	defer p.mu.Unlock()
	var open int64
	for _, member := range p.conns {
		if member {
			open++
		}
	}
	p.stats.Open.Store(open)
	return &p.stats
}
