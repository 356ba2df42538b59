package room

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// A Batch is long if it has more than longBatchMessages, which take up more than longBatchBytes with their frames. That
	// is half of what a link reads at once, so more input is probably waiting.
	longBatchMessages = 32
	longBatchBytes    = 32 << 10
	frameOverhead     = 48
	// maxTotalReadAhead limits the bytes that a batch queues for all clients together during background flushes. A broadcast counts once per
	// recipient, up to maxCountedCopies times, so large broadcasts share one MaxReadAhead however many rooms they go to.
	maxTotalReadAhead = maxCountedCopies * MaxReadAhead
	maxCountedCopies  = 8
)

// Output is a connection that a Batch flushes.
type Output struct {
	To Flusher
	// Throttle, if set, is called after the flush and can block to slow the backend down. It returns the deadline for the
	// next output's Throttle, so all outputs share one timeout.
	Throttle func(deadline time.Time) time.Time

	unflushed atomic.Int64 // approximate bytes since the last flush; positive while the output is in a Batch
}

// Batch collects the outputs that have queued messages, so that each is flushed once. A Batch belongs to the reader of one
// tunnel or flow, and is not safe for concurrent use.
type Batch struct {
	Env *env.Env

	permit            lease.Permit  // of the app that all outputs belong to
	outputs           []*Output     // the outputs with unflushed bytes, each once
	acksDue           []*Session    // clients without an SDK, for which Flush acknowledges
	messages, bytes   int           // delivered to single users of large rooms since the last flush
	hasLargeBroadcast bool          // the batch contains a broadcast to more than InlineFlushes recipients
	background        chan struct{} // closed when all background flushes have finished; nil if there are none
	readAhead         int           // bytes delivered since the background flushes started
	longestQueue      int           // the most unflushed bytes that one output has had since those flushes started
}

// NewBatch returns an empty Batch for the outputs of one app.
func NewBatch(e *env.Env, app wire.AppID) Batch { return Batch{Env: e, permit: e.Permit(app)} }

// Add marks an output for the next Flush.
func (b *Batch) Add(o *Output) { b.addMessage(o, 0) }

// addMessage marks an output for the next Flush, and adds a payload of the given size to its unflushed bytes, which limit the read-ahead.
func (b *Batch) addMessage(o *Output, size int) {
	size += frameOverhead
	unflushed := int(o.unflushed.Add(int64(size)))
	if unflushed == size {
		b.outputs = append(b.outputs, o)
	}
	b.longestQueue = max(b.longestQueue, unflushed)
}

// RecordDelivery counts a message that was queued for the given number of recipients, in the metrics and against the batch's limit of
// read-ahead. Above InlineFlushes recipients, it marks the batch as a large broadcast, part of which is flushed in the background.
func (b *Batch) RecordDelivery(payload []byte, recipients int) {
	b.readAhead += (len(payload) + frameOverhead) * min(max(recipients, 1), maxCountedCopies)
	b.hasLargeBroadcast = b.hasLargeBroadcast || recipients > InlineFlushes
	b.Env.Stats.FramesUp.Add(uint64(recipients))
}

// Flush writes the queued messages of all outputs in the batch, or leaves some outputs to a background goroutine. The caller keeps reading
// meanwhile, so a client's next messages can join the same write. Flush blocks while the node's lease does not permit it to pass the
// app's frames. The caller must hold no lock.
func (b *Batch) Flush() {
	for {
		flushed := b.TryFlush()
		if flushed || !b.permit.Wait(b.Env.Done()) {
			return
		}
	}
}

// TryFlush flushes the batch's outputs, some of them in the background, sends the acknowledgements that are due for clients without an SDK,
// and empties the batch. Unlike Flush, it returns false instead of waiting for the node's lease.
func (b *Batch) TryFlush() bool {
	if b.background != nil {
		permitted := b.limitReadAhead()
		if !permitted {
			return false
		}
	}
	if len(b.outputs) > 0 && !b.permit.Held() {
		return false
	}

	inline, later := b.splitOutputs()
	if len(later) > 0 {
		b.flushInBackground(slices.Clone(later))
	}
	flushOutputs(inline)

	clear(b.outputs)
	b.outputs = b.outputs[:0]
	b.messages = 0
	b.bytes = 0
	b.hasLargeBroadcast = false

	for _, s := range b.acksDue {
		s.Received(s.toClient.Delivered())
	}
	clear(b.acksDue)
	b.acksDue = b.acksDue[:0]
	return true
}

// splitOutputs divides the batch's outputs into those that the reader of the tunnel or flow flushes itself, and those that are left to a
// background goroutine. The reader normally flushes all, but only InlineFlushes during a large broadcast, and none if spreadsOverClients
// holds. It always flushes an output that can throttle it.
func (b *Batch) splitOutputs() (inline, later []*Output) {
	n := len(b.outputs)
	if b.hasLargeBroadcast {
		n = min(n, InlineFlushes)
	} else if b.spreadsOverClients() {
		n = 0
	}

	for i := n; i < len(b.outputs); i++ {
		if b.outputs[i].Throttle != nil {
			b.outputs[n], b.outputs[i] = b.outputs[i], b.outputs[n]
			n++
		}
	}
	return b.outputs[:n], b.outputs[n:]
}

// spreadsOverClients reports whether the backend is sending to the users of a large room one by one, as Hathora's backends do for a
// broadcast. That is so if the batch is long, and either has fewer than two messages per client or follows a background flush.
func (b *Batch) spreadsOverClients() bool {
	isLong := b.messages > longBatchMessages && b.bytes > longBatchBytes
	return isLong && (b.background != nil || b.messages < 2*len(b.outputs))
}

// limitReadAhead blocks until the background flushes finish, if the batch has reached MaxReadAhead or maxTotalReadAhead since they
// started. It returns false if the permit that the node's lease gives expires first, because those flushes then wait for the lease too.
func (b *Batch) limitReadAhead() bool {
	for (b.longestQueue >= MaxReadAhead || b.readAhead >= maxTotalReadAhead) && b.background != nil && !b.Env.Stopped() {
		if !b.permit.Held() {
			return false
		}
		select {
		case <-b.background:
			b.background = nil
		case <-time.After(b.permit.Grant(time.Second)):
		case <-b.Env.Done():
		}
	}

	select {
	case <-b.background:
		b.background = nil
	default:
	}
	return true
}

// flushInBackground flushes outputs in a new goroutine, after the previous background flush has finished. It works in chunks of
// InlineFlushes, waits for the node's lease before each, and yields the CPU in between.
func (b *Batch) flushInBackground(outputs []*Output) {
	previous := b.background
	done := make(chan struct{})
	b.background = done
	if previous == nil {
		b.readAhead = 0
		b.longestQueue = 0
	}

	b.Env.Go(func(context.Context) {
		defer close(done)
		if previous != nil {
			<-previous
		}
		for chunk := range slices.Chunk(outputs, InlineFlushes) {
			if !b.permit.Wait(b.Env.Done()) {
				return
			}
			flushOutputs(chunk)
			pipe.Yield()
		}
	})
}

func flushOutputs(outputs []*Output) {
	for _, o := range outputs {
		o.unflushed.Store(0) // clear before flushing, so that a concurrent delivery causes another flush
		o.To.Flush()
	}

	var deadline time.Time
	for _, o := range outputs {
		if o.Throttle != nil {
			deadline = o.Throttle(deadline)
		}
	}
}
