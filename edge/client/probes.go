package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
)

const (
	// probeStep is the time between two batches of pings, and probeDelaySteps is the number of steps that a client waits in the queue.
	probeStep       = 125 * time.Millisecond
	probeDelaySteps = 16
	// probesPerStep is the largest number of pings in one batch. With more active clients, each round trip is measured less often.
	probesPerStep = 250
	// busyProbesPerStep replaces probesPerStep while the node is busy, because a ping costs as much as a message and its reply.
	busyProbesPerStep = 10
	// maxIdleProbes is the queue length at which the queue stops accepting idle clients.
	maxIdleProbes = 200
)

// probeQueue lists the clients that will soon be pinged to measure their round trip, oldest first. Traffic adds a client, so idle clients
// cost no work. The queue is a linked list through the clients themselves, because the message path must not allocate.
type probeQueue struct {
	length atomic.Int32 // changes under mu

	mu         sync.Mutex // guards the fields below, and the clients' nextProbe and probeDue
	head, tail *client    // both nil if the queue is empty
	step       uint32     // the calls of advance so far; may wrap
}

func (q *probeQueue) add(c *client) {
	wasQueueable := c.live.queueable.CompareAndSwap(true, false)
	if !wasQueueable {
		return
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	c.probeDue = q.step + probeDelaySteps
	if q.head == nil {
		q.head = c
	} else {
		q.tail.nextProbe = c
	}
	q.tail = c
	q.length.Add(1)
}

// advance counts one period of probeStep. It then removes the clients whose turn has come, oldest first, appends those that are still
// connected to due, and returns due. Once due has limit elements, the other clients stay queued.
func (q *probeQueue) advance(due []*client, limit int) []*client {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.step++

	for q.head != nil && int32(q.step-q.head.probeDue) >= 0 && len(due) < limit {
		c := q.head
		q.head = c.nextProbe
		c.nextProbe = nil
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

// run probes the clients whose turn has come, in one batch for each probeStep, until ctx ends. A probe sends a ping or reports silence. The
// batches are smaller while the node is busy.
func (q *probeQueue) run(ctx context.Context, load *overload.Monitor) {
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
