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
	sectionReminders // any number of these precede sectionEnd
	sectionMemos     // likewise
	sectionHomes     // likewise
	sectionRetries   // likewise, after those of sectionReminders
	sectionScans     // likewise
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Snapshot is an immutable view of the table at one index. The table can apply entries while a snapshot is being written.
type Snapshot struct {
	Index uint64

	level    uint16
	head     []byte
	leases   []Lease
	nodes    map[string]NodeInfo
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
	routes   *Routes
}

type snapshotApp struct {
	appData
	id wire.AppID
	ok bool
}

// Snapshot returns an immutable view of the table's current state. Shards are copied on write, so the cost of the call is independent of
// the number of rows. The rest, including all reminders, memos and homes, is copied at once under the table's lock.
func (t *Table) Snapshot() *Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.state.Load()
	s := &Snapshot{
		Index: c.index, level: c.level, head: appendTo(nil).head(&c.index, &c.cluster, &c.macKey).b,
		leases: slices.Clone(c.leases), nodes: maps.Clone(c.nodes), keys: c.sortedKeys(),
		backends: c.backends.values(), taints: c.taints.values(), rows: c.rows,
	}

	for _, e := range c.apps.values() {
		var f snapshotApp
		if e != nil {
			f = snapshotApp{appData: e.appData, id: e.id, ok: true}
			f.reminders = maps.Clone(e.reminders)
			f.memos = maps.Clone(e.memos)
			f.homes = maps.Clone(e.homes)
			f.retries = maps.Clone(e.retries)
			f.scans = maps.Clone(e.scans)
		}
		s.apps = append(s.apps, f)
	}

	s.requests = c.copyRequests()
	s.records = maps.Clone(c.records)
	s.locks = maps.Clone(c.locks)
	s.bans = maps.Clone(c.bans.byUser)
	s.routes = c.routes.Load()

	for i := range c.shards {
		s.blocks[i] = c.shards[i].block.Load()
		c.shards[i].shared = true
	}
	return s
}

func (c *codec) head(index *uint64, cluster *ClusterInfo, macKey *[32]byte) *codec {
	c.u64(index).u32(&cluster.Generation).array(cluster.Incarnation[:]).array(macKey[:])
	return c.text(&cluster.Name, MaxName).u8(&cluster.Profile, ShorteningLeases).text(&cluster.Region, MaxRegion)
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
	o.writeSection(sectionRecords, s.appendBans(s.appendRoutes(s.appendRecords(o.buffer()))))

	s.writeReminders(o, apps)
	s.writeMemos(o, apps)
	s.writeHomes(o, apps)
	s.writeRetries(o, apps)
	s.writeScans(o, apps)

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
	out := appendTo(dst)
	out.count(len(s.nodes))
	for _, id := range slices.Sorted(maps.Keys(s.nodes)) {
		n := s.nodes[id]
		n.layout(out, oldestVersion+byte(s.level))
	}
	out.count(len(s.leases))
	for i := range s.leases {
		s.leases[i].layout(out)
	}
	return out.b
}

func (n *NodeInfo) layout(c *codec, version byte) {
	c.text(&n.Node, MaxNodeID).u32(&n.Number).u32(&n.Boot).array(n.Key[:]).bool(&n.Revoked)
	if version > oldestVersion {
		c.text(&n.Region, MaxRegion).i64(&n.Ended)
	}
}

func (l *Lease) layout(c *codec) {
	c.lease(&l.ID).text(&l.Node, MaxNodeID).u32(&l.Number).u32(&l.Boot).text(&l.Region, MaxRegion)
	c.text(&l.NodeAddr, MaxAddr).text(&l.GossipAddr, MaxAddr).array(l.Key[:]).u16(&l.Level)
}

func (s *Snapshot) appendKeys(dst []byte) []byte {
	out := appendTo(dst)
	out.count(len(s.keys))
	for i := range s.keys {
		s.keys[i].layout(out)
	}
	return out.b
}

func (k *Key) layout(c *codec) {
	c.text(&k.ID, MaxKeyID).array(k.Public[:]).lease(&k.Lease).i64(&k.Retired)
}

// sortSlots returns the slot numbers below n for which used returns true, sorted by compare, and the position of each slot in that order.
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
		out := appendTo(o.buffer())
		for _, slot := range part {
			s.apps[slot].layout(out, s.level)
		}
		o.writeSection(sectionApps, out.b)
	}
	return place
}

func (a *snapshotApp) layout(c *codec, level uint16) {
	c.app(&a.id).bool(&a.listed).bool(&a.deleting).u64(&a.version).secrets(&a.secrets)
	c.settings(&a.settings).bytes(&a.lastLogin, MaxLogin).u64(&a.idleSince)
	if level >= FollowLevel {
		c.bool(&a.settings.FollowPlayers)
	}
	if level >= OptionsLevel {
		c.bool(&a.settings.RoomsEndWithBackend).bool(&a.settings.ServeWithoutQuorum)
	}
	if level >= MemosLevel {
		c.store(&a.store).bool(&a.hasRoomsWithoutMemo)
	}
	if level >= HTTPSettingsLevel {
		c.u64(&a.settings.MaxBody).bool(&a.settings.Compression)
	}
	if level >= StandbyLevel {
		c.u64(&a.rollout).prepared(&a.prepared)
	}
	if level >= StoreMarksLevel {
		c.u32(&a.storeGeneration)
	}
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
		out := appendTo(o.buffer())
		for _, slot := range part {
			position := app[s.backends[slot].App]
			s.backends[slot].layout(out, &position, s.level)
		}
		o.writeSection(sectionBackends, out.b)
	}
	return place
}

// layout writes or reads a backend. In place of App, it uses the position of the backend's app in the snapshot.
func (b *Backend) layout(c *codec, app *uint32, level uint16) {
	c.backend(&b.ID).u32(app).text(&b.BackendName, MaxBackendName).bool(&b.Native).array(b.Incarnation[:])
	c.text(&b.Region, MaxRegion).u32(&b.Capacity).lease(&b.Node).gen(&b.Gen)
	c.bool(&b.Draining).bool(&b.Gone).bytes((*[]byte)(&b.Login), MaxLogin)
	if level >= VersionsLevel {
		c.text(&b.Version, wire.MaxVersionText)
	}
	if level >= MemosLevel {
		c.store(&b.Store)
	}
	if level >= StandbyLevel {
		c.bool(&b.Standby)
	}
	if level >= StoreMarksLevel {
		c.storeFault(&b.StoreFault)
	}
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
			b = appendTo(b).text(s.taints[slot], MaxBackendName).b
		}
		o.writeSection(sectionTaints, b)
	}
	return place
}

// writeRows writes the rows, sorted by app and room, in one section per nonempty shard. apps, backends and taints map slots to positions in
// the snapshot. A row has this form:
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

		out := appendTo(o.buffer())
		for _, r := range rows {
			r.app, r.backend = apps[r.app], backends[r.backend]
			if r.taint != 0 {
				r.taint = taints[r.taint] + 1
			}
			r.layout(out)
		}
		o.writeSection(sectionRows, out.b)
	}
}

func (r *storedRow) layout(c *codec) {
	c.u32(&r.app).room(&r.room).epoch(&r.epoch).u32(&r.backend).u8((*uint8)(&r.flags), uint8(allFlags)).u32(&r.taint)
}

// sectionWriter writes snapshot sections and hashes everything it writes. After the first error it writes nothing more.
type sectionWriter struct {
	w   io.Writer
	sum hash.Hash
	n   int64
	err error
	buf []byte
}

// buffer returns an empty slice for the next section's payload, which reuses the memory of the last one.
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
	out := appendTo(dst)
	out.count(len(s.records))
	for _, name := range slices.Sorted(maps.Keys(s.records)) {
		r := s.records[name]
		r.layout(out)
	}
	out.count(len(s.locks))
	for _, name := range slices.Sorted(maps.Keys(s.locks)) {
		out.text(&name, MaxRecordName).lease(new(s.locks[name]))
	}
	return out.b
}

func (r *Record) layout(c *codec) {
	c.text(&r.Name, MaxRecordName).u64(&r.Version).bytes(&r.Data, MaxRecord)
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

// writeRequests writes the remembered results of requests, in one section for each lease that has some:
//
//	u64 lease | u64 highest evicted counter | u16 n | n times: u64 counter, u64 epoch, u32 length, results
func (s *Snapshot) writeRequests(o *sectionWriter) {
	for _, q := range s.requests {
		out := appendTo(o.buffer()).lease(&q.lease).u64(&q.maxEvicted).u16(new(uint16(len(q.list))))
		for _, m := range q.list {
			out.u64(&m.counter).epoch(&m.epoch).count(len(m.results))
			out.array(m.results)
		}
		o.writeSection(sectionRequests, out.b)
	}
}
