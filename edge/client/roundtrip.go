package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/admission"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file measures the round trips of clients with pings, as the SDKs do. A transport's own estimate includes the time for which
// the client delays its acknowledgements, and ends at a proxy.

const (
	// probeStep is the time between two batches of pings, and probeDelaySteps the number of steps for which a client waits.
	probeStep       = 125 * time.Millisecond
	probeDelaySteps = 16
	// probesPerStep bounds the cost of measuring. With more active clients, each is measured less often.
	probesPerStep = 250
	// busyProbesPerStep applies instead while the node is busy, because a ping costs as much as a message and its reply.
	busyProbesPerStep = 10
	// maxIdleProbes is the length of the queue from which it takes no idle clients.
	maxIdleProbes = 200
	// minSilence is how long a ping must have been unanswered, without any other input, for its client to count as silent.
	minSilence = 1500 * time.Millisecond
	// minChangeMicros keeps the jitter of fast connections from the backend.
	minChangeMicros = 2000
)

// roundTrip is the measurement of one client. Its figures are microseconds, or 0 before the first answer.
type roundTrip struct {
	pingedAt  atomic.Int64  // when the oldest unanswered ping was sent, since Server.created; 0 if there is none
	current   atomic.Uint32 // the lower of the last two samples, so that one late answer does not count
	queueable atomic.Bool   // the client has joined, answers pings, and is not in the probeQueue

	heard atomic.Bool // input has arrived since the unanswered ping, or since the last probe

	mu                 sync.Mutex // orders the reports to the session
	previous, reported uint32

	next    *client // guarded by probeQueue.mu
	dueStep uint32
}

// probeQueue lists the clients that get a ping soon, oldest first. Traffic adds a client, so idle ones cost no work. The
// clients are linked to each other, because the message path must not allocate.
type probeQueue struct {
	length atomic.Int32

	mu         sync.Mutex
	head, tail *client
	step       uint32
}

func (q *probeQueue) add(c *client) {
	if !c.rtt.queueable.CompareAndSwap(true, false) {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	c.rtt.dueStep = q.step + probeDelaySteps
	if q.head == nil {
		q.head = c
	} else {
		q.tail.rtt.next = c
	}
	q.tail = c
	q.length.Add(1)
}

// advance ends a step, and appends up to limit open clients that are due to due.
func (q *probeQueue) advance(due []*client, limit int) []*client {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.step++
	for q.head != nil && int32(q.step-q.head.rtt.dueStep) >= 0 && len(due) < limit {
		c := q.head
		q.head, c.rtt.next = c.rtt.next, nil
		q.length.Add(-1)
		if c.isOpen() {
			due = append(due, c)
		}
	}
	if q.head == nil {
		q.tail = nil
	}
	return due
}

// run pings the clients of the queue until ctx ends.
func (q *probeQueue) run(ctx context.Context, load *admission.Monitor) {
	var due []*client
	for chans.Sleep(ctx, probeStep) {
		limit := probesPerStep
		if load.IsBusy() {
			limit = busyProbesPerStep
		}
		due = q.advance(due[:0], limit)
		for _, c := range due {
			c.probe()
		}
		clear(due)
	}
}

// startMeasuring is called once the client has joined.
func (c *client) startMeasuring() {
	c.rtt.queueable.Store(c.srv.cfg.MeasureRoundTrips && !c.keepAliveOnly)
	c.measureIfCheap()
}

// measureSoon is called for each message in either direction.
func (c *client) measureSoon() {
	if c.rtt.queueable.Load() {
		c.srv.probes.add(c)
	}
}

// measureIfCheap is like measureSoon, for a client that may be idle.
func (c *client) measureIfCheap() {
	if c.srv.probes.length.Load() < maxIdleProbes {
		c.measureSoon()
	}
}

func (c *client) probe() {
	defer c.closeOnPanic()
	c.rtt.queueable.Store(true)
	switch {
	case c.readState.Load() == readerBusy: // a blocked reader would see the answer late
	case !c.awaitsPong():
		c.ping()
	case !c.rtt.heard.Swap(false):
		c.reportSilence()
	}
}

// noteInput is called for all input, because an answer may be waiting behind a long upload.
func (r *roundTrip) noteInput() {
	if r.pingedAt.Load() != 0 {
		r.heard.Store(true)
	}
}

// reportSilence tells the backend of a client that has stopped answering. The connection stays, because the client may only be busy.
func (c *client) reportSilence() {
	r := &c.rtt
	r.mu.Lock()
	defer r.mu.Unlock()
	_, isNative := c.transport.(*native)
	answersPings := isNative || r.reported != 0
	if answersPings && r.reported != wire.RoundTripSilent && c.awaitsPong() && c.sincePing() >= minSilence {
		r.reported = wire.RoundTripSilent
		c.session.RoundTripChanged(r.reported)
	}
}

func (c *client) sincePing() time.Duration {
	return time.Since(c.srv.created) - time.Duration(c.rtt.pingedAt.Load())
}

func (c *client) awaitsPong() bool { return c.rtt.pingedAt.Load() != 0 }

func (c *client) ping() {
	c.rtt.heard.Store(false)
	c.rtt.pingedAt.CompareAndSwap(0, int64(time.Since(c.srv.created)))
	c.queue(c.transport.appendPing)
	c.Flush()
}

// handlePong takes a sample from the answer to a ping.
func (c *client) handlePong() {
	c.rtt.mu.Lock()
	defer c.rtt.mu.Unlock()
	pingedAt := time.Duration(c.rtt.pingedAt.Swap(0))
	if pingedAt == 0 {
		return
	}
	took := time.Since(c.srv.created) - pingedAt
	sample, before := uint32(min(max(took.Microseconds(), 1), wire.RoundTripSilent-1)), c.rtt.current.Load()
	if c.rtt.add(sample) {
		c.session.RoundTripChanged(c.rtt.reported)
	}
	if sample/2 > before+minChangeMicros { // the next sample decides, even if the client is idle by then
		c.measureIfCheap()
	}
}

// add records a sample, and reports whether the backend must learn the result: the first, or one that differs by a tenth.
func (r *roundTrip) add(sample uint32) (changed bool) {
	current := sample
	if r.previous != 0 {
		current = min(sample, r.previous)
	}
	r.previous = sample
	r.current.Store(current)
	if r.reported != 0 && r.reported != wire.RoundTripSilent && max(current, r.reported)-min(current, r.reported) < max(minChangeMicros, r.reported/10) {
		return false
	}
	r.reported = current
	return true
}

// or returns the measured round trip, or else the transport's estimate.
func (r *roundTrip) or(estimate time.Duration) time.Duration {
	if micros := r.current.Load(); micros != 0 {
		return time.Duration(micros) * time.Microsecond
	}
	return estimate
}
