package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxRelayedPerPeer = 512 // connections that this node relays for one dialer, enough for all connections of that dialer's links
	relayBuffer       = 32 << 10
	// relayIdle is how long either direction of a relayed connection may be idle before the relay closes it. A link pings much more often.
	relayIdle = 30 * time.Second
)

// relay is the part of a node that forwards the bytes of links between two other nodes, which cannot reach each other directly.
type relay struct {
	self    string
	nodes   *peers.Set
	network nodeport.Network
	log     *slog.Logger

	stats  metrics.Relay
	byPeer ratelimit.Quota[string] // open connections by the dialer's node ID
}

// serve connects a member to the node that it names, copies bytes in both directions until either ends, and then closes both connections.
// It refuses a member that already has maxRelayedPerPeer relayed connections.
func (r *relay) serve(ctx context.Context, conn net.Conn, peer nodeport.Peer) {
	if !r.byPeer.Acquire(peer.NodeID, maxRelayedPerPeer) {
		r.log.Debug("relay request rejected: connection limit reached", "peer", peer.NodeID)
		return
	}
	defer r.byPeer.Release(peer.NodeID)
	r.stats.Connections.Add(1)
	defer r.stats.Connections.Add(-1)

	target, err := r.dialTarget(ctx, conn)
	if err != nil {
		r.log.Debug("relay request failed", "peer", peer.NodeID, "err", err)
		return
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var copies sync.WaitGroup
	for _, ends := range [][2]net.Conn{{conn, target}, {target, conn}} {
		copies.Go(func() {
			defer cancel()
			r.copy(ends[0], ends[1])
		})
	}

	<-ctx.Done()
	_ = target.Close()
	_ = conn.Close()
	copies.Wait()
}

// dialTarget reads a lease ID from conn and returns a plain connection to that lease's node, which must not be this node. The address comes
// from the local table, so a caller can reach only node ports.
func (r *relay) dialTarget(ctx context.Context, conn net.Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, linkHeaderTimeout)
	defer cancel()

	if err := conn.SetReadDeadline(time.Now().Add(linkHeaderTimeout)); err != nil {
		return nil, err
	}
	var request [8]byte
	if _, err := io.ReadFull(conn, request[:]); err != nil {
		return nil, fmt.Errorf("read relay request: %w", err)
	}

	target, err := r.nodes.Lease(wire.LeaseID(binary.BigEndian.Uint64(request[:])))
	if err != nil {
		return nil, err
	}
	if target.Node == r.self {
		return nil, errors.New("invalid relay request: the target is this node")
	}
	return r.network.Dial(ctx, target.NodeAddr)
}

// copy copies and counts bytes in one direction, until a read or a write fails or blocks for relayIdle.
func (r *relay) copy(to, from net.Conn) {
	buf := make([]byte, relayBuffer)
	for {
		_ = from.SetReadDeadline(time.Now().Add(relayIdle))
		size, readErr := from.Read(buf)
		_ = to.SetWriteDeadline(time.Now().Add(relayIdle))
		written, writeErr := to.Write(buf[:size])
		r.stats.Bytes.Add(uint64(written))
		if readErr != nil || writeErr != nil {
			return
		}
	}
}
