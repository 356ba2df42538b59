package cluster

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

// ReachedAddr returns the node port address at which a peer last reached the node of a data directory, or "" if none has.
func ReachedAddr(root string) string {
	s, _ := (&dataDir{root: root}).readState() // Open reports the error
	return s.ReachedAddr
}

// verifyAddress asks peers to call this node at its advertised address until one succeeds, and then saves that address. Joins and lease
// renewals use outbound connections, so they succeed even if the address is wrong.
func (n *Node) verifyAddress(ctx context.Context, lease wire.LeaseID) error {
	for pause := checkInterval; chans.Sleep(ctx, pause); pause = backoff.Next(pause, checkInterval, maxProbeInterval) {
		peers := slices.Collect(maps.Keys(n.state.get().Peers))
		if len(peers) == 0 {
			continue
		}

		peer := peers[rand.IntN(len(peers))]
		failure, err := n.requestCallback(ctx, peer, lease)
		if err != nil {
			continue
		}
		if failure != "" {
			n.limitedLog.Warn("another node cannot reach this node; check the firewall, or set --advertise-addr to an address that it can reach",
				"peer", peer, "address", n.roster.addr, "err", failure)
			continue
		}
		if n.state.update(func(s *nodeState) { s.ReachedAddr = n.roster.addr }) == nil {
			return nil
		}
	}
	return ctx.Err()
}

// callbackTimeout allows for the handshakes with the farthest node.
const callbackTimeout = 4 * time.Second

func (n *Node) requestCallback(ctx context.Context, peer string, lease wire.LeaseID) (failure string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*callbackTimeout)
	defer cancel()
	return methodCallback.Call(ctx, n.roster.client, n.roster.addrOf(peer), peer, lease)
}

// handleCallback calls the node of a lease at the address in the table, and describes the failure, if any.
func (n *Node) handleCallback(ctx context.Context, _ nodeport.Peer, id wire.LeaseID) (failure string, err error) {
	lease, err := n.peers.Lease(id)
	if err != nil {
		return "", err
	}

	ctx, cancel := context.WithTimeout(ctx, callbackTimeout)
	defer cancel()
	method := methodStatus
	method.Fresh = true // the shared connection may lead to the node's previous address
	if _, err := method.Call(ctx, n.roster.client, lease.NodeAddr, lease.Node, struct{}{}); err != nil {
		return describeCallError(err), nil
	}
	return "", nil
}
