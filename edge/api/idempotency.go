package api

import (
	"container/list"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxIdempotencyKey = 64
	keepAttempts      = 10 * time.Minute
	maxAttempts       = 100_000
)

type created struct {
	room wire.RoomID
	at   time.Time
}

// attempt tracks a create request that has an Idempotency-Key.
type attempt struct {
	key     [sha256.Size]byte
	request [sha256.Size]byte
	at      time.Time
	done    chan struct{} // closed when the fields below are set
	made    created
	err     error
}

// idempotencyCache holds the results of create requests by app, user and Idempotency-Key for idempotencyTTL. Failures are
// not cached, so clients can retry them. A full cache evicts its oldest entry, or rejects the new request if that entry is
// still in progress.
type attempts struct {
	max int

	mu    sync.Mutex
	byKey map[[sha256.Size]byte]*list.Element
	order *list.List // of *attempt, oldest first
}

func newAttempts(max int) *attempts {
	return &attempts{max: max, byKey: make(map[[sha256.Size]byte]*list.Element), order: list.New()}
}

// hashParts prefixes each part with its length before hashing, so that ("ab", "c") and ("a", "bc") have different hashes.
func digest(parts ...[]byte) [sha256.Size]byte {
	h := sha256.New()
	var n [8]byte
	for _, part := range parts {
		binary.BigEndian.PutUint64(n[:], uint64(len(part)))
		_, _ = h.Write(n[:])
		_, _ = h.Write(part)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// do calls run, unless an attempt with the same key is cached or in progress. In that case it waits for the earlier attempt
// and returns its result.
func (t *attempts) do(ctx context.Context, key, request [sha256.Size]byte, now time.Time, run func() (created, error)) (made created, replayed bool, err error) {
	a, first, err := t.begin(key, request, now)
	if err != nil {
		return created{}, false, err
	}
	if !first {
		select {
		case <-a.done:
			return a.made, true, a.err
		case <-ctx.Done():
			return created{}, true, ctx.Err()
		}
	}
	defer func() {
		a.made, a.err = made, err
		if v := recover(); v != nil {
			a.err = problemInternal
			t.forget(a)
			close(a.done)
			panic(v)
		}
		if err != nil {
			t.forget(a)
		}
		close(a.done)
	}()
	made, err = run()
	return made, false, err
}

// findOrAdd returns the attempt for a key, and reports whether the attempt is new. It fails if the key belongs to a
// different request or the cache has no space.
func (t *attempts) begin(key, request [sha256.Size]byte, now time.Time) (a *attempt, first bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	if e, ok := t.byKey[key]; ok {
		a = e.Value.(*attempt)
		if a.request != request {
			return nil, false, problemKeyReused
		}
		return a, false, nil
	}
	if t.order.Len() >= t.max {
		oldest := t.order.Front()
		if !finished(oldest.Value.(*attempt)) {
			return nil, false, problemBusy
		}
		t.remove(oldest)
	}
	a = &attempt{key: key, request: request, at: now, done: make(chan struct{})}
	t.byKey[key] = t.order.PushBack(a)
	return a, true, nil
}

func (t *attempts) expire(now time.Time) {
	for e := t.order.Front(); e != nil; e = t.order.Front() {
		if a := e.Value.(*attempt); now.Sub(a.at) < keepAttempts || !finished(a) {
			return
		}
		t.remove(e)
	}
}

func (t *attempts) remove(e *list.Element) {
	delete(t.byKey, e.Value.(*attempt).key)
	t.order.Remove(e)
}

func (t *attempts) forget(a *attempt) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, ok := t.byKey[a.key]; ok && e.Value.(*attempt) == a {
		t.remove(e)
	}
}

func (t *attempts) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.order.Len()
}

func finished(a *attempt) bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}
