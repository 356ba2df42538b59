package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// linkHeaderTimeout limits the time to read a link's header and to wait for the dialer's lease to appear in the table.
const linkHeaderTimeout = 5 * time.Second

// Call sends an RPC to the node that holds the given lease, and returns the response body.
func (n *Node) Call(ctx context.Context, to wire.LeaseID, method rpc.Raw, body []byte) ([]byte, error) {
	s, err := n.leaseOf(to)
	if err != nil {
		return nil, err
	}
	return method.Call(ctx, n.client, s.NodeAddr, s.Node, body)
}

// DialLink opens a link connection to the node with the given lease. The connection starts with the lease IDs of both ends.
// If the direct path fails, a third node relays the connection. A relayed connection closes when the direct path works again.
func (n *Node) DialLink(ctx context.Context, to wire.LeaseID) (net.Conn, error) {
	s, err := n.leaseOf(to)
	if err != nil {
		return nil, err
	}
	c, err := n.dialAnyPath(ctx, s)
	if err != nil {
		return nil, err
	}
	// Send the peer's lease ID too, so that the peer can reject the link if it has restarted with a new lease.
	head := binary.BigEndian.AppendUint64(nil, uint64(n.LeaseID()))
	if _, err := c.Write(binary.BigEndian.AppendUint64(head, uint64(to))); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("open link to node %s: %w", s.Node, err)
	}
	return c, nil
}

func (n *Node) leaseOf(id wire.LeaseID) (placement.Lease, error) {
	s, ok := n.table.Lease(id)
	if !ok {
		return s, fmt.Errorf("look up peer: node lease %d is not in the table: %w", id, placement.ErrStale)
	}
	return s, nil
}

// serveLink checks the header of an inbound link connection and passes the connection to Config.Link.
func (n *Node) serveLink(ctx context.Context, conn net.Conn, peer nodeport.Peer) {
	from, err := n.readLinkHeader(ctx, conn, peer)
	if err != nil {
		if ctx.Err() == nil {
			n.log.Debug("link rejected", "peer", peer.NodeID, "err", err)
		}
		return
	}
	n.cfg.Link(ctx, conn, from)
}

func (n *Node) readLinkHeader(ctx context.Context, conn net.Conn, peer nodeport.Peer) (wire.LeaseID, error) {
	if n.cfg.Link == nil {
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
	from, to := wire.LeaseID(binary.BigEndian.Uint64(head[:])), wire.LeaseID(binary.BigEndian.Uint64(head[8:]))
	if to != n.LeaseID() {
		return 0, fmt.Errorf("invalid link header: link is for lease %d, but this node has lease %d", to, n.LeaseID())
	}
	if err := n.table.WaitIndex(ctx, uint64(from)); err != nil {
		return 0, fmt.Errorf("wait for lease %d in the table: %w", from, err)
	}
	switch s, ok := n.table.Lease(from); {
	case !ok:
		return 0, fmt.Errorf("invalid link header: node lease %d is not in the table", from)
	case s.Node != peer.NodeID:
		return 0, fmt.Errorf("invalid link header: node lease %d does not belong to node %s", from, peer.NodeID)
	}
	return from, conn.SetReadDeadline(time.Time{})
}
