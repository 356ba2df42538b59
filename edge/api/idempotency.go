package api

import (
	"container/list"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// These constants limit the size in bytes of an Idempotency-Key, its age, and the number of keys on one node, as any client can send keys.
const (
	maxIdempotencyKey     = 64
	idempotencyTTL        = 10 * time.Minute
	maxIdempotencyEntries = 100_000
	// evictionSample is the number of entries that a full cache samples to find the consumer with the most entries.
	evictionSample = 32
)

// createResult is the cached result that a retried create request receives: the new room's ID and, for a lobby, its creation time.
type createResult struct {
	room wire.RoomID // the new room
	at   time.Time   // when the lobby was created; zero for another room
}

// keyedCreate is the cache's entry for a create request that has an Idempotency-Key. It identifies the request and its sender, and gets
// the result or error that retries wait for. Only result and err change after it is added.
type keyedCreate struct {
	key         [sha256.Size]byte  // the hash of app, user and Idempotency-Key
	requestHash [sha256.Size]byte  // a retry must have the same hash
	consumer    ratelimit.Consumer // whom the entry counts against
	startedAt   time.Time          // the entry expires idempotencyTTL later, once it is done
	done        chan struct{}      // closed when the fields below are set; until then only the first request uses them
	result      createResult       // valid if err is nil
	err         error              // if it is set, the entry has left the cache
}

// idempotencyCache remembers the results of create requests for idempotencyTTL, keyed by app, user and Idempotency-Key.
// Failures are not cached, so clients can retry. A full cache evicts the oldest finished entry of the app, user or address
// that has the most, or rejects the new request if all entries are in progress.
type idempotencyCache struct {
	max int // the most entries; constant

	mu     sync.Mutex                          // guards the fields below
	byKey  map[[sha256.Size]byte]*list.Element // exactly the elements of order
	order  *list.List                          // of *keyedCreate, oldest first
	shares ratelimit.Tally                     // how many entries each consumer has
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

// runOnce calls run and caches a successful result under key. If key already has an entry, runOnce sets replayed, and waits for that
// entry's result or error until ctx ends. request is a hash of the request: runOnce fails if key was used with another hash, or if the
// cache is full of requests in progress.
func (c *idempotencyCache) runOnce(ctx context.Context, consumer ratelimit.Consumer, key, request [sha256.Size]byte, now time.Time, run func() (createResult, error)) (result createResult, replayed bool, err error) {
	create, first, err := c.findOrAdd(consumer, key, request, now)
	if err != nil {
		return createResult{}, false, err
	}

	if !first {
		select {
		case <-create.done:
			return create.result, true, create.err
		case <-ctx.Done():
			return createResult{}, true, ctx.Err()
		}
	}

	create.err = problemInternal // this error remains if run panics
	defer func() {
		if create.err != nil {
			// Only the requests that are already waiting share a failure. A later retry with the same key runs anew.
			c.forget(create)
		}
		close(create.done)
	}()
	create.result, create.err = run()
	return create.result, false, create.err
}

// findOrAdd drops expired entries, and returns the entry for a key. If there is none, it adds one, evicting another from a full cache,
// and sets first. It fails if the key belongs to a different request, or if no entry can be evicted.
func (c *idempotencyCache) findOrAdd(consumer ratelimit.Consumer, key, request [sha256.Size]byte, now time.Time) (create *keyedCreate, first bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire(now)
	if e, ok := c.byKey[key]; ok {
		create = e.Value.(*keyedCreate)
		if create.requestHash != request {
			return nil, false, problemKeyReused
		}
		return create, false, nil
	}

	if c.order.Len() >= c.max {
		evicted := c.evict()
		if !evicted {
			return nil, false, problemBusy
		}
	}

	create = &keyedCreate{key: key, requestHash: request, consumer: consumer, startedAt: now, done: make(chan struct{})}
	c.shares.Add(consumer, 1)
	c.byKey[key] = c.order.PushBack(create)
	return create, true, nil
}

// evict removes one finished entry of a full cache, and reports whether it found one. It finds the consumer that uses the most of the cache
// in a random sample, and removes the oldest entry whose consumer uses at least as much.
func (c *idempotencyCache) evict() bool {
	var highest ratelimit.Rank
	sampled := 0
	for _, e := range c.byKey {
		create := e.Value.(*keyedCreate)
		if rank := c.shares.Rank(create.consumer, 1); rank.Above(highest) && chans.IsClosed(create.done) {
			highest = rank
		}
		sampled++
		if sampled == evictionSample {
			break
		}
	}

	for e := c.order.Front(); e != nil; e = e.Next() {
		if create := e.Value.(*keyedCreate); !highest.Above(c.shares.Rank(create.consumer, 1)) && chans.IsClosed(create.done) {
			c.remove(e)
			return true
		}
	}
	return false
}

func (c *idempotencyCache) expire(now time.Time) {
	for e := c.order.Front(); e != nil; e = c.order.Front() {
		if create := e.Value.(*keyedCreate); now.Sub(create.startedAt) < idempotencyTTL || !chans.IsClosed(create.done) {
			return
		}
		c.remove(e)
	}
}

func (c *idempotencyCache) remove(e *list.Element) {
	create := c.order.Remove(e).(*keyedCreate)
	delete(c.byKey, create.key)
	c.shares.Add(create.consumer, -1)
}

func (c *idempotencyCache) forget(create *keyedCreate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.byKey[create.key]; ok && e.Value.(*keyedCreate) == create {
		c.remove(e)
	}
}

func (c *idempotencyCache) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.order.Len()
}
