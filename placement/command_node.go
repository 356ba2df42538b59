package placement

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// Form is the command that initializes the table of a new cluster with its name, profile, first region, generation, ID and secret key. It
// is valid only as the first command of a log.
type Form struct {
	Generation  uint32   // upper 24 bits of every epoch, never 0
	Incarnation [16]byte // random ID of the cluster
	MACKey      [32]byte // random secret that signs anonymous IDs and seeds the row hash
	Name        string   // cluster name, at most MaxName bytes
	Profile     uint8    // OneRegion or MultiRegion
	Region      string   // region of the first node, preferred for voters
}

func (*Form) Kind() Kind { return KindForm }

func (f *Form) layout(c *codec) {
	c.u32(&f.Generation).array(f.Incarnation[:]).array(f.MACKey[:])
	c.text(&f.Name, MaxName).u8(&f.Profile, MultiRegion).text(&f.Region, MaxRegion)
}

func (f *Form) apply(c *tableState, _ uint64) Result {
	if c.cluster.Generation != 0 || f.Generation == 0 || f.Generation >= 1<<24 {
		return Result{Outcome: Refused}
	}
	c.setIdentity(ClusterInfo{f.Name, f.Profile, f.Region, f.Generation, f.Incarnation}, f.MACKey)
	c.recordChange(Change{Kind: NodesChanged})
	return Result{Outcome: Done}
}

// setIdentity stores the cluster's identity and its secret macKey, and derives the seed of the row hash from that key.
func (c *tableState) setIdentity(cluster ClusterInfo, macKey [32]byte) {
	c.cluster = cluster
	c.macKey = macKey
	c.seed = hashSeed{
		a: binary.LittleEndian.Uint64(macKey[:8]) ^ binary.LittleEndian.Uint64(macKey[16:24]),
		b: binary.LittleEndian.Uint64(macKey[8:16]) ^ binary.LittleEndian.Uint64(macKey[24:]),
	}
}

// OpenLease is the command that opens a node lease, with the entry's index as the lease ID, and counts one more boot of the node. Older
// leases of the node stay open. If the node has no pinned key yet, OpenLease pins Key. The outcome is Denied if the node is revoked or has
// a different pinned key.
type OpenLease struct {
	NodeID string
	Region string
	// NodeAddr and GossipAddr are the node's advertised addresses, each at most MaxAddr bytes.
	NodeAddr, GossipAddr string
	Key                  [32]byte // SHA-256 of the node's public key, or zero
	Level                uint16   // highest feature level that the node supports
}

func (*OpenLease) Kind() Kind { return KindOpenLease }

func (o *OpenLease) layout(c *codec) {
	c.text(&o.NodeID, MaxNodeID).text(&o.Region, MaxRegion)
	c.text(&o.NodeAddr, MaxAddr).text(&o.GossipAddr, MaxAddr)
	c.array(o.Key[:]).u16(&o.Level)
}

func (o *OpenLease) apply(c *tableState, index uint64) Result {
	switch {
	case o.NodeID == "":
		return Result{Outcome: Refused}
	case c.lastLeaseIndex == index:
		// A lease's ID is the index of its log entry, so one entry can open only one lease.
		return Result{Outcome: Again}
	case len(c.leases) >= maxLeases:
		return Result{Outcome: Full}
	}

	rec, outcome := c.checkNodeKey(o.NodeID, o.Key)
	if outcome != Done {
		return Result{Outcome: outcome}
	}
	rec.Boot++
	rec.Region = o.Region
	c.nodes[o.NodeID] = rec

	id := wire.LeaseID(index)
	c.lastLeaseIndex = index
	c.leases = append(c.leases, Lease{
		ID: id, Node: o.NodeID, Number: rec.Number, Boot: rec.Boot, Region: o.Region,
		NodeAddr: o.NodeAddr, GossipAddr: o.GossipAddr, Key: o.Key, Level: o.Level,
	})
	c.recordChange(Change{Kind: NodesChanged})
	return Result{Outcome: Done, Node: id}
}

// EndLease is the command that ends a node lease and marks the attached backends as gone. It also retires the lease's token keys, releases
// its locks and discards its remembered request results. The outcome is Stale if the lease is not open.
type EndLease struct {
	Lease wire.LeaseID
	At    int64 // the proposer's Unix time
}

func (*EndLease) Kind() Kind { return KindEndLease }

func (e *EndLease) layout(c *codec) { c.lease(&e.Lease).i64(&e.At) }

func (e *EndLease) apply(c *tableState, _ uint64) Result {
	if c.leaseIndex(e.Lease) < 0 {
		return Result{Outcome: Stale}
	}
	c.endLeases(e.At, func(s *Lease) bool { return s.ID == e.Lease })
	return Result{Outcome: Done}
}

// endLeases ends every lease for which match returns true. As for [EndLease], it marks the lease's backends as gone, retires its token
// keys, and drops its locks and request results. at is the proposer's Unix time, which is stored as the time of the end.
func (c *tableState) endLeases(at int64, match func(*Lease) bool) {
	ended := map[wire.LeaseID]bool{}
	for _, s := range c.leases {
		if !match(&s) {
			continue
		}
		ended[s.ID] = true
		rec := c.nodes[s.Node]
		rec.Node = s.Node
		rec.Ended = max(at, 1) // 0 would mean that no lease has ended
		c.nodes[s.Node] = rec
	}

	for _, id := range c.backendsOfLeases(ended) {
		c.markGone(c.byID[id]) // needs the lease to report the node's name
	}
	c.leases = slices.DeleteFunc(c.leases, func(s Lease) bool { return ended[s.ID] })

	retired := false
	for kid, k := range c.keys {
		if ended[k.Lease] {
			k.Retired = max(at, 1)
			c.keys[kid] = k
			retired = true
		}
	}

	for id := range ended {
		delete(c.requests, id)
	}
	maps.DeleteFunc(c.locks, func(_ string, id wire.LeaseID) bool { return ended[id] })

	c.recordChange(Change{Kind: NodesChanged})
	if retired {
		c.recordChange(Change{Kind: KeysChanged})
	}
}

// PutKey is the command that publishes the public key that verifies a node's tokens, under that node's lease. The outcome is Stale if the
// ID already belongs to a different key, or if the lease has ended, and Full if a new key would exceed MaxKeys.
type PutKey struct {
	ID     string
	Public [32]byte
	Lease  wire.LeaseID
}

func (*PutKey) Kind() Kind { return KindPutKey }

func (p *PutKey) layout(c *codec) { c.text(&p.ID, MaxKeyID).array(p.Public[:]).lease(&p.Lease) }

func (p *PutKey) apply(c *tableState, _ uint64) Result {
	k, known := c.keys[p.ID]
	switch {
	case p.ID == "":
		return Result{Outcome: Refused}
	case known && k.Public != p.Public, c.leaseIndex(p.Lease) < 0:
		return Result{Outcome: Stale}
	case !known && len(c.keys) >= MaxKeys:
		return Result{Outcome: Full}
	}
	c.keys[p.ID] = Key{ID: p.ID, Public: p.Public, Lease: p.Lease}
	c.recordChange(Change{Kind: KeysChanged})
	return Result{Outcome: Done}
}

// RemoveKey is the command that removes a token key after the lease that published it has ended. The outcome is Stale if the key is unknown
// or the lease is still open.
type RemoveKey struct{ ID string }

func (*RemoveKey) Kind() Kind { return KindRemoveKey }

func (k *RemoveKey) layout(c *codec) { c.text(&k.ID, MaxKeyID) }

func (k *RemoveKey) apply(c *tableState, _ uint64) Result {
	if key, ok := c.keys[k.ID]; !ok || key.Retired == 0 {
		return Result{Outcome: Stale}
	}
	delete(c.keys, k.ID)
	c.recordChange(Change{Kind: KeysChanged})
	return Result{Outcome: Done}
}
