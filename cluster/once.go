package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
)

// commitOnce commits a command that must not be applied twice, and returns its result. It sends a new request counter with the command, by
// which the table recognizes a retry. It first waits if that counter would be too far ahead of the oldest request in flight.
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
	released chans.Signal
}

// acquire waits until the next request counter fits in the window, marks that counter as in flight, and returns it.
func (w *requestWindow) acquire(ctx context.Context) (uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.inFlight) > 0 && w.last+1-w.inFlight[0] >= windowSize {
		if err := w.released.Await(ctx, &w.mu); err != nil {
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
	w.released.Broadcast()
}
