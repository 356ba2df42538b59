package placement

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// ErrSnapshot is returned by Restore for a truncated, corrupt or unsupported snapshot.
var ErrSnapshot = errors.New("invalid snapshot")

// Restore verifies a snapshot and then atomically replaces the table's state. After an error the table is unchanged. After success, the
// observer gets the event Skipped, the callers of Changed are woken, and [Table.Changes] can no longer return earlier changes.
func (t *Table) Restore(r io.Reader) error {
	c, err := readSnapshot(r, t.maxLevel)
	if err != nil {
		return fmt.Errorf("restore table: %w", err)
	}

	t.mu.Lock()
	t.state.Store(c)
	t.history.reset(c.index)
	if t.observer != nil {
		t.observer(Event{Kind: Skipped})
	}
	t.publishAndUnlock(c.index)
	return nil
}

func snapshotError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrSnapshot, fmt.Sprintf(format, args...))
}

// restorer builds a tableState from a snapshot. Sections refer to apps, backends and taints by their position in the
// snapshot.
type restorer struct {
	r         io.Reader
	sum       hash.Hash
	prefixSum []byte // checksum of all bytes before the current section
	buf       bytes.Buffer
	c         *tableState
	apps      []*appEntry
	backends  []uint32
	taints    []string
	lastTag   byte
	version   byte
}

func readSnapshot(r io.Reader, known uint16) (*tableState, error) {
	s := &restorer{r: r, sum: sha256.New(), c: newTableState()}
	magic := make([]byte, len(snapshotMagic)+1)
	switch _, err := io.ReadFull(r, magic); {
	case err != nil:
		return nil, snapshotError("read header: %v", err)
	case string(magic[:7]) != snapshotMagic:
		return nil, snapshotError("not a table snapshot")
	case magic[7] < oldestVersion && magic[7] != format1:
		return nil, snapshotError("unsupported version %d, which no release has written", magic[7])
	}

	s.version = magic[7]
	s.c.level = max(1, uint16(max(magic[7], oldestVersion)-oldestVersion))
	if err := CheckLevel(s.c.level, known); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}

	s.sum.Write(magic)
	for s.lastTag != sectionEnd {
		tag, payload, err := s.nextSection()
		if err != nil {
			return nil, err
		}
		if s.version == format1 {
			tag, payload = upgradeFormat1Section(tag, payload)
		}

		in := codec{b: payload}
		if err := s.readSection(tag, &in); err != nil {
			return nil, err
		}
		if in.failed || len(in.b) > 0 {
			return nil, snapshotError("section %d is malformed", tag)
		}
		// Sections with higher tags, such as the reminders, precede sectionEnd in the file, so they stay out of the order of tags.
		if tag <= sectionEnd {
			s.lastTag = tag
		}
	}

	if n, _ := io.ReadFull(r, magic[:1]); n > 0 {
		return nil, snapshotError("trailing bytes after the last section")
	}
	if s.version == format1 {
		s.c.level = known // no older node can share this table, and its secrets need FillKey
	}
	return s.c, nil
}

// nextSection reads one section of a snapshot, checks its size and CRC, adds it to the snapshot's hash, and returns its tag and payload.
// The payload is valid until the next call.
func (s *restorer) nextSection() (byte, []byte, error) {
	// The last section has the hash of all earlier bytes, so keep the hash from before each section for readEnd.
	s.prefixSum = s.sum.Sum(s.prefixSum[:0])
	var head [5]byte
	if _, err := io.ReadFull(s.r, head[:]); err != nil {
		return 0, nil, snapshotError("truncated after section %d: %v", s.lastTag, err)
	}
	n := binary.BigEndian.Uint32(head[1:])
	if n > maxSection {
		return 0, nil, snapshotError("section %d has %d bytes, limit is %d", head[0], n, maxSection)
	}

	// Let the buffer grow as bytes arrive, so that a corrupt length cannot force a large allocation.
	s.buf.Reset()
	if m, err := io.CopyN(&s.buf, s.r, int64(n)+4); err != nil {
		return 0, nil, snapshotError("section %d truncated after %d of %d bytes: %v", head[0], m, n+4, err)
	}

	payload, tail := s.buf.Bytes()[:n], s.buf.Bytes()[n:]
	crc := crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, payload)
	if crc != binary.BigEndian.Uint32(tail) {
		return 0, nil, snapshotError("checksum mismatch in section %d", head[0])
	}

	s.sum.Write(head[:])
	s.sum.Write(s.buf.Bytes())
	return head[0], payload, nil
}

// readSection decodes one section of a snapshot into the new table state, and fails for an unknown section or one out of order. Sections
// are ordered by tag, except that reminders, memos, homes and retries follow the records. A long list may span several sections.
func (s *restorer) readSection(tag byte, in *codec) error {
	if tag == sectionReminders && s.lastTag == sectionRecords {
		return s.readReminders(in)
	}
	if tag == sectionMemos && s.lastTag == sectionRecords {
		return s.readMemos(in)
	}
	if tag == sectionHomes && s.lastTag == sectionRecords {
		return s.readHomes(in)
	}
	if tag == sectionRetries && s.lastTag == sectionRecords {
		return s.readRetries(in)
	}
	if tag == sectionScans && s.lastTag == sectionRecords {
		return s.readScans(in)
	}

	list := tag >= sectionApps && tag <= sectionRequests
	isOutOfOrder := tag < s.lastTag || tag == s.lastTag && !list
	lacksHead := s.lastTag == 0 && tag != sectionHead
	if isOutOfOrder || lacksHead || tag > sectionEnd {
		return snapshotError("unexpected section %d after section %d", tag, s.lastTag)
	}

	switch tag {
	case sectionHead:
		return s.readHead(in)
	case sectionNodes:
		return s.readNodes(in)
	case sectionKeys:
		return s.readKeys(in)
	case sectionApps:
		return s.readList(in, s.readApp)
	case sectionBackends:
		return s.readList(in, s.readBackend)
	case sectionTaints:
		return s.readList(in, s.readTaint)
	case sectionRows:
		return s.readList(in, s.readRow)
	case sectionRequests:
		return s.readList(in, s.readRequests)
	case sectionRecords:
		return s.readRecords(in)
	default:
		return s.readEnd(in)
	}
}

func (s *restorer) readList(in *codec, take func(*codec) error) error {
	for len(in.b) > 0 {
		if err := take(in); err != nil {
			return err
		}
	}
	return nil
}

func (s *restorer) readHead(in *codec) error {
	var cluster ClusterInfo
	var macKey [32]byte
	in.head(&s.c.index, &cluster, &macKey)
	if in.failed || s.c.index > maxIndex || cluster.Generation >= 1<<24 || s.c.level < cluster.profileLevel() {
		return snapshotError("malformed header section: index %d, generation %d", s.c.index, cluster.Generation)
	}
	s.c.setIdentity(cluster, macKey)
	return nil
}

func (s *restorer) readNodes(in *codec) error {
	for range in.count(0) {
		var rec NodeInfo
		rec.layout(in, s.version)
		switch _, twice := s.c.nodes[rec.Node]; {
		case in.failed:
			return snapshotError("malformed node %q", rec.Node)
		case twice:
			return snapshotError("duplicate node %q", rec.Node)
		case len(s.c.nodes) >= maxNodes:
			return snapshotError("more than %d nodes", maxNodes)
		}
		s.c.nodes[rec.Node] = rec
	}

	for range in.count(0) {
		var o Lease
		o.layout(in)
		n := len(s.c.leases)
		isOutOfOrder := n > 0 && s.c.leases[n-1].ID >= o.ID
		if in.failed || n >= maxLeases || uint64(o.ID) > s.c.index || isOutOfOrder {
			return snapshotError("malformed node lease %d", o.ID)
		}
		s.c.leases = append(s.c.leases, o)
	}
	return nil
}

func (s *restorer) readKeys(in *codec) error {
	for range in.count(0) {
		var k Key
		k.layout(in)
		switch _, twice := s.c.keys[k.ID]; {
		case in.failed:
			return snapshotError("malformed token key %q", k.ID)
		case twice:
			return snapshotError("duplicate token key %q", k.ID)
		case len(s.c.keys) >= MaxKeys:
			return snapshotError("more than %d token keys", MaxKeys)
		}
		s.c.keys[k.ID] = k
	}
	return nil
}

func (s *restorer) readApp(in *codec) error {
	var a snapshotApp
	if a.layout(in, s.c.level); in.failed {
		return snapshotError("malformed app %s", a.id)
	}
	if s.c.appIndex.find(a.id) != nil {
		return snapshotError("duplicate app %s", a.id)
	}

	e := s.c.addApp(a.id)
	e.appData = a.appData
	s.c.listed.add(e)
	if a.idleSince != 0 {
		s.c.idleApps++
	}
	s.apps = append(s.apps, e)
	return nil
}

func (s *restorer) readBackend(in *codec) error {
	i := &Backend{}
	var app uint32
	i.layout(in, &app, s.c.level)
	if in.failed || int(app) >= len(s.apps) || uint64(i.ID) > s.c.index {
		return snapshotError("malformed backend %d", i.ID)
	}

	e := s.apps[app]
	i.App = e.id
	_, twice := s.c.byID[i.ID]
	_, taken := s.c.byName[keyOf(i)]
	switch {
	case twice:
		return snapshotError("duplicate backend ID %d", i.ID)
	case taken && !i.Gone:
		return snapshotError("backend %d has the same name and incarnation as another live backend", i.ID)
	case len(e.live)+e.gone >= MaxBackends:
		return snapshotError("app %s has more than %d backends", e.id, MaxBackends)
	}

	slot := s.c.addBackend(i)
	if i.Gone {
		e.gone++
	} else {
		e.live = append(e.live, slot)
	}
	s.backends = append(s.backends, slot)
	return nil
}

func (s *restorer) readTaint(in *codec) error {
	var backendName string
	in.text(&backendName, MaxBackendName)
	if in.failed || backendName == "" {
		return snapshotError("malformed taint %d", len(s.taints))
	}
	s.taints = append(s.taints, backendName)
	return nil
}

func (s *restorer) readRow(in *codec) error {
	var r storedRow
	r.layout(in)
	if in.failed || int(r.app) >= len(s.apps) || int(r.backend) >= len(s.backends) || int(r.taint) > len(s.taints) {
		return snapshotError("malformed row for room %s", r.room)
	}

	e := s.apps[r.app]
	r.app = e.slot
	r.backend = s.backends[r.backend]
	hash := s.c.hashOf(r)
	shard := &s.c.shards[shardOf(hash)]
	if _, twice := shard.get(hash, r.app, r.room); twice {
		return snapshotError("duplicate room %s", r.room)
	}

	b := s.c.backends.get(r.backend)
	if b.App != e.id {
		return snapshotError("room %s is assigned to backend %d of another app", r.room, b.ID)
	}
	if r.epoch == 0 || r.epoch.Index() > s.c.index || r.epoch.Generation() > s.c.cluster.Generation {
		return snapshotError("room %s has invalid epoch %#x", r.room, r.epoch)
	}

	if r.taint > 0 {
		r.taint = s.c.retainTaint(s.taints[r.taint-1])
	}
	shard.put(s.c, r)
	s.c.rows++
	e.rooms++
	s.c.rowCounts[r.backend]++
	return nil
}

func (s *restorer) readEnd(in *codec) error {
	var rows uint64
	sum := in.u64(&rows).next(sha256.Size)
	switch {
	case in.failed:
		return snapshotError("final section is truncated")
	case !bytes.Equal(sum, s.prefixSum):
		return snapshotError("checksum mismatch")
	case rows != uint64(s.c.rows):
		return snapshotError("found %d rows, want %d", s.c.rows, rows)
	}

	for slot, n := range s.c.rowCounts {
		if b := s.c.backends.get(uint32(slot)); b != nil && b.Gone && n == 0 {
			return snapshotError("backend %d should have been removed: it is gone and has no rows", b.ID)
		}
	}
	return nil
}

func (s *restorer) readRecords(in *codec) error {
	for range in.count(0) {
		var r Record
		r.layout(in)
		_, twice := s.c.records[r.Name]
		s.c.recordBytes += r.size()
		isOverLimit := len(s.c.records) >= MaxRecords || s.c.recordBytes > MaxRecordBytes
		if twice || in.failed || r.Name == "" || r.Version > s.c.index || isOverLimit {
			return snapshotError("malformed record %q", r.Name)
		}
		s.c.records[r.Name] = r
	}

	for range in.count(0) {
		var name string
		var lease wire.LeaseID
		in.text(&name, MaxRecordName).lease(&lease)
		_, twice := s.c.locks[name]
		if twice || in.failed || name == "" || s.c.leaseIndex(lease) < 0 || len(s.c.locks) >= MaxLocks {
			return snapshotError("malformed lock %q", name)
		}
		s.c.locks[name] = lease
	}

	if err := s.readRoutes(in); err != nil {
		return err
	}
	return s.readList(in, s.readBan)
}

func (s *restorer) readRequests(in *codec) error {
	var lease wire.LeaseID
	var n uint16
	q := &requestLog{}
	in.lease(&lease).u64(&q.maxEvicted).u16(&n)
	if _, twice := s.c.requests[lease]; twice || in.failed || n > MaxRequests || s.c.leaseIndex(lease) < 0 {
		return snapshotError("malformed request log for node lease %d", lease)
	}

	above := q.maxEvicted
	for range n {
		var m appliedRequest
		size := in.u64(&m.counter).epoch(&m.epoch).count(0)
		if in.failed || size > maxResultBytes || m.counter <= above || m.epoch.Index() > s.c.index {
			return snapshotError("malformed request %d of node lease %d", m.counter, lease)
		}
		m.results = slices.Clone(in.next(int(size)))
		for r := (codec{b: m.results}); len(r.b) > 0; {
			if r.readResult(m.epoch); r.failed {
				return snapshotError("request %d of node lease %d has malformed results", m.counter, lease)
			}
		}
		above = m.counter
		q.list = append(q.list, m)
		q.bytes += len(m.results)
	}

	if in.failed {
		return snapshotError("request log for node lease %d is truncated", lease)
	}
	if q.bytes > maxResultBytes {
		return snapshotError("request log for node lease %d has %d bytes of results, limit is %d", lease, q.bytes, maxResultBytes)
	}
	s.c.requests[lease] = q
	return nil
}
