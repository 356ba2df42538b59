package commit

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/storemarks"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

// shareListingTime is how long later loads may join a pending listing. An older one may be on a dead connection.
const shareListingTime = time.Second

var errRewound = errors.New("the store has been replaced by an older copy; see 'trunkline backends'")

// generationGuard compares the store's generation with the highest that the backend has seen. An Ownership decides what a lower one
// means. It is safe for concurrent use. sdk/js/backend/commit/generation.js has the same rules.
type generationGuard struct {
	bucket  store.Bucket  // constant
	rewound chan struct{} // constant; signals a lower generation

	mu      sync.Mutex // guards the fields below
	seen    uint32
	pending *generationCheck // nil if no listing is under way
}

type generationCheck struct {
	start time.Time
	seen  uint32 // as of start, because the listing may miss a raise that ends later
	done  chan struct{}

	// These are valid once done is closed.
	err         error
	isAbandoned bool // the load that made the listing was cancelled
}

// reset starts over after a verdict, from the generation that the backend has raised. 0 turns the checks off.
func (g *generationGuard) reset(generation uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.seen = generation
	g.pending = nil
}

// check returns errRewound as a bucketError, or the bucket's error. Concurrent calls share a listing.
func (g *generationGuard) check(ctx context.Context) error {
	for {
		c, isNew := g.join()
		switch {
		case c == nil:
			return nil
		case isNew:
			g.run(ctx, c)
			return c.err
		case !chans.Wait(ctx, c.done):
			return bucketError{ctx.Err(), callList}
		case !c.isAbandoned:
			return c.err
		}
	}
}

// join returns nil while the checks are off. The caller must run a new check.
func (g *generationGuard) join() (c *generationCheck, isNew bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.seen == 0 {
		return nil, false
	}
	if g.pending != nil && time.Since(g.pending.start) < shareListingTime {
		return g.pending, false
	}
	g.pending = &generationCheck{start: time.Now(), seen: g.seen, done: make(chan struct{})}
	return g.pending, true
}

func (g *generationGuard) run(ctx context.Context, c *generationCheck) {
	defer close(c.done)
	generation, err := storemarks.ReadGeneration(ctx, g.bucket)
	wasCleanedUp := generation == 0
	if err == nil && generation < c.seen && !wasCleanedUp {
		chans.TrySend(g.rewound, struct{}{})
		err = bucketError{error: errRewound}
	}
	c.err = err
	c.isAbandoned = err != nil && ctx.Err() != nil

	g.mu.Lock()
	defer g.mu.Unlock()
	if g.pending == c {
		g.pending = nil
	}
	if g.seen != 0 {
		g.seen = max(g.seen, generation)
	}
}
