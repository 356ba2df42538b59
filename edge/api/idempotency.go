package api

import (
	"container/list"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxIdempotencyKey     = 64
	idempotencyTTL        = 10 * time.Minute
	maxIdempotencyEntries = 100_000
	// evictionSample is the number of entries from which a full cache learns who has the most.
	evictionSample = 32
)

type createResult struct {
	room wire.RoomID
	at   time.Time
}

// attempt tracks a create request that has an Idempotency-Key.
type attempt struct {
	key         [sha256.Size]byte
	requestHash [sha256.Size]byte
	consumer    ratelimit.Consumer
	startedAt   time.Time
	done        chan struct{} // closed when the fields below are set
	result      createResult
	err         error
}

// idempotencyCache remembers the results of create requests for idempotencyTTL, keyed by app, user and Idempotency-Key.
// Failures are not cached, so clients can retry. A full cache evicts the oldest finished entry of the app, user or address
// that has the most, or rejects the new request if all entries are in progress.
type idempotencyCache struct {
	max int

	mu    sync.Mutex
	byKey map[[sha256.Size]byte]*list.Element
	order *list.List // of *attempt, oldest first
	held  ratelimit.Tally
}

func newIdempotencyCache(max int) *idempotencyCache {
	return &idempotencyCache{max: max, byKey: make(map[[sha256.Size]byte]*list.Element), order: list.New()}
}

// hashParts returns the SHA-256 hash of parts. Each part is prefixed with its length, so ("ab", "c") and ("a", "bc") hash
// differently.
func hashParts(parts ...[]byte) [sha256.Size]byte {
	h := sha256.New()
	var n [8]byte
	for _, part := range parts {
		binary.BigEndian.PutUint64(n[:], uint64(len(part)))
		_, _ = h.Write(n[:])
		_, _ = h.Write(part)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// runOnce calls run and caches the result under key. If key already has an attempt, runOnce waits for that result instead,
// and sets replayed. request is a hash of the request, and detects a key reused for different content.
func (t *idempotencyCache) runOnce(ctx context.Context, consumer ratelimit.Consumer, key, request [sha256.Size]byte, now time.Time, run func() (createResult, error)) (result createResult, replayed bool, err error) {
	a, first, err := t.findOrAdd(consumer, key, request, now)
	if err != nil {
		return createResult{}, false, err
	}
	if !first {
		select {
		case <-a.done:
			return a.result, true, a.err
		case <-ctx.Done():
			return createResult{}, true, ctx.Err()
		}
	}
	a.err = problemInternal // stays if run panics
	defer func() {
		if a.err != nil {
			t.forget(a)
		}
		close(a.done)
	}()
	a.result, a.err = run()
	return a.result, false, a.err
}

// findOrAdd returns the attempt for a key, and reports whether the attempt is new. It fails if the key belongs to a
// different request or the cache has no space.
func (t *idempotencyCache) findOrAdd(consumer ratelimit.Consumer, key, request [sha256.Size]byte, now time.Time) (a *attempt, first bool, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	if e, ok := t.byKey[key]; ok {
		a = e.Value.(*attempt)
		if a.requestHash != request {
			return nil, false, problemKeyReused
		}
		return a, false, nil
	}
	if t.order.Len() >= t.max && !t.evict() {
		return nil, false, problemBusy
	}
	a = &attempt{key: key, requestHash: request, consumer: consumer, startedAt: now, done: make(chan struct{})}
	t.held.Add(consumer, 1)
	t.byKey[key] = t.order.PushBack(a)
	return a, true, nil
}

// evict removes the oldest finished entry that ranks as high as any of a random sample, and reports whether there was one.
func (t *idempotencyCache) evict() bool {
	var highest ratelimit.Rank
	sampled := 0
	for _, e := range t.byKey {
		a := e.Value.(*attempt)
		if rank := t.held.Rank(a.consumer, 1); rank.Above(highest) && chans.IsClosed(a.done) {
			highest = rank
		}
		sampled++
		if sampled == evictionSample {
			break
		}
	}
	for e := t.order.Front(); e != nil; e = e.Next() {
		if a := e.Value.(*attempt); !highest.Above(t.held.Rank(a.consumer, 1)) && chans.IsClosed(a.done) {
			t.remove(e)
			return true
		}
	}
	return false
}

func (t *idempotencyCache) expire(now time.Time) {
	for e := t.order.Front(); e != nil; e = t.order.Front() {
		if a := e.Value.(*attempt); now.Sub(a.startedAt) < idempotencyTTL || !chans.IsClosed(a.done) {
			return
		}
		t.remove(e)
	}
}

func (t *idempotencyCache) remove(e *list.Element) {
	a := t.order.Remove(e).(*attempt)
	delete(t.byKey, a.key)
	t.held.Add(a.consumer, -1)
}

func (t *idempotencyCache) forget(a *attempt) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, ok := t.byKey[a.key]; ok && e.Value.(*attempt) == a {
		t.remove(e)
	}
}

func (t *idempotencyCache) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.order.Len()
}
