package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/placement"
)

// watch follows the table for what concerns this node: who was shut out, where others are, and its own end.
func (n *Node) watch(ctx context.Context) error {
	every := time.NewTicker(time.Second) // roles change without an entry of the table
	defer every.Stop()
	seen, cut, told, only := uint64(0), map[string]bool{}, gossip.Meta{}, n.place().Only
	lines := n.every(lineEvery)
	for {
		changed := n.table.Changed()
		now, err := n.table.Index(), error(nil)
		if changes, ok := n.table.Changes(seen, nil); !ok || slices.ContainsFunc(changes, aboutNodes) {
			n.shutOut(cut)
			if err := n.checkLease(); err != nil {
				return err
			}
			err = n.noteNodes()
		}
		if err == nil {
			seen = now
		}
		if m := n.meta(); m != told && n.gossip.Load().UpdateMeta(m) == nil { // of another incarnation: said elsewhere
			told = m
		}
		if now := n.onlyVoter(); err == nil && now != only && n.Node() != 0 {
			n.alone.Store(nil) // others may have led since
			if err = n.setPlace(func(m *member) { m.Only, m.OnlySince = now, n.replica.Load().Term() }); err == nil {
				only = now
			}
		}
		if err != nil && lines.due() {
			n.log.Error("what this node knows of the others could not be written; it is tried again", "err", err)
		}
		select {
		case <-changed:
			// Entries come in bursts; what is looked at here can wait for the end of one.
			if err := sleep(ctx, 20*time.Millisecond); err != nil {
				return err
			}
		case <-every.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func aboutNodes(c placement.Change) bool { return c.Kind == placement.NodesChanged }

// shutOut ends the connections of nodes that were revoked since.
func (n *Node) shutOut(cut map[string]bool) {
	for _, info := range n.table.NodeInfos() {
		if info.Revoked && !cut[info.Node] {
			n.port.Cut(info.Node)
			n.log.Info("a node was revoked; its connections are closed", "peer", info.Node)
		}
		cut[info.Node] = info.Revoked
	}
}

// checkLease ends this node when its lease is over.
func (n *Node) checkLease() error {
	id := n.Node()
	if _, open := n.table.Lease(id); open || id == 0 || n.leaving.Load() {
		return nil
	}
	if info, _ := n.table.NodeInfo(n.cfg.NodeID); info.Revoked {
		return named(n.cfg.NodeID, ErrRevoked)
	}
	return ErrLeaseOver
}

// noteNodes notes where others are.
func (n *Node) noteNodes() error {
	return n.setPlace(func(m *member) {
		n.notePeers(m)
		if c := n.table.Cluster(); c.Generation != 0 && n.Node() != 0 {
			m.Incarnation, m.Generation = c.Incarnation, c.Generation
		}
	})
}

// onlyVoter says whether the replicas agree on one voter, and that it is this node's.
func (n *Node) onlyVoter() bool {
	voters, own := 0, false
	for _, s := range n.replica.Load().Servers() {
		if s.Voter {
			voters++
			own = own || s.ID == n.place().Server
		}
	}
	return own && voters == 1
}

// sleep waits, or returns ctx's error.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
