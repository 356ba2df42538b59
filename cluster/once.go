package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/placement"
)

// commitOnce commits a command that must not be applied twice. The table recognizes a retry by its request counter.
func (p *Proposer) commitOnce(ctx context.Context, cmd placement.Command) (placement.Result, error) {
	counter, err := p.requests.acquire(ctx)
	if err != nil {
		return placement.Result{}, err
	}
	defer p.requests.release(counter)
	prop := newProposal(cmd)
	prop.Request = placement.Request{Lease: p.leaseID(), Counter: counter}
	resp, err := p.submit(ctx, prop)
	if err != nil {
		return placement.Result{}, err
	}
	return resp.Results[0], nil
}

// windowSize limits the gap between the oldest and newest request counter in flight. It is below placement.MaxRequests, so
// the table recognizes every retry.
const windowSize = 100

// requestWindow assigns counters to the requests of commitOnce. A new request waits if its counter would fall outside the
// window.
type requestWindow struct {
	mu       sync.Mutex
	last     uint64
	inFlight []uint64 // ascending
	released condition
}

// acquire returns the next counter, waiting until that counter fits in the window.
func (w *requestWindow) acquire(ctx context.Context) (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.inFlight) > 0 && w.last+1-w.inFlight[0] >= windowSize {
		if err := w.released.wait(ctx, &w.mu); err != nil {
			return 0, err
		}
	}
	w.last++
	w.inFlight = append(w.inFlight, w.last)
	return w.last, nil
}

func (w *requestWindow) release(counter uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.inFlight = slices.DeleteFunc(w.inFlight, func(c uint64) bool { return c == counter })
	w.released.broadcast()
}

// condition is like sync.Cond, but supports cancellation. Callers of wait and broadcast must hold the associated mutex.
type condition struct{ signal chan struct{} }

func (c *condition) wait(ctx context.Context, mu *sync.Mutex) error {
	if c.signal == nil {
		c.signal = make(chan struct{})
	}
	signal := c.signal
	mu.Unlock()
	defer mu.Lock()
	select {
	case <-signal:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *condition) broadcast() {
	if c.signal != nil {
		close(c.signal)
		c.signal = nil
	}
}
