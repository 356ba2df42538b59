package logins

import (
	"container/list"
	"context"
	"crypto/rand"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/spread"
)

// maxMemoryLogins is the maximum number of identities in an in-memory store. At the limit, the least recently changed
// identity is evicted.
const maxMemoryLogins = 1 << 20

// sequencedRecord is a record with the sequence number of its last change.
type sequencedRecord struct {
	record
	seq uint64
}

// memoryStorage is the storage of a Store that was opened without a path.
type memoryStorage struct {
	id  [16]byte
	max int

	mu    sync.RWMutex
	seq   uint64
	order *list.List // holds *sequencedRecord values, oldest first
	byKey map[key]*list.Element
	byID  map[string][][32]byte
	peers map[string][]byte // replication cursors, keyed by peer name

	bySeq    map[uint64]*sequencedRecord
	segments map[uint64][]segment // by origin, in their order
	evicted  uint64
}

func newMemory(max int) *memoryStorage {
	m := &memoryStorage{max: max, order: list.New(), byKey: make(map[key]*list.Element), byID: make(map[string][][32]byte), peers: make(map[string][]byte)}
	m.bySeq, m.segments = map[uint64]*sequencedRecord{}, map[uint64][]segment{}
	_, _ = rand.Read(m.id[:]) // never returns an error
	return m
}

func (m *memoryStorage) storeID() [16]byte { return m.id }
func (m *memoryStorage) close() error      { return nil }

func (m *memoryStorage) cursor(peer string) []byte {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.peers[peer]
}

func (m *memoryStorage) saveCursor(peer string, cursor []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.peers[peer]; known || len(m.peers) < maxSavedCursors {
		m.peers[peer] = slices.Clone(cursor)
	}
	return nil
}

func (m *memoryStorage) write(batches ...batch) (changed int, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, next := range batches {
		seen, from := m.seen(next.origin), m.seq
		if next.seq != 0 && next.seq <= seen {
			continue
		}
		for i := range next.records {
			m.put(&next.records[i])
		}
		if s, ok := next.segment(seen, from, m.seq); ok {
			m.segments[s.origin] = append(m.segments[s.origin], s)
		}
		changed += int(m.seq - from)
	}
	return changed, nil
}

func (m *memoryStorage) put(r *record) {
	if e, ok := m.byKey[r.key]; ok {
		if !shouldOverwrite(&e.Value.(*sequencedRecord).record, r) {
			return
		}
		m.remove(e)
	} else if len(m.byKey) >= m.max {
		m.remove(m.order.Front())
		m.evicted++
	}
	m.seq++
	p := &sequencedRecord{*r, m.seq}
	m.byKey[r.key], m.bySeq[m.seq] = m.order.PushBack(p), p
	m.byID[r.id] = append(m.byID[r.id], r.app)
}

func (m *memoryStorage) fill() fill {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return fill{float64(len(m.byKey)) / float64(m.max), m.evicted}
}

// read holds the lock for the methods of index.
func (m *memoryStorage) read(f func(index)) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m)
	return nil
}

func (m *memoryStorage) seen(origin uint64) uint64 {
	if all := m.segments[origin]; len(all) > 0 {
		return all[len(all)-1].seq
	}
	return 0
}

func (m *memoryStorage) vector() spread.Vector {
	v := spread.Vector{}
	for origin := range m.segments {
		v[origin] = m.seen(origin)
	}
	return v
}

func (m *memoryStorage) next(origin, seq uint64) (segment, bool) {
	all := m.segments[origin]
	if i := sort.Search(len(all), func(i int) bool { return all[i].seq > seq }); i < len(all) {
		return all[i], true
	}
	return segment{}, false
}

func (m *memoryStorage) records(s segment) (records []record) {
	for seq := s.from + 1; seq <= s.to; seq++ {
		if p := m.bySeq[seq]; p != nil {
			records = append(records, p.record)
		}
	}
	return records
}

// shouldOverwrite reports whether r should replace old. If only the login time differs, the record is rewritten at most once
// a day, to save writes. A tombstone is always rewritten, to cover the logins since the previous one.
func shouldOverwrite(old, r *record) bool {
	if !r.newerThan(old) {
		return false
	}
	same := old.kind == r.kind && old.name == r.name
	return !same || r.deleted() || time.Duration(r.lastSeen-old.lastSeen)*time.Millisecond >= lastSeenInterval
}

func (m *memoryStorage) remove(e *list.Element) {
	p := m.order.Remove(e).(*sequencedRecord)
	delete(m.byKey, p.key)
	delete(m.bySeq, p.seq)
	apps := slices.DeleteFunc(m.byID[p.id], func(app [32]byte) bool { return app == p.app })
	if len(apps) == 0 {
		delete(m.byID, p.id)
		return
	}
	m.byID[p.id] = apps
}

func (m *memoryStorage) get(k key) (record, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e, ok := m.byKey[k]
	if !ok {
		return record{}, false
	}
	return e.Value.(*sequencedRecord).record, true
}

func (m *memoryStorage) appsWithUser(id string) [][32]byte {
	m.mu.RLock()
	defer m.mu.RUnlock()
	var apps [][32]byte
	for _, app := range m.byID[id] {
		if len(apps) < 2 && !m.byKey[key{app, id}].Value.(*sequencedRecord).deleted() {
			apps = append(apps, app)
		}
	}
	return apps
}

func (m *memoryStorage) changesSince(seq uint64, max int) ([]record, uint64, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e := m.order.Back()
	for e != nil && e.Value.(*sequencedRecord).seq > seq {
		e = e.Prev()
	}
	if e == nil {
		e = m.order.Front()
	} else {
		e = e.Next()
	}
	var out []record
	for ; e != nil && len(out) < max; e = e.Next() {
		p := e.Value.(*sequencedRecord)
		out, seq = append(out, p.record), p.seq
	}
	return out, seq, nil
}

func (m *memoryStorage) removeExpired(_ context.Context, expired func(*record) bool) (removed int, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for e := m.order.Front(); e != nil; {
		next := e.Next()
		if expired(&e.Value.(*sequencedRecord).record) {
			m.remove(e)
			removed++
		}
		e = next
	}
	for origin, all := range m.segments {
		last := m.seen(origin)
		m.segments[origin] = slices.DeleteFunc(all, func(s segment) bool { return s.seq < last && len(m.records(s)) == 0 })
	}
	return removed, nil
}
