//go:build e2e

package faults

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// impostor is an RPC client that authenticates with a stolen node key. It can send requests that a real node never would.
type impostor struct {
	nodeID string
	host   *memnet.Host
	port   *nodeport.Port
	client *rpc.Client
}

// newImpostor returns an impostor that uses the node key of the named member.
func newImpostor(t *testing.T, c *clustertest.Cluster, member string) *impostor {
	t.Helper()
	id, err := trust.OpenIdentity(filepath.Join(c.Node(member).Dir, "node", "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	h := &impostor{nodeID: member, host: c.Net.Host("impostor-of-"+member, fmt.Sprintf("10.9.9.%s", member[1:]))}
	node := c.Node(member).Get()
	claims := nodeport.Claims{NodeID: member, Incarnation: node.Table().Incarnation(), PinnedAt: uint64(node.LeaseID())}
	cfg := nodeport.Config{
		Network: h.host, Identity: id, Keys: c.Keys,
		Claims:    func() nodeport.Claims { return claims },
		Authorize: func(nodeport.Peer) error { return nil },
	}
	if cfg.Listener, err = h.host.Listen(":7947"); err != nil {
		t.Fatal(err)
	}
	h.port = nodeport.New(cfg)
	h.client = rpc.NewClient(h.port)
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() { _ = h.port.Run(ctx) })
	all.Go(func() { _ = h.client.Run(ctx) })
	t.Cleanup(func() { cancel(); all.Wait() })
	return h
}

func (h *impostor) call(to *clustertest.Node, verb rpc.Raw, body []byte) ([]byte, error) {
	ctx, cancel := timeoutContext(2 * time.Second)
	defer cancel()
	return verb.Call(ctx, h.client, to.Host.Addr(clustertest.NodePort), to.Name, body)
}

// encodeProposal encodes a batch of one proposal in the format of package cluster.
func encodeProposal(request placement.Request, commands []byte) []byte {
	b := append([]byte{1, 3}, make([]byte, len(wire.AppID{})+3)...) // count, kind, and the empty fields of a create
	b = append(binary.AppendUvarint(b, uint64(len(commands))), commands...)
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(request.Lease)), request.Counter)
}

// propose sends cmds to the given node as one proposal, and returns the result of the first command.
func (h *impostor) propose(to *clustertest.Node, cmds []placement.Command) (placement.Outcome, wire.Epoch, error) {
	var body []byte
	for _, cmd := range cmds {
		body = placement.AppendCommand(body, cmd)
	}
	b, err := h.call(to, methodPropose, encodeProposal(placement.Request{}, body))
	var no *rpc.Error
	var result placement.Result
	first := len(b) - len(cmds)*binary.Size(result) // the response ends with the results
	switch {
	case errors.As(err, &no) && no.Code == "not-leader":
		return 0, 0, placement.ErrStopped
	case err != nil && errors.Is(err, rpc.ErrNotSent) && !errors.Is(err, rpc.ErrUnknown):
		return 0, 0, placement.ErrStopped
	case err != nil:
		return 0, 0, fmt.Errorf("%w: %w", placement.ErrUnknown, err)
	case first < 0 || proposalRejected(b):
		return 0, 0, fmt.Errorf("unexpected response of %d bytes", len(b))
	}
	_, err = binary.Decode(b[first:], binary.BigEndian, &result)
	return result.Outcome, result.Epoch, err
}

// move proposes a move and returns the new epoch.
func (h *impostor) move(to *clustertest.Node, m *placement.Move) (wire.Epoch, error) {
	outcome, epoch, err := h.propose(to, []placement.Command{m})
	switch {
	case err != nil:
		return 0, err
	case outcome == placement.Done:
		return epoch, nil
	case outcome == placement.Stale:
		return 0, placement.ErrStale
	default:
		return 0, fmt.Errorf("outcome %d", outcome)
	}
}
