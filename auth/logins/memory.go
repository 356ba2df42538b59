package logins

import (
	"container/list"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"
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
}

func newMemory(max int) *memoryStorage {
	m := &memoryStorage{max: max, order: list.New(), byKey: make(map[key]*list.Element), byID: make(map[string][][32]byte), peers: make(map[string][]byte)}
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

func (m *memoryStorage) write(records []record) (changed int, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range records {
		r := &records[i]
		if e, ok := m.byKey[r.key]; ok {
			p := e.Value.(*sequencedRecord)
			if !shouldOverwrite(&p.record, r) {
				continue
			}
			m.seq++
			p.record, p.seq = *r, m.seq
			m.order.MoveToBack(e)
		} else {
			if len(m.byKey) >= m.max {
				m.remove(m.order.Front())
			}
			m.seq++
			m.byKey[r.key] = m.order.PushBack(&sequencedRecord{*r, m.seq})
			m.byID[r.id] = append(m.byID[r.id], r.app)
		}
		changed++
	}
	return changed, nil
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

func (m *memoryStorage) removeExpired(_ context.Context, before int64) (removed int, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for e := m.order.Front(); e != nil; {
		next := e.Next()
		if e.Value.(*sequencedRecord).lastSeen < before {
			m.remove(e)
			removed++
		}
		e = next
	}
	return removed, nil
}
