package cluster

import (
	"context"
	"net"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/wire"
)

// DialSite opens an authenticated connection to the ListenForSite of the node with the given lease.
func (n *Node) DialSite(ctx context.Context, to wire.LeaseID) (net.Conn, error) {
	peer, err := n.peers.Lease(to)
	if err != nil {
		return nil, err
	}
	return n.port.Dial(ctx, peer.NodeAddr, peer.Node, nodeport.Site)
}

// ListenForSite returns the listener for other nodes' requests to this node's static site. Only one may be open at a time.
func (n *Node) ListenForSite() net.Listener { return n.port.Listener(nodeport.Site) }
