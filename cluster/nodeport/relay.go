package nodeport

import (
	"context"
	"errors"
	"fmt"
	"net"
)

// Route describes a path to a node through a relay: the relay's address and ID, the request for the relay, and the node's ID and key.
type Route struct {
	RelayAddr, RelayID string
	Request            []byte // tells the relay which node to connect to
	NodeID             string
	KeyHash            [32]byte // the node's pinned key
}

// DialRelayed opens a Link connection to a node inside a Relay connection to a third node, and fails unless the node has its pinned key.
// The inner TLS session ends at the node, so the relay can neither read nor change the link.
func (p *Port) DialRelayed(ctx context.Context, r Route) (net.Conn, error) {
	c, err := p.dialRelayed(ctx, r)
	if err != nil {
		p.stats.DialFailed.Add(1)
		return nil, fmt.Errorf("dial node %s through node %s: %w", r.NodeID, r.RelayID, err)
	}
	p.stats.Dialed.Add(1)
	return c, nil
}

func (p *Port) dialRelayed(ctx context.Context, r Route) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	outer, err := p.dial(ctx, r.RelayAddr, r.RelayID, Relay)
	if err != nil {
		return nil, err
	}
	if _, err := outer.Write(r.Request); err != nil {
		outer.abort()
		return nil, err
	}

	c, err := p.open(ctx, carrier{outer, outer}, r.NodeID, Link)
	if err != nil {
		return nil, err
	}
	// Abort the connection unless the peer has the dialed node's pinned key. Without this check the relay could pose as that node: the
	// relay knows the cluster's secret, and Authorize accepts the secret alone while the local table may be stale.
	if c.peer.KeyHash != r.KeyHash {
		c.abort()
		return nil, errors.New("wrong peer: its key is not the node's pinned key")
	}
	return c, nil
}

// carrier is a Relay connection that carries another connection. It has no NetConn method, so that no caller can unwrap it
// and write below the outer TLS session.
type carrier struct {
	net.Conn
	outer *Conn
}

// Close closes the connection to the relay without a TLS alert, because that write would block if the relay has stopped reading.
func (c carrier) Close() error {
	c.outer.abort()
	return nil
}
