package placement

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// Leases returns the open node leases, oldest first.
func (t *Table) Leases() []Lease {
	c, done := t.readLock()
	defer done()
	return slices.Clone(c.leases)
}

// Lease returns the node lease with the given ID, or false if no such lease is open.
func (t *Table) Lease(id wire.LeaseID) (Lease, bool) {
	c, done := t.readLock()
	defer done()
	if i := c.leaseIndex(id); i >= 0 {
		return c.leases[i], true
	}
	return Lease{}, false
}

// NodeInfo returns the record of the node with the given ID, or false for an unknown node. The table retains every node that has ever had a
// lease or a pinned key.
func (t *Table) NodeInfo(id string) (NodeInfo, bool) {
	c, done := t.readLock()
	defer done()
	rec, ok := c.nodes[id]
	return rec, ok
}

// NodeInfos returns all nodes, sorted by number.
func (t *Table) NodeInfos() []NodeInfo {
	c, done := t.readLock()
	defer done()
	return slices.SortedFunc(maps.Values(c.nodes), func(a, b NodeInfo) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), strings.Compare(a.Node, b.Node))
	})
}

// Cluster returns the cluster's current name, profile, first region, generation and random ID.
func (t *Table) Cluster() ClusterInfo {
	c, done := t.readLock()
	defer done()
	return c.cluster
}

// Key returns the public token key with the given ID, or false if there is none.
func (t *Table) Key(kid string) (Key, bool) {
	c, done := t.readLock()
	defer done()
	k, ok := c.keys[kid]
	return k, ok
}

// Keys returns all public token keys, sorted by ID.
func (t *Table) Keys() []Key {
	c, done := t.readLock()
	defer done()
	return c.sortedKeys()
}

func (c *tableState) sortedKeys() []Key {
	return slices.SortedFunc(maps.Values(c.keys), func(a, b Key) int { return strings.Compare(a.ID, b.ID) })
}

// MACKey returns the cluster's key for signing anonymous IDs, or zero before the cluster is formed.
func (t *Table) MACKey() [32]byte {
	c, done := t.readLock()
	defer done()
	return c.macKey
}

// Generation returns the cluster generation, or 0 before Form.
func (t *Table) Generation() uint32 { return t.Cluster().Generation }

// Incarnation returns the cluster's random ID, or zero before Form.
func (t *Table) Incarnation() [16]byte { return t.Cluster().Incarnation }

// Record returns the record with the given name, or false if there is none.
func (t *Table) Record(name string) (Record, bool) {
	c, done := t.readLock()
	defer done()
	r, ok := c.records[name]
	return r, ok
}

// Records returns the sorted names of the records at or below root. An empty root matches all records.
func (t *Table) Records(root string) []string {
	c, done := t.readLock()
	defer done()
	var names []string
	for name := range c.records {
		if root == "" || hasPathPrefix(name, root) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// LockHolder returns the node lease that holds the named lock. held is false if the lock is free.
func (t *Table) LockHolder(name string) (holder wire.LeaseID, held bool) {
	c, done := t.readLock()
	defer done()
	holder, held = c.locks[name]
	return holder, held
}
