package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
)

// The only voter needs no other node to lead. Its data may be old, for example from a backup of its machine. Then it would lead beside
// the cluster's leader, and replace newer entries of other nodes. So it asks every node for the last entry of its log. It asks the nodes
// that it knows before it leads, and any other node before the two exchange entries. The log of the only voter has every entry. If
// another node has newer ones, the data is old, and this node fetches the table from the others.

// othersTime is how long the only voter waits for nodes that do not answer before it leads.
const othersTime = 2 * time.Second

// alone is a node that has started as the only voter.
type alone struct {
	term, index uint64 // how far its log reached then

	mu      sync.Mutex
	checked map[string]bool // nodes that had no newer log: they may have got entries from this node since
}

func (a *alone) has(node string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.checked[node]
}

// pass counts a node as checked.
func (a *alone) pass(node string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.checked[node] = true
}

// check compares this node's data with the last entry in the log of another node.
func (n *Node) check(a *alone, node string, term, index uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.checked[node]:
		return nil
	case cmp.Or(cmp.Compare(term, a.term), cmp.Compare(index, a.index)) > 0:
		return final{fmt.Errorf("node %s has newer data: %w", node, consensus.ErrOld)}
	case term < n.place().OnlySince: // a majority has elected this node since: what its log lacks was never agreed on
	case !n.replica.Load().Has(term, index): // this node has led alone with old data, and started again
		return coded(codeUnable, "nodes %s and %s have changed the table without each other: "+
			"choose one, and start it with an empty data directory and --join, which drops its changes", node, n.cfg.NodeID)
	}
	a.checked[node] = true
	return nil
}

// checkOld returns an error if this node is the only voter by its data, and another node has newer data. It returns when all nodes that
// this one knows have answered, or after othersTime.
func (n *Node) checkOld(ctx context.Context) error {
	m := n.place()
	if !m.Only || !m.Settled || m.Recovered || m.Server == "" {
		return nil
	}
	term, index, err := n.replica.Load().Position()
	if err != nil {
		return err
	}
	n.alone.Store(&alone{term: term, index: index, checked: map[string]bool{n.cfg.NodeID: true}})
	ctx, cancel := context.WithTimeout(ctx, othersTime)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	for _, addr := range n.addresses(ctx) {
		g.Go(func() error {
			for {
				err := n.compare(ctx, "", addr)
				end := final{}
				switch {
				case errors.As(err, &end):
					return end.error
				case errors.Is(err, errStranger) && len(m.Peers) == 0:
					return n.mistaken(addr)
				case err == nil, errors.Is(err, errStranger), sleep(ctx, time.Second/2) != nil:
					return nil
				}
			}
		})
	}
	return n.old(g.Wait())
}

// checkNewer compares this node's data with that of another node before the two exchange entries. If its own is older, the replica ends.
func (n *Node) checkNewer(ctx context.Context, node, addr string) error {
	if a := n.alone.Load(); a == nil || a.has(node) {
		return nil
	}
	err := n.compare(ctx, node, addr)
	if end := (final{}); errors.As(err, &end) {
		n.replica.Load().Fail(end.error)
	}
	return err
}

// compare finds out whether the node at an address is of this cluster. It returns a final error if this node is the only voter, and the
// other one has newer data. If the other one may have rejected this node's certificate, the node first enrols again.
func (n *Node) compare(ctx context.Context, node, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, enterTime)
	defer cancel()
	b, err := methodPosition.Call(ctx, n.client, addr, node, nil)
	if errors.Is(err, trust.ErrIncarnation) || errors.Is(err, rpc.ErrNotSent) && !errors.Is(err, context.DeadlineExceeded) {
		if err := n.enrolAt(ctx, addr); err != nil {
			return err
		}
		b, err = methodPosition.Call(ctx, n.client, addr, node, nil)
	}
	if errors.Is(err, rpc.ErrUnknownMethod) { // a node of an older version
		if a := n.alone.Load(); a != nil && node != "" {
			a.pass(node) // once it is upgraded, it has entries that this node has sent since
		}
		return nil
	}
	if err != nil {
		return err
	}
	f := fields{b: b}
	node, term, index := f.text(), f.u64(), f.u64()
	if f.bad {
		return errBadCall
	}
	if a := n.alone.Load(); a != nil {
		return n.check(a, node, term, index)
	}
	return nil
}

// takePosition returns this node's name, and the term and index of its last log entry.
func (n *Node) takePosition(context.Context, nodeport.Peer, []byte) ([]byte, error) {
	var term, index uint64
	var err error
	if r := n.replica.Load(); r != nil {
		term, index, err = r.Position()
	}
	return appendU64(appendU64(appendText(nil, n.cfg.NodeID), term), index), err
}

// old handles consensus.ErrOld: the node will join the cluster again as a new replica. It returns other errors unchanged.
func (n *Node) old(err error) error {
	if !errors.Is(err, consensus.ErrOld) {
		return err
	}
	n.log.Error("this node's data is older than the cluster's; if it finds no other node, start it with --join", "err", err)
	return n.removed(errRemoved)
}

// mistaken explains why this node does not start: it is the only one of its cluster, and an address to join belongs to another cluster.
// Most likely it was once started without --join by mistake.
func (n *Node) mistaken(addr string) error {
	return fmt.Errorf("the node at %s and the data in %s belong to different clusters, both named %q: "+
		"to join the cluster of that node, start this one with an empty data directory and --join %[1]s; "+
		"to continue with its own data, start it without --join", addr, n.cfg.DataDir, n.place().Cluster)
}
