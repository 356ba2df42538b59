package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file implements the relay: the node that copies bytes between two nodes that cannot reach each other.

const (
	maxRelayedPerPeer = 64 // connections that this node relays for one dialer
	relayBuffer       = 32 << 10
	// relayIdle ends a relayed connection that moves no bytes in one direction. A working link pings much more often.
	relayIdle = 30 * time.Second
)

// relayLoad counts the work that this node does as a relay.
type relayLoad struct {
	bytes  atomic.Uint64
	mu     sync.Mutex
	byPeer map[string]int // open connections by the dialer's node ID
}

// acquire counts a connection, unless the peer has reached maxRelayedPerPeer.
func (l *relayLoad) acquire(peer string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byPeer[peer] >= maxRelayedPerPeer {
		return false
	}
	if l.byPeer == nil {
		l.byPeer = map[string]int{}
	}
	l.byPeer[peer]++
	return true
}

func (l *relayLoad) release(peer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byPeer[peer]--; l.byPeer[peer] == 0 {
		delete(l.byPeer, peer)
	}
}

func (l *relayLoad) collect(emit func(name string, value float64, labels ...string)) {
	open := 0
	l.mu.Lock()
	for _, count := range l.byPeer {
		open += count
	}
	l.mu.Unlock()
	emit("relay_connections", float64(open))
	emit("relay_bytes_total", float64(l.bytes.Load()))
}

// serveRelay connects a member to the node that it names, and copies bytes until either side ends.
func (n *Node) serveRelay(ctx context.Context, conn net.Conn, peer nodeport.Peer) {
	if !n.relayLoad.acquire(peer.NodeID) {
		n.log.Debug("relay request rejected: connection limit reached", "peer", peer.NodeID)
		return
	}
	defer n.relayLoad.release(peer.NodeID)
	target, err := n.dialRelayTarget(ctx, conn)
	if err != nil {
		n.log.Debug("relay request failed", "peer", peer.NodeID, "err", err)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var copies sync.WaitGroup
	for _, ends := range [][2]net.Conn{{conn, target}, {target, conn}} {
		copies.Go(func() {
			defer cancel()
			n.relayLoad.copy(ends[0], ends[1])
		})
	}
	<-ctx.Done()
	_ = target.Close()
	_ = conn.Close()
	copies.Wait()
}

// dialRelayTarget reads a lease ID and dials that node directly. The address comes from the local table, so a caller can
// reach only node ports.
func (n *Node) dialRelayTarget(ctx context.Context, conn net.Conn) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, linkHeaderTimeout)
	defer cancel()
	if err := conn.SetReadDeadline(time.Now().Add(linkHeaderTimeout)); err != nil {
		return nil, err
	}
	var request [8]byte
	if _, err := io.ReadFull(conn, request[:]); err != nil {
		return nil, fmt.Errorf("read relay request: %w", err)
	}
	target, err := n.leaseOf(wire.LeaseID(binary.BigEndian.Uint64(request[:])))
	if err != nil {
		return nil, err
	}
	if target.Node == n.cfg.NodeID {
		return nil, errors.New("invalid relay request: the target is this node")
	}
	return n.cfg.Network.Dial(ctx, target.NodeAddr)
}

// copy copies bytes in one direction until a read or a write fails.
func (l *relayLoad) copy(to, from net.Conn) {
	buf := make([]byte, relayBuffer)
	for {
		_ = from.SetReadDeadline(time.Now().Add(relayIdle))
		size, readErr := from.Read(buf)
		_ = to.SetWriteDeadline(time.Now().Add(relayIdle))
		written, writeErr := to.Write(buf[:size])
		l.bytes.Add(uint64(written))
		if readErr != nil || writeErr != nil {
			return
		}
	}
}
