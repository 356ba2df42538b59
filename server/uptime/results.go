package uptime

import (
	"context"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// results runs at most one test for each key at a time, and starts at most one per ttl. It is safe for concurrent use.
type results[K comparable] struct {
	ttl     time.Duration
	entries sync.Map // K to *result
}

type result struct {
	done   chan struct{}
	passed bool // set before done is closed
}

// get returns the key's cached or pending result, or else runs test. It returns false if ctx ends while it waits for another caller's test.
func (r *results[K]) get(ctx context.Context, key K, test func() bool) bool {
	entry, isShared := r.entries.LoadOrStore(key, &result{done: make(chan struct{})})
	e := entry.(*result)
	if isShared {
		return chans.Wait(ctx, e.done) && e.passed
	}

	expiry := time.Now().Add(r.ttl)
	defer func() {
		close(e.done)
		time.AfterFunc(time.Until(expiry), func() { r.entries.Delete(key) })
	}()
	e.passed = test()
	return e.passed
}
