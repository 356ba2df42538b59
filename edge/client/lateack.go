package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file delays an acknowledgement so that it travels with the next message to its client, which saves a write for each game input.

const (
	// A delayed acknowledgement is sent after at most ackSteps periods of ackStep, even if no message carries it.
	ackStep  = 10 * time.Millisecond
	ackSteps = 5
	// Acknowledgements are sent at once when they cover ackBytes of messages, so that the client's buffer cannot fill up. Each message
	// counts as its payload plus ackOverhead bytes.
	ackBytes    = 16 << 10
	ackOverhead = 64
)

// lateAck tracks which acknowledgements a native client has been sent and which it awaits, to decide whether the next one may wait.
type lateAck struct {
	written atomic.Uint64 // the last message whose acknowledgement has been flushed
	awaited atomic.Uint64 // the last message that the client has named in a heartbeat
	largest atomic.Uint32 // an upper bound on the size of each message after written
	dueStep atomic.Uint32 // the step at which the oldest unwritten acknowledgement must be sent, or 0
	queued  atomic.Bool   // the client is in the ackQueue
}

// noteMessage keeps the size of the largest message whose acknowledgement is unsent, from which mayWait estimates their total. It starts
// over with size if all earlier acknowledgements have been sent. The reader calls it before it forwards message seq.
func (a *lateAck) noteMessage(seq uint64, size int) {
	if seq == a.written.Load()+1 || uint32(size) > a.largest.Load() {
		a.largest.Store(uint32(size))
	}
}

// noteFlush records that the acknowledgements up to message acked are being sent, so none is due. It must precede each write to the client.
func (a *lateAck) noteFlush(acked uint64) {
	if a.written.Load() != acked {
		a.written.Store(acked)
	}
	if a.dueStep.Load() != 0 {
		a.dueStep.Store(0)
	}
}

// mayWait reports whether the acknowledgement of message seq may be delayed. It may not if a heartbeat of the client has asked for one that
// is still unsent, or if the unacknowledged messages reach about ackBytes. Each of these messages counts with the size of the largest.
func (a *lateAck) mayWait(seq uint64) bool {
	written := a.written.Load()
	return written >= a.awaited.Load() && seq-written < ackBytes/uint64(a.largest.Load()+ackOverhead)
}

func (n *native) acknowledge(seq uint64) (mustFlush bool) {
	n.queueControl(wire.Frame{Type: wire.Ack, Seq: seq})
	if !n.hasFeature(wire.FeatureLateAcks) || !n.lateAck.mayWait(seq) {
		return true
	}
	n.c.srv.acks.add(n)
	return false
}

// ackQueue has the native clients that may have a delayed acknowledgement. It counts time in steps, and flushes a client if no message has
// carried its acknowledgement when that is due.
type ackQueue struct {
	step atomic.Uint32 // the calls of advance so far; may wrap
	wake chan struct{} // tells run that clients is no longer empty

	mu      sync.Mutex
	clients []*native // the clients added since the last step; guarded by mu
}

func (q *ackQueue) add(n *native) {
	n.lateAck.dueStep.CompareAndSwap(0, max(q.step.Load()+ackSteps, 1))
	wasQueued := n.lateAck.queued.Swap(true)
	if wasQueued {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.clients) == 0 {
		chans.Wake(q.wake)
	}
	q.clients = append(q.clients, n)
}

// run flushes the acknowledgements that no outgoing message has carried in time, until ctx ends.
func (q *ackQueue) run(ctx context.Context) {
	var waiting []*native
	for chans.Wait(ctx, q.wake) {
		for next := time.Now().Add(ackStep); chans.Sleep(ctx, time.Until(next)); next = next.Add(ackStep) {
			waiting = q.advance(waiting)
			if len(waiting) == 0 {
				break
			}
		}
	}
}

// advance counts one period of ackStep, and flushes the delayed acknowledgements that are now due, both of the given clients and of the
// newly queued ones. It returns the clients that still wait.
func (q *ackQueue) advance(clients []*native) (waiting []*native) {
	q.mu.Lock()
	clients = append(clients, q.clients...)
	clear(q.clients)
	q.clients = q.clients[:0]
	q.mu.Unlock()

	step := q.step.Add(1)
	return slices.DeleteFunc(clients, func(n *native) bool { return !n.flushAckIfDue(step) })
}

// flushAckIfDue flushes the client if its acknowledgement is due at step. It reports whether the client stays in the queue, which it does
// if its acknowledgement is not due yet, or if a new one has been delayed meanwhile.
func (n *native) flushAckIfDue(step uint32) (stays bool) {
	defer n.c.closeOnPanic()
	a := &n.lateAck
	if due := a.dueStep.Load(); due != 0 && int32(step-due) < 0 {
		return true
	} else if due != 0 {
		n.c.Flush()
	}

	a.queued.Store(false)
	if a.dueStep.Load() == 0 {
		return false
	}
	wasQueued := a.queued.Swap(true) // a new acknowledgement may have found the client still queued
	return !wasQueued
}
