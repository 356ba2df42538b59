package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// linkHeaderTimeout limits the time to read a link's header and to wait for the dialer's lease to appear in the table.
const linkHeaderTimeout = 5 * time.Second

// Links opens and accepts the connections that carry the data plane's traffic between nodes.
type Links struct {
	self    string
	table   *placement.Table
	nodes   *peers.Set
	port    *nodeport.Port
	gossip  func() *gossip.Gossip
	members func() []Member
	leaseID func() wire.LeaseID
	accept  func(ctx context.Context, conn net.Conn, from wire.LeaseID) // Config.Link
	stopped <-chan struct{}
	log     *slog.Logger

	paths linkPaths
}

// Dial opens a link connection to the node with the given lease, and sends a header with the lease IDs of both ends. If the direct path
// fails, a third node relays the connection. A relayed connection closes when the direct path works again.
func (l *Links) Dial(ctx context.Context, to wire.LeaseID) (net.Conn, error) {
	return l.open(to, func(peer placement.Lease) (net.Conn, error) { return l.dialAnyPath(ctx, peer) })
}

// DialBeside is like Dial, but takes the path of main: directly, or through the same relay. main is an earlier result of Dial to that node.
func (l *Links) DialBeside(ctx context.Context, to wire.LeaseID, main net.Conn) (net.Conn, error) {
	return l.open(to, func(peer placement.Lease) (net.Conn, error) { return l.dialPathOf(ctx, peer, main) })
}

// open connects through dial to the node with the given lease, sends a header with the lease IDs of both ends, and returns the connection.
func (l *Links) open(to wire.LeaseID, dial func(placement.Lease) (net.Conn, error)) (net.Conn, error) {
	s, err := l.nodes.Lease(to)
	if err != nil {
		return nil, err
	}
	c, err := dial(s)
	if err != nil {
		return nil, err
	}

	// Send the peer's lease ID too, so that the peer can reject the link if it has restarted with a new lease.
	head := binary.BigEndian.AppendUint64(nil, uint64(l.leaseID()))
	if _, err := c.Write(binary.BigEndian.AppendUint64(head, uint64(to))); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("open link to node %s: %w", s.Node, err)
	}
	return c, nil
}

// serve reads the header of an inbound link connection, and passes the connection and the dialer's lease to Config.Link. If the header
// does not name the open leases of the dialer and this node, serve only logs the rejection.
func (l *Links) serve(ctx context.Context, conn net.Conn, peer nodeport.Peer) {
	from, err := l.readHeader(ctx, conn, peer)
	if err != nil {
		if ctx.Err() == nil {
			l.log.Debug("link rejected", "peer", peer.NodeID, "err", err)
		}
		return
	}
	l.accept(ctx, conn, from)
}

func (l *Links) readHeader(ctx context.Context, conn net.Conn, peer nodeport.Peer) (wire.LeaseID, error) {
	if l.accept == nil {
		return 0, errors.New("accept link: Config.Link is not set")
	}
	ctx, cancel := context.WithTimeout(ctx, linkHeaderTimeout)
	defer cancel()

	var head [16]byte
	if err := conn.SetReadDeadline(time.Now().Add(linkHeaderTimeout)); err != nil {
		return 0, err
	}
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return 0, fmt.Errorf("read link header: %w", err)
	}

	from := wire.LeaseID(binary.BigEndian.Uint64(head[:]))
	to := wire.LeaseID(binary.BigEndian.Uint64(head[8:]))
	if to != l.leaseID() {
		return 0, fmt.Errorf("invalid link header: link is for lease %d, but this node has lease %d", to, l.leaseID())
	}

	// A lease's ID is the log index that opened it. This node's table may lag behind the peer's, so wait for that index.
	if err := l.table.WaitIndex(ctx, uint64(from)); err != nil {
		return 0, fmt.Errorf("wait for lease %d in the table: %w", from, err)
	}
	switch s, ok := l.table.Lease(from); {
	case !ok:
		return 0, fmt.Errorf("invalid link header: node lease %d is not in the table", from)
	case s.Node != peer.NodeID:
		return 0, fmt.Errorf("invalid link header: node lease %d does not belong to node %s", from, peer.NodeID)
	}
	return from, conn.SetReadDeadline(time.Time{})
}
