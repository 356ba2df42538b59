package placement

import "slices"

// checkNodeKey returns the node's record with key in it, or a new record with the next number for an unknown node. The caller pins the key
// by storing that record. The outcome is Denied if another key is pinned or the node is revoked, and Full if a new node does not fit.
func (c *tableState) checkNodeKey(id string, key [32]byte) (NodeInfo, Outcome) {
	rec, known := c.nodes[id]
	switch {
	case !known && len(c.nodes) >= maxNodes:
		return rec, Full
	case !known:
		rec.Node = id
		rec.Number = uint32(len(c.nodes)) + 1
	case rec.Revoked, rec.Key != [32]byte{} && rec.Key != key:
		return rec, Denied
	}
	rec.Key = key
	return rec, Done
}

func (c *tableState) endNodeLeases(id string, at int64) {
	c.endLeases(at, func(s *Lease) bool { return s.Node == id })
}

// BindNode is the command that pins a node's public key, and adds the node to the table if it is unknown. If the node has no open lease,
// Key replaces any previously pinned key. The outcome is Denied if the node is revoked, or has an open lease and a different pinned key.
type BindNode struct {
	NodeID string
	Key    [32]byte // SHA-256 of the node's public key, never zero
}

func (*BindNode) Kind() Kind { return KindBindNode }

func (b *BindNode) layout(c *codec) { c.text(&b.NodeID, MaxNodeID).array(b.Key[:]) }

func (b *BindNode) apply(c *tableState, _ uint64) Result {
	if b.NodeID == "" || b.Key == [32]byte{} {
		return Result{Outcome: Refused}
	}
	rec, outcome := c.checkNodeKey(b.NodeID, b.Key)
	if outcome == Denied && !rec.Revoked && !slices.ContainsFunc(c.leases, func(s Lease) bool { return s.Node == b.NodeID }) {
		rec.Key = b.Key
		outcome = Done
	}
	if outcome == Done && rec != c.nodes[b.NodeID] {
		c.nodes[b.NodeID] = rec
		c.recordChange(Change{Kind: NodesChanged})
	}
	return Result{Outcome: outcome}
}

// Revoke is the command that ends a node's leases, so that its backends are gone, and bans the node until Unbind. The node keeps its pinned
// key. The outcome is Stale for an unknown node.
type Revoke struct {
	NodeID string
	At     int64 // the proposer's Unix time
}

func (*Revoke) Kind() Kind { return KindRevoke }

func (v *Revoke) layout(c *codec) { c.text(&v.NodeID, MaxNodeID).i64(&v.At) }

func (v *Revoke) apply(c *tableState, _ uint64) Result {
	rec, known := c.nodes[v.NodeID]
	if !known {
		return Result{Outcome: Stale}
	}
	rec.Revoked = true
	c.nodes[v.NodeID] = rec
	c.endNodeLeases(v.NodeID, v.At)
	return Result{Outcome: Done}
}

// ExcludeLevel is the feature level that adds Exclude.
const ExcludeLevel = 2

// Exclude is the command that marks a node as revoked, but unlike Revoke leaves the node's leases open. The node cannot renew them, and its
// backends keep their rooms until the leases expire.
type Exclude struct{ NodeID string }

func (*Exclude) Kind() Kind { return KindExclude }

func (*Exclude) NeedsLevel() uint16 { return ExcludeLevel }

func (x *Exclude) layout(c *codec) { c.text(&x.NodeID, MaxNodeID) }

func (x *Exclude) apply(c *tableState, _ uint64) Result {
	rec, known := c.nodes[x.NodeID]
	switch {
	case c.level < ExcludeLevel:
		return Result{Outcome: Refused}
	case !known:
		return Result{Outcome: Stale}
	}
	rec.Revoked = true
	c.nodes[x.NodeID] = rec
	c.recordChange(Change{Kind: NodesChanged})
	return Result{Outcome: Done}
}

// Unbind is the command that ends a node's leases and clears its key and revocation. The node keeps its number and boot count, so that the
// key IDs and session IDs built from them stay unique. The outcome is Stale for an unknown node.
type Unbind struct {
	NodeID string
	At     int64 // the proposer's Unix time
}

func (*Unbind) Kind() Kind { return KindUnbind }

func (u *Unbind) layout(c *codec) { c.text(&u.NodeID, MaxNodeID).i64(&u.At) }

func (u *Unbind) apply(c *tableState, _ uint64) Result {
	rec, known := c.nodes[u.NodeID]
	if !known {
		return Result{Outcome: Stale}
	}
	rec.Key = [32]byte{}
	rec.Revoked = false
	c.nodes[u.NodeID] = rec
	c.endNodeLeases(u.NodeID, u.At)
	return Result{Outcome: Done}
}

// Recover is the command that starts a new cluster generation after a failure that may have lost recent log entries. It ends all leases, so
// all backends are marked as gone and their rooms can be placed again. New epochs exceed all earlier epochs. The outcome is Stale unless
// the generation increases.
type Recover struct {
	Generation  uint32
	Incarnation [16]byte // the cluster's new random ID, never zero
	At          int64    // the proposer's Unix time
}

func (*Recover) Kind() Kind { return KindRecover }

func (v *Recover) layout(c *codec) { c.u32(&v.Generation).array(v.Incarnation[:]).i64(&v.At) }

func (v *Recover) apply(c *tableState, _ uint64) Result {
	switch {
	case v.Generation <= c.cluster.Generation:
		return Result{Outcome: Stale}
	case v.Generation >= 1<<24 || v.Incarnation == [16]byte{} || v.Incarnation == c.cluster.Incarnation:
		return Result{Outcome: Refused}
	}
	c.cluster.Generation, c.cluster.Incarnation = v.Generation, v.Incarnation
	c.discardScans()
	c.endLeases(v.At, func(*Lease) bool { return true })
	return Result{Outcome: Done}
}
