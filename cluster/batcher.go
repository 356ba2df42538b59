package cluster

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// outcomeWait is how long a caller whose context has ended still waits for a proposal that was already sent, before it gets errAbandoned.
// If the outcome arrives in that time, the caller need not recover from an unknown outcome.
const outcomeWait = time.Second

const (
	// flushInterval is the longest time that a batch of proposals normally waits for earlier batches to end. Among near nodes, those usually
	// end sooner, and the wait makes batches large. Among distant nodes, waiting for their end would cost a round trip.
	flushInterval = 10 * time.Millisecond
	// stalledFlush is the age at which a flush counts as stalled, because distance alone cannot explain it. Later proposals then stay in
	// the queue, where their callers can withdraw them.
	stalledFlush = time.Second
)

var (
	errWithdrawn = errors.New("proposal was withdrawn before it was sent")
	errAbandoned = errors.New("the caller stopped waiting for the leader's answer")
)

// A batcher groups concurrent proposals into batches. A flush submits one batch and waits for its responses. Callers queue their
// proposals, one goroutine starts the flushes in that order, and another waits for each flush. All of them end when the queue is empty.
type batcher struct {
	flush        func([]*proposal) awaitResponses // starts a flush
	eagerFlushes int                              // the number of flushes that may run at once without waiting for flushInterval
	maxBytes     int

	mu         sync.Mutex
	queue      []*batchCall
	flushing   bool         // flushQueue is running
	active     []*time.Time // when each running flush began, oldest first
	flushEnded chans.Signal
}

// awaitResponses is the type of a function that waits for the responses to a submitted batch of proposals, and returns them. Such a
// function must return when the node stops.
type awaitResponses func() ([]response, error)

type batchCall struct {
	proposals []*proposal
	done      chan struct{} // closed when responses and err are set
	responses []response
	err       error
}

// submit adds proposals to a batch, waits for the flush and returns one response per proposal. If ctx ends, it returns
// errWithdrawn for proposals that are still queued, and errAbandoned for those whose flush outlasts outcomeWait.
func (b *batcher) submit(ctx context.Context, proposals ...*proposal) ([]response, error) {
	call := &batchCall{proposals: proposals, done: make(chan struct{})}
	b.enqueue(call)
	select {
	case <-call.done:
		return call.responses, call.err
	case <-ctx.Done():
	}

	if b.withdraw(call) {
		return nil, errWithdrawn
	}
	select {
	case <-call.done:
		return call.responses, call.err
	case <-time.After(outcomeWait):
		return nil, errAbandoned
	}
}

func (b *batcher) enqueue(call *batchCall) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, call)
	if !b.flushing {
		b.flushing = true
		go b.flushQueue()
	}
}

func (b *batcher) withdraw(call *batchCall) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.queue, call)
	if i >= 0 {
		b.queue = slices.Delete(b.queue, i, i+1)
	}
	return i >= 0
}

func (b *batcher) flushQueue() {
	for b.waitForTurn() {
		runtime.Gosched() // lets runnable callers join this batch
		if calls, batch := b.takeBatch(); len(calls) > 0 {
			began := b.beginFlush()
			wait := b.flush(batch)
			go b.finishFlush(began, calls, wait)
		}
	}
}

// waitForTurn waits until the next batch of proposals may be flushed, as nextTurn decides, and returns true. If the queue is empty, it
// marks the batcher as idle and returns false, and flushQueue must end.
func (b *batcher) waitForTurn() bool {
	for {
		ended := b.flushEnded.Next()
		delay, queued := b.nextTurn()
		if !queued || delay <= 0 {
			return queued
		}
		select {
		case <-ended:
		case <-time.After(delay):
		}
	}
}

// nextTurn returns how long the next batch of proposals must wait, unless a running flush ends earlier. The delay is 0 while fewer than
// eagerFlushes flushes are running, and stalledFlush if the oldest one has stalled. Otherwise it ends flushInterval after the latest flush
// began. If the queue is empty, nextTurn marks the batcher as idle, and queued is false.
func (b *batcher) nextTurn() (delay time.Duration, queued bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case len(b.queue) == 0:
		b.flushing = false
		return 0, false
	case len(b.active) < b.eagerFlushes:
		return 0, true
	case time.Since(*b.active[0]) >= stalledFlush:
		return stalledFlush, true
	}
	return flushInterval - time.Since(*b.active[len(b.active)-1]), true
}

// takeBatch removes calls from the front of the queue until their proposals reach maxBytes, and returns the calls and their proposals.
func (b *batcher) takeBatch() (calls []*batchCall, batch []*proposal) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for size := 0; size < b.maxBytes && len(b.queue) > 0; b.queue = b.queue[1:] {
		call := b.queue[0]
		calls = append(calls, call)
		batch = append(batch, call.proposals...)
		for _, p := range call.proposals {
			size += proposalOverhead + len(p.Commands)
		}
	}
	return calls, batch
}

func (b *batcher) beginFlush() (began *time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	began = new(time.Now())
	b.active = append(b.active, began)
	return began
}

// finishFlush waits for a flush, and gives each caller its own responses or the error. It then removes the flush from the running ones,
// and wakes the goroutine that starts the next one.
func (b *batcher) finishFlush(began *time.Time, calls []*batchCall, wait awaitResponses) {
	responses, err := wait()
	for _, call := range calls {
		call.err = err
		if err == nil {
			call.responses, responses = responses[:len(call.proposals)], responses[len(call.proposals):]
		}
		close(call.done)
	}

	b.mu.Lock()
	b.active = slices.DeleteFunc(b.active, func(t *time.Time) bool { return t == began })
	b.mu.Unlock()
	b.flushEnded.Broadcast()
}

func (b *batcher) queueLen() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.queue)
}
