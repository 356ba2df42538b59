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

// Restore verifies a snapshot and then atomically replaces the table's state. After an error the table is unchanged. After
// success, [Table.Changes] can no longer return earlier changes.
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
	s.version, s.c.level = magic[7], max(1, uint16(max(magic[7], oldestVersion)-oldestVersion))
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
		in := reader{b: payload}
		if err := s.readSection(tag, &in); err != nil {
			return nil, err
		}
		if in.failed || len(in.b) > 0 {
			return nil, snapshotError("section %d is malformed", tag)
		}
		s.lastTag = tag
	}
	if n, _ := io.ReadFull(r, magic[:1]); n > 0 {
		return nil, snapshotError("trailing bytes after the last section")
	}
	if s.version == format1 {
		s.c.level = known // no older node can share this table, and its secrets need FillKey
	}
	return s.c, nil
}

// nextSection reads one section and returns its tag and payload. The payload is valid until the next call. The buffer grows
// as bytes arrive, so a corrupt length cannot force a large allocation.
func (s *restorer) nextSection() (byte, []byte, error) {
	s.prefixSum = s.sum.Sum(s.prefixSum[:0])
	var head [5]byte
	if _, err := io.ReadFull(s.r, head[:]); err != nil {
		return 0, nil, snapshotError("truncated after section %d: %v", s.lastTag, err)
	}
	n := binary.BigEndian.Uint32(head[1:])
	if n > maxSection {
		return 0, nil, snapshotError("section %d has %d bytes, limit is %d", head[0], n, maxSection)
	}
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

// readSection decodes one section. Sections are ordered by tag, and a long list may span several sections.
func (s *restorer) readSection(tag byte, in *reader) error {
	list := tag >= sectionApps && tag <= sectionRequests
	if tag < s.lastTag || tag == s.lastTag && !list || tag > sectionEnd || s.lastTag == 0 && tag != sectionHead {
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

func (s *restorer) readList(in *reader, take func(*reader) error) error {
	for len(in.b) > 0 {
		if err := take(in); err != nil {
			return err
		}
	}
	return nil
}

func (s *restorer) readHead(in *reader) error {
	index, generation := in.u64(), in.u32()
	incarnation, macKey := in.id128(), in.hash()
	name, profile, region := in.text(MaxName), in.u8AtMost(LeavingMultiRegion), in.text(MaxRegion)
	if in.failed || index > maxIndex || generation >= 1<<24 || profile == LeavingMultiRegion && s.c.level < ProfileLevel {
		return snapshotError("malformed header section: index %d, generation %d", index, generation)
	}
	s.c.index = index
	s.c.setIdentity(ClusterInfo{name, profile, region, generation, incarnation}, macKey)
	return nil
}

func (s *restorer) readNodes(in *reader) error {
	for range in.u32() {
		id, rec := in.text(MaxNodeID), nodeRecord{number: in.u32(), boot: in.u32(), key: in.hash(), revoked: in.bool()}
		if s.version > 3 {
			rec.region, rec.ended = in.text(MaxRegion), int64(in.u64())
		}
		switch _, twice := s.c.nodes[id]; {
		case in.failed:
			return snapshotError("malformed node %q", id)
		case twice:
			return snapshotError("duplicate node %q", id)
		case len(s.c.nodes) >= maxNodes:
			return snapshotError("more than %d nodes", maxNodes)
		}
		s.c.nodes[id] = rec
	}
	for range in.u32() {
		o := Lease{
			ID: in.lease(), Node: in.text(MaxNodeID), Number: in.u32(), Boot: in.u32(), Region: in.text(MaxRegion),
			NodeAddr: in.text(MaxAddr), GossipAddr: in.text(MaxAddr), Key: in.hash(), Level: in.u16(),
		}
		n := len(s.c.leases)
		if in.failed || n >= maxLeases || uint64(o.ID) > s.c.index || n > 0 && s.c.leases[n-1].ID >= o.ID {
			return snapshotError("malformed node lease %d", o.ID)
		}
		s.c.leases = append(s.c.leases, o)
	}
	return nil
}

func (s *restorer) readKeys(in *reader) error {
	for range in.u32() {
		k := Key{ID: in.text(MaxKeyID), Public: in.hash(), Lease: in.lease(), Retired: int64(in.u64())}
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

func (s *restorer) readApp(in *reader) error {
	id := in.app()
	st := appData{listed: in.bool(), deleting: in.bool(), version: in.u64(), secrets: in.secrets(), settings: in.settings()}
	st.lastLogin, st.idleSince = in.bytes(MaxLogin), in.u64()
	if s.c.level >= FollowLevel {
		st.settings.FollowPlayers = in.bool()
	}
	if s.c.level >= OptionsLevel {
		st.settings.RoomsEndWithBackend, st.settings.ServeWithoutQuorum = in.bool(), in.bool()
	}
	if in.failed {
		return snapshotError("malformed app %s", id)
	}
	if s.c.appIndex.find(id) != nil {
		return snapshotError("duplicate app %s", id)
	}
	e := s.c.addApp(id)
	e.appData = st
	s.c.listed.add(e)
	if st.idleSince != 0 {
		s.c.idleApps++
	}
	s.apps = append(s.apps, e)
	return nil
}

func (s *restorer) readBackend(in *reader) error {
	i := &Backend{ID: in.backend()}
	app := in.u32()
	i.BackendName, i.Native, i.Incarnation = in.text(MaxBackendName), in.bool(), in.id128()
	i.Region, i.Capacity = in.text(MaxRegion), in.u32()
	i.Node, i.Gen = in.lease(), wire.Gen(in.u32())
	i.Draining, i.Gone, i.Login = in.bool(), in.bool(), in.bytes(MaxLogin)
	if s.c.level >= VersionsLevel {
		i.Version = in.text(wire.MaxVersionText)
	}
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

func (s *restorer) readTaint(in *reader) error {
	backendName := in.text(MaxBackendName)
	if in.failed || backendName == "" {
		return snapshotError("malformed taint %d", len(s.taints))
	}
	s.taints = append(s.taints, backendName)
	return nil
}

func (s *restorer) readRow(in *reader) error {
	app := in.u32()
	r := storedRow{room: in.room(), epoch: in.epoch()}
	backend, flags, taint := in.u32(), rowFlags(in.u8AtMost(uint8(allFlags))), in.u32()
	if in.failed || int(app) >= len(s.apps) || int(backend) >= len(s.backends) || int(taint) > len(s.taints) {
		return snapshotError("malformed row for room %s", r.room)
	}
	e := s.apps[app]
	r.app, r.backend, r.flags = e.slot, s.backends[backend], flags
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
	if taint > 0 {
		r.taint = s.c.retainTaint(s.taints[taint-1])
	}
	shard.put(s.c, r)
	s.c.rows++
	e.rooms++
	s.c.rowCounts[r.backend]++
	return nil
}

func (s *restorer) readEnd(in *reader) error {
	rows, sum := in.u64(), in.hash()
	switch {
	case in.failed:
		return snapshotError("final section is truncated")
	case !bytes.Equal(sum[:], s.prefixSum):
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

func (s *restorer) readRecords(in *reader) error {
	for range in.u32() {
		r := Record{Name: in.text(MaxRecordName), Version: in.u64(), Data: in.bytes(MaxRecord)}
		_, twice := s.c.records[r.Name]
		s.c.recordBytes += r.size()
		if twice || in.failed || r.Name == "" || r.Version > s.c.index || len(s.c.records) >= MaxRecords || s.c.recordBytes > MaxRecordBytes {
			return snapshotError("malformed record %q", r.Name)
		}
		s.c.records[r.Name] = r
	}
	for range in.u32() {
		name, lease := in.text(MaxRecordName), wire.LeaseID(in.u64())
		_, twice := s.c.locks[name]
		if twice || in.failed || name == "" || s.c.leaseIndex(lease) < 0 || len(s.c.locks) >= MaxLocks {
			return snapshotError("malformed lock %q", name)
		}
		s.c.locks[name] = lease
	}
	return s.readList(in, s.readBan)
}

func (s *restorer) readRequests(in *reader) error {
	lease, q := in.lease(), &requestLog{maxEvicted: in.u64()}
	n := int(in.u16())
	if _, twice := s.c.requests[lease]; twice || in.failed || n > MaxRequests || s.c.leaseIndex(lease) < 0 {
		return snapshotError("malformed request log for node lease %d", lease)
	}
	above := q.maxEvicted
	for range n {
		m := appliedRequest{counter: in.u64(), epoch: in.epoch()}
		size := in.u32()
		if in.failed || size > maxResultBytes || m.counter <= above || m.epoch.Index() > s.c.index {
			return snapshotError("malformed request %d of node lease %d", m.counter, lease)
		}
		m.results = slices.Clone(in.next(int(size)))
		for r := (reader{b: m.results}); len(r.b) > 0; {
			if r.result(m.epoch); r.failed {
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
