package placement

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// A snapshot starts with snapshotMagic and a version byte, followed by sections of this form:
//
//	u8 tag | u32 length | payload | u32 CRC-32C of tag, length and payload
//
// The last section has the row count and the SHA-256 of all earlier bytes. All lists are sorted, so equal tables have
// identical snapshots.
//
// The version byte is oldestVersion plus the table's feature level, so an older release can read snapshots until the level
// is raised.
const (
	snapshotMagic = "TRKTBL\x00"
	oldestVersion = 3 // this format lacks NodeInfo.Region and NodeInfo.Ended
	maxSection    = 64 << 20
)

const (
	sectionHead byte = iota + 1
	sectionNodes
	sectionKeys
	sectionApps
	sectionBackends
	sectionTaints
	sectionRows
	sectionRequests
	sectionRecords
	sectionEnd
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Snapshot is an immutable view of the table at one index. The table can apply entries while a snapshot is being written.
type Snapshot struct {
	Index uint64

	level    uint16
	head     []byte
	leases   []Lease
	nodes    map[string]nodeRecord
	keys     []Key
	apps     []snapshotApp // indexed by slot
	backends []*Backend    // indexed by slot
	taints   []*string     // indexed by slot
	blocks   [shardCount]*block
	rows     int
	requests []snapshotRequests // oldest lease first
	records  map[string]Record
	locks    map[string]wire.LeaseID
	bans     map[banKey]Ban
}

type snapshotApp struct {
	appData
	id wire.AppID
	ok bool
}

// Snapshot returns the current state of the table. Shards are copied on write, so the cost of the call is independent of the
// number of rows.
func (t *Table) Snapshot() *Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.state.Load()
	s := &Snapshot{
		Index: c.index, level: c.level, head: c.appendHead(nil), leases: slices.Clone(c.leases),
		nodes: maps.Clone(c.nodes), keys: c.sortedKeys(),
		backends: c.backends.values(), taints: c.taints.values(), rows: c.rows,
	}
	for _, e := range c.apps.values() {
		var f snapshotApp
		if e != nil {
			f = snapshotApp{appData: e.appData, id: e.id, ok: true}
		}
		s.apps = append(s.apps, f)
	}
	s.requests = c.copyRequests()
	s.records, s.locks = maps.Clone(c.records), maps.Clone(c.locks)
	s.bans = maps.Clone(c.bans.byUser)
	for i := range c.shards {
		s.blocks[i] = c.shards[i].block.Load()
		c.shards[i].shared = true
	}
	return s
}

func (c *tableState) appendHead(dst []byte) []byte {
	dst = appendU32(appendU64(dst, c.index), c.cluster.Generation)
	dst = append(append(dst, c.cluster.Incarnation[:]...), c.macKey[:]...)
	return appendText(append(appendText(dst, c.cluster.Name), c.cluster.Profile), c.cluster.Region)
}

// WriteTo encodes the snapshot to w. Repeated calls write the same bytes.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	o := &sectionWriter{w: w, sum: sha256.New()}
	o.write(append([]byte(snapshotMagic), oldestVersion+byte(s.level)))
	o.writeSection(sectionHead, s.head)
	o.writeSection(sectionNodes, s.appendNodes(nil))
	o.writeSection(sectionKeys, s.appendKeys(nil))
	apps := s.writeApps(o)
	backends := s.writeBackends(o, apps)
	taints := s.writeTaints(o)
	s.writeRows(o, apps, backends, taints)
	s.writeRequests(o)
	o.writeSection(sectionRecords, s.appendBans(s.appendRecords(o.buffer())))
	end := o.sum.Sum(binary.BigEndian.AppendUint64(nil, uint64(s.rows)))
	o.writeSection(sectionEnd, end)
	if o.err != nil {
		return o.n, fmt.Errorf("write table snapshot: %w", o.err)
	}
	return o.n, nil
}

// Hash returns the SHA-256 of a snapshot of the table. Replicas at the same index have the same hash.
func (t *Table) Hash() [32]byte { return t.Snapshot().Sum() }

// Sum returns the SHA-256 of the encoded snapshot.
func (s *Snapshot) Sum() [32]byte {
	h := sha256.New()
	_, _ = s.WriteTo(h) // writing to a hash never fails
	return [32]byte(h.Sum(nil))
}

func (s *Snapshot) appendNodes(dst []byte) []byte {
	ids := slices.Sorted(maps.Keys(s.nodes))
	dst = appendU32(dst, uint32(len(ids)))
	for _, id := range ids {
		n := s.nodes[id]
		dst = appendU32(appendU32(appendText(dst, id), n.number), n.boot)
		dst = appendBool(append(dst, n.key[:]...), n.revoked)
		dst = appendU64(appendText(dst, n.region), n.ended)
	}
	dst = appendU32(dst, uint32(len(s.leases)))
	for _, o := range s.leases {
		dst = appendText(appendU64(dst, o.ID), o.Node)
		dst = appendText(appendU32(appendU32(dst, o.Number), o.Boot), o.Region)
		dst = append(appendText(appendText(dst, o.NodeAddr), o.GossipAddr), o.Key[:]...)
		dst = appendU16(dst, int(o.Level))
	}
	return dst
}

func (s *Snapshot) appendKeys(dst []byte) []byte {
	dst = appendU32(dst, uint32(len(s.keys)))
	for _, k := range s.keys {
		dst = append(appendText(dst, k.ID), k.Public[:]...)
		dst = appendU64(appendU64(dst, k.Lease), k.Retired)
	}
	return dst
}

// sortSlots returns the used slots in sorted order, and the position of each slot in that order.
func sortSlots(n int, used func(int) bool, compare func(a, b int) int) (slots []int, place []uint32) {
	for i := range n {
		if used(i) {
			slots = append(slots, i)
		}
	}
	slices.SortFunc(slots, compare)
	place = make([]uint32, n)
	for i, slot := range slots {
		place[slot] = uint32(i)
	}
	return slots, place
}

// maxSectionItems is the maximum number of apps, backends or taints per section. It keeps the write buffer small.
const maxSectionItems = 1024

func (s *Snapshot) writeApps(o *sectionWriter) []uint32 {
	slots, place := sortSlots(
		len(s.apps),
		func(i int) bool { return s.apps[i].ok },
		func(a, b int) int { return bytes.Compare(s.apps[a].id[:], s.apps[b].id[:]) },
	)
	for part := range slices.Chunk(slots, maxSectionItems) {
		b := o.buffer()
		for _, slot := range part {
			e := &s.apps[slot]
			b = appendBool(appendBool(append(b, e.id[:]...), e.listed), e.deleting)
			b = appendSettings(appendSecrets(appendU64(b, e.version), e.secrets), &e.settings)
			b = appendU64(appendText(b, e.lastLogin), e.idleSince)
			if s.level >= FollowLevel {
				b = appendBool(b, e.settings.FollowPlayers)
			}
			if s.level >= OptionsLevel {
				b = appendBool(appendBool(b, e.settings.RoomsEndWithBackend), e.settings.ServeWithoutQuorum)
			}
		}
		o.writeSection(sectionApps, b)
	}
	return place
}

func (s *Snapshot) writeBackends(o *sectionWriter, apps []uint32) []uint32 {
	app := map[wire.AppID]uint32{}
	for slot := range s.apps {
		if s.apps[slot].ok {
			app[s.apps[slot].id] = apps[slot]
		}
	}
	slots, place := sortSlots(
		len(s.backends),
		func(i int) bool { return s.backends[i] != nil },
		func(a, b int) int { return cmp.Compare(s.backends[a].ID, s.backends[b].ID) },
	)
	for part := range slices.Chunk(slots, maxSectionItems) {
		b := o.buffer()
		for _, slot := range part {
			i := s.backends[slot]
			b = appendText(appendU32(appendU64(b, i.ID), app[i.App]), i.BackendName)
			b = append(appendBool(b, i.Native), i.Incarnation[:]...)
			b = appendU32(appendText(b, i.Region), i.Capacity)
			b = appendU32(appendU64(b, i.Node), i.Gen)
			b = appendText(appendBool(appendBool(b, i.Draining), i.Gone), i.Login)
			if s.level >= VersionsLevel {
				b = appendText(b, i.Version)
			}
		}
		o.writeSection(sectionBackends, b)
	}
	return place
}

func (s *Snapshot) writeTaints(o *sectionWriter) []uint32 {
	slots, place := sortSlots(
		len(s.taints),
		func(i int) bool { return s.taints[i] != nil },
		func(a, b int) int { return strings.Compare(*s.taints[a], *s.taints[b]) },
	)
	for part := range slices.Chunk(slots, maxSectionItems) {
		b := o.buffer()
		for _, slot := range part {
			b = appendText(b, *s.taints[slot])
		}
		o.writeSection(sectionTaints, b)
	}
	return place
}

// writeRows writes one section per nonempty shard. apps, backends and taints map slots to positions in the snapshot. A row
// has this form:
//
//	u32 app | u64 room | u64 epoch | u32 backend | u8 flags | u32 taint position + 1, or 0
func (s *Snapshot) writeRows(o *sectionWriter, apps, backends, taints []uint32) {
	var rows []storedRow
	for _, b := range s.blocks {
		rows = rows[:0]
		b.forEachRow(func(r storedRow) { rows = append(rows, r) })
		if len(rows) == 0 {
			continue
		}
		slices.SortFunc(rows, func(a, b storedRow) int {
			return cmp.Or(cmp.Compare(apps[a.app], apps[b.app]), cmp.Compare(a.room, b.room))
		})
		out := o.buffer()
		for _, r := range rows {
			out = appendU64(appendU64(appendU32(out, apps[r.app]), r.room), r.epoch)
			out = append(appendU32(out, backends[r.backend]), byte(r.flags))
			var taint uint32
			if r.taint != 0 {
				taint = taints[r.taint] + 1
			}
			out = appendU32(out, taint)
		}
		o.writeSection(sectionRows, out)
	}
}

// sectionWriter writes snapshot sections and hashes everything it writes. After the first error it writes nothing more.
type sectionWriter struct {
	w   io.Writer
	sum hash.Hash
	n   int64
	err error
	buf []byte
}

// buffer returns a reusable buffer for the next section's payload.
func (o *sectionWriter) buffer() []byte { return o.buf[:0] }

func (o *sectionWriter) writeSection(tag byte, payload []byte) {
	o.buf = payload
	head := binary.BigEndian.AppendUint32([]byte{tag}, uint32(len(payload)))
	crc := crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, payload)
	o.write(head)
	o.write(payload)
	o.write(binary.BigEndian.AppendUint32(nil, crc))
}

func (o *sectionWriter) write(p []byte) {
	if o.err != nil {
		return
	}
	o.sum.Write(p)
	n, err := o.w.Write(p)
	o.n += int64(n)
	o.err = err
}

// appendRecords appends the records and the locks, both sorted by name:
//
//	u32 n | n times: name, u64 version, data | u32 n | n times: name, u64 lease
func (s *Snapshot) appendRecords(dst []byte) []byte {
	dst = appendU32(dst, uint32(len(s.records)))
	for _, name := range slices.Sorted(maps.Keys(s.records)) {
		r := s.records[name]
		dst = appendText(appendU64(appendText(dst, r.Name), r.Version), r.Data)
	}
	dst = appendU32(dst, uint32(len(s.locks)))
	for _, name := range slices.Sorted(maps.Keys(s.locks)) {
		dst = appendU64(appendText(dst, name), s.locks[name])
	}
	return dst
}

type snapshotRequests struct {
	lease      wire.LeaseID
	maxEvicted uint64
	list       []appliedRequest
}

func (c *tableState) copyRequests() []snapshotRequests {
	out := make([]snapshotRequests, 0, len(c.requests))
	for i := range c.leases {
		if q := c.requests[c.leases[i].ID]; q != nil {
			out = append(out, snapshotRequests{c.leases[i].ID, q.maxEvicted, slices.Clone(q.list)})
		}
	}
	return out
}

// writeRequests writes one section for each lease that has requests:
//
//	u64 lease | u64 highest evicted counter | u16 n | n times: u64 counter, u64 epoch, u32 length, results
func (s *Snapshot) writeRequests(o *sectionWriter) {
	for _, q := range s.requests {
		b := appendU64(appendU64(o.buffer(), q.lease), q.maxEvicted)
		b = appendU16(b, len(q.list))
		for _, m := range q.list {
			b = appendU64(appendU64(b, m.counter), m.epoch)
			b = append(appendU32(b, uint32(len(m.results))), m.results...)
		}
		o.writeSection(sectionRequests, b)
	}
}
