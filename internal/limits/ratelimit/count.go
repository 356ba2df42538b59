package ratelimit

import "sync"

// Quota counts and limits the resources that each key uses, such as connections per address. The zero value is ready to use.
type Quota[K comparable] struct {
	mu   sync.Mutex
	used map[K]int
}

// Acquire tries to reserve one resource for key. It returns false if key already has limit resources. A limit of 0 means
// unlimited.
func (q *Quota[K]) Acquire(key K, limit int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if limit > 0 && q.used[key] >= limit {
		return false
	}
	if q.used == nil {
		q.used = make(map[K]int)
	}
	q.used[key]++
	return true
}

// Release gives back one of the resources that Acquire has reserved for key, and deletes the key with its last one.
func (q *Quota[K]) Release(key K) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.used[key] > 1 {
		q.used[key]--
	} else {
		delete(q.used, key)
	}
}

// Used returns the number of resources that key uses.
func (q *Quota[K]) Used(key K) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.used[key]
}

// Len returns the number of keys that use resources.
func (q *Quota[K]) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.used)
}

// HalfOpen is a bounded set of connections with an unfinished handshake. The zero value is ready to use.
//
// When the set is full, Add evicts a random connection, so stalled handshakes cannot lock out new clients. The peer with the
// most connections is the most likely to lose one.
type HalfOpen[C comparable] struct {
	mu    sync.Mutex
	conns map[C]struct{}
}

// Add inserts conn. If the set already has limit connections, Add first evicts a random one and returns it with ok set.
// The caller must close the evicted connection.
func (h *HalfOpen[C]) Add(conn C, limit int) (evicted C, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.conns == nil {
		h.conns = make(map[C]struct{})
	}

	if len(h.conns) >= limit {
		for evicted = range h.conns {
			delete(h.conns, evicted)
			ok = true
			break
		}
	}
	h.conns[conn] = struct{}{}
	return evicted, ok
}

// Remove deletes conn and reports whether it was still in the set.
func (h *HalfOpen[C]) Remove(conn C) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, ok := h.conns[conn]
	delete(h.conns, conn)
	return ok
}

// Len returns the number of connections in the set.
func (h *HalfOpen[C]) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.conns)
}
