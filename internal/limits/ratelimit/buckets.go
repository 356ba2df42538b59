package ratelimit

import (
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const maxBuckets = 1 << 16

// Buckets limits a rate with one token bucket per key. At 65,536 buckets, it evicts the full ones and, if that frees too few, arbitrary
// others, so it needs no periodic cleanup.
type Buckets[K comparable] struct {
	limit rate.Limit
	burst int

	mu      sync.Mutex
	buckets map[K]*rate.Limiter
}

// NewBuckets returns token buckets with the given refill rate and burst size. A rate of 0 disables the limit.
func NewBuckets[K comparable](perSecond float64, burst int) *Buckets[K] {
	return &Buckets[K]{limit: rate.Limit(perSecond), burst: max(1, burst), buckets: make(map[K]*rate.Limiter)}
}

// Allow tries to take a token from the key's bucket and reports whether it succeeded, which it always does at a rate of 0. For a new key,
// it creates a full bucket. If there are maxBuckets already, it first evicts the full buckets, and arbitrary others if necessary.
func (b *Buckets[K]) Allow(key K, now time.Time) bool {
	if b.limit == 0 {
		return true
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	bucket := b.buckets[key]
	if bucket == nil {
		if len(b.buckets) >= maxBuckets {
			b.evictLocked(now)
		}
		bucket = rate.NewLimiter(b.limit, b.burst)
		b.buckets[key] = bucket
	}
	return bucket.AllowN(now, 1)
}

// evictLocked deletes all full buckets, which behave the same as new buckets. It then deletes arbitrary buckets until at
// most 7/8 of maxBuckets remain, so that eviction runs rarely.
func (b *Buckets[K]) evictLocked(now time.Time) {
	maps.DeleteFunc(b.buckets, func(_ K, bucket *rate.Limiter) bool { return bucket.TokensAt(now) >= float64(b.burst) })
	for key := range b.buckets {
		if len(b.buckets) <= maxBuckets-maxBuckets/8 {
			return
		}
		delete(b.buckets, key)
	}
}
