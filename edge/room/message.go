package room

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/pipe"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file forwards messages between sessions and routes without allocating per message.

const (
	// StuckReason is the close reason sent to a client when the backend has accepted none of the room's messages for
	// Config.Hold.
	StuckReason = "The backend does not accept messages, try again later"
	// InlineFlushes is the maximum number of broadcast recipients that a Batch flushes synchronously. Each write blocks the
	// tunnel's or link's reader for about 10 µs, and a link also carries the traffic of other apps.
	InlineFlushes = 64
	// MaxReadAhead limits the bytes that a Batch delivers while background flushes are running. At the limit, Batch.Flush
	// blocks, which keeps the clients' write queues bounded.
	MaxReadAhead = 512 << 10

	// minSharedSize is the message size at which the recipients of a broadcast start to share one buffer. Smaller messages
	// are faster to copy.
	minSharedSize     = 4 << 10
	heartbeatInterval = time.Second
)

var errClosed = errors.New("session is closed")

// A Channel carries one session's messages to the backend. Callers hold the room's lock.
type Channel interface {
	// Downlink returns the room's downlink to the backend, or nil while the channel is not ready.
	Downlink() *Downlink
	// Send queues a message. The channel must be ready.
	Send(seq uint64, payload []byte, unreliable bool)
	// Close ends the channel. The backend is notified as soon as it is reachable. Later calls do nothing.
	Close(code wire.Code)
	// Discard ends the channel without notifying the backend.
	Discard()
}

// A Flusher writes queued frames to a connection without blocking.
type Flusher interface{ Flush() }

// Downlink is a room's queue of messages to the backend, on a tunnel or flow. Its fields never change.
type Downlink struct {
	tunnel.Downlink
	Conn       Flusher
	MaxMessage int  // the backend's message size limit in bytes, or 0 if unknown
	NoAcks     bool // set for a legacy backend's tunnel; the node then acknowledges messages itself
}

func (l *Downlink) tooBig(payload []byte) bool {
	return l.MaxMessage > 0 && len(payload) > l.MaxMessage
}

// Attempt holds the retry state of one message across calls to Room.Admit.
type Attempt struct {
	Since   time.Time       // when the message started waiting for space
	Refusal *client.Refusal // if not nil, the caller must close the session
	Space   <-chan struct{} // closed when the downlink has space or the lease is renewed; nil if the channel is not ready

	timeout          time.Duration // how long to wait before the next attempt, or 0 for no limit
	isolation        chan struct{} // the semaphore to acquire before the next attempt
	awaitedIsolation chan struct{} // the semaphore that the message has already waited for
}

// Down forwards a client's message to the backend. It blocks while the backend is unreachable or slow, which applies
// backpressure to the client.
func (s *Session) Down(payload []byte) error {
	var a Attempt
	for !s.trySend(payload, &a) {
		if why := a.Refusal; why != nil {
			s.room.Update(func() { s.remove(why) })
			s.closeConnection(why) // close the connection here, because the caller does not know the close code
			return errClosed
		}
		s.Flush()
		s.waitToRetry(&a)
	}
	return nil
}

// trySend locks the room and makes one attempt to send the message. If it returns false, the caller must close the session
// when a.Refusal is set, and otherwise wait and retry.
func (s *Session) trySend(payload []byte, a *Attempt) bool {
	r := s.room
	r.Lock()
	defer r.Unlock()
	downlink := s.channel.Downlink()
	switch {
	case s.closeReason != nil:
		a.Refusal = s.closeReason
	case s.mustWaitForLease(a):
	case downlink != nil && s.usesSDK && s.out.RepeatPending():
		return true // drop the message, because the client is about to resend it
	case downlink != nil && s.progress.Sent < s.lastSuspect && r.row.Native && a.awaitedIsolation != r.route.Isolation():
		a.isolation, a.timeout = r.route.Isolation(), IsolationTimeout
	case r.Admit(downlink, payload, a):
		s.progress.Sent++
		s.channel.Send(s.progress.Sent, payload, false)
		s.unflushed = downlink.Conn
		if downlink.NoAcks && s.usesSDK {
			s.ackDue = s.progress.Sent
		}
		return true
	}
	if s.wake == nil {
		s.wake = make(chan struct{}, 1)
	}
	return false
}

// Admit reports whether a reliable message can be sent on downlink now. If not, the caller must close the session when
// a.Refusal is set, and otherwise wait and retry.
func (r *Room) Admit(downlink *Downlink, payload []byte, a *Attempt) bool {
	stats := &r.env.Stats
	if downlink == nil {
		stats.WaitsForBackend.Add(1)
		a.Since, a.Space = time.Time{}, nil
		return false
	}
	if downlink.tooBig(payload) {
		a.Refusal = Refusal(wire.CodeTooBig)
		return false
	}
	if a.Space = downlink.Admit(len(payload)); a.Space == nil {
		r.stuckSince = time.Time{}
		stats.FramesDown.Add(1)
		return true
	}
	// Limit the wait. The node does not read from a blocked client, so it would never notice a disconnect.
	stats.WaitsForSpace.Add(1)
	now := time.Now()
	a.Since, r.stuckSince = cmp.Or(a.Since, now), cmp.Or(r.stuckSince, now)
	a.timeout = r.env.Config.Hold - min(now.Sub(a.Since), now.Sub(r.stuckSince))
	if a.timeout <= 0 {
		a.Refusal = &client.Refusal{Code: wire.CodeTryLater, Reason: StuckReason, ByBackend: true}
	}
	return false
}

// waitToRetry blocks until the message can be retried. It sends heartbeats meanwhile, because the blocked reader cannot reply to
// the client's heartbeats.
func (s *Session) waitToRetry(a *Attempt) {
	var timeout <-chan time.Time
	if a.timeout > 0 {
		timeout = time.After(a.timeout)
	}
	heartbeat := time.NewTicker(heartbeatInterval)
	defer heartbeat.Stop()
	for {
		select {
		case <-heartbeat.C:
			s.out.Heartbeat()
			continue
		case a.isolation <- struct{}{}:
			s.beginIsolation(a.isolation)
			a.awaitedIsolation = a.isolation
		case <-timeout:
			a.awaitedIsolation = cmp.Or(a.isolation, a.awaitedIsolation)
		case <-a.Space:
		case <-s.wake:
		}
		a.Space, a.isolation, a.timeout = nil, nil, 0
		return
	}
}

// Flush writes the messages that Down has queued, and acknowledges them if the backend uses the legacy protocol.
func (s *Session) Flush() {
	if conn := s.unflushed; conn != nil {
		s.unflushed = nil
		conn.Flush()
	}
	if s.ackDue != 0 {
		s.out.Acked(s.ackDue)
		s.out.Flush()
		s.ackDue = 0
	}
}

// Datagram forwards an unreliable message to the backend without blocking. It drops the message if the channel is not ready
// or the message is too big.
func (s *Session) Datagram(payload []byte) {
	var conn Flusher
	func() {
		s.room.Lock()
		defer s.room.Unlock()
		conn = s.room.SendUnreliable(s.channel, payload)
	}()
	if conn != nil {
		conn.Flush()
	}
}

// SendUnreliable queues an unreliable message and returns the connection to flush. It returns nil if it dropped the message.
func (r *Room) SendUnreliable(ch Channel, payload []byte) Flusher {
	switch downlink := ch.Downlink(); {
	case downlink == nil || !r.env.Lease.Held():
		r.env.Stats.DroppedNotReady.Add(1)
	case downlink.tooBig(payload):
		r.env.Stats.DroppedTooBig.Add(1)
	default:
		ch.Send(0, payload, true)
		r.env.Stats.FramesDown.Add(1)
		return downlink.Conn
	}
	return nil
}

// Deliver queues a backend's message for the client. It does not require the room's lock.
func (s *Session) Deliver(b *Batch, payload []byte, unreliable bool) {
	s.out.Deliver(payload, unreliable)
	b.Add(&s.output)
}

// Acked forwards a backend's acknowledgement to the client. It does not require the room's lock.
func (s *Session) Acked(b *Batch, seq uint64) {
	previous := s.progress.Acked.Load()
	if seq == 0 || seq < previous { // a repeated seq is forwarded, because a resent message must be acknowledged again
		return
	}
	s.progress.Acked.Store(seq)
	if seq > previous && s.isolation.Load() != nil {
		s.endIsolation()
	}
	s.out.Acked(seq)
	b.Add(&s.output)
}

// ToUser queues a message for each session of a user, and reports whether the user has any sessions.
func (r *Room) ToUser(b *Batch, user, payload []byte) bool {
	head := r.users[string(user)]
	for s := head; s != nil; s = s.next {
		s.Deliver(b, payload, false)
	}
	return head != nil
}

// ToAll queues a message for every accepted session, skipping the session with channel number except. It returns the number
// of recipients.
func (r *Room) ToAll(b *Batch, except uint32, payload []byte, unreliable bool) (n int) {
	var shared *pipe.Shared
	if len(payload) >= minSharedSize && len(r.sessions) > 1 {
		shared = r.env.Memory.Share(r.App.Hash(), payload)
		defer shared.Release()
	}
	for _, s := range r.sessions {
		if !s.accepted || s.Info.Channel == except {
			continue
		}
		if shared != nil {
			s.out.DeliverShared(shared, unreliable)
		} else {
			s.out.Deliver(payload, unreliable)
		}
		b.Add(&s.output)
		n++
	}
	return n
}

// Output is a connection that a Batch flushes.
type Output struct {
	To Flusher
	// Throttle, if set, is called after the flush and can block to slow the backend down. It returns the deadline for the
	// next output's Throttle, so all outputs share one timeout.
	Throttle func(deadline time.Time) time.Time

	dirty atomic.Bool // the output is already in a Batch and awaits a flush
}

// Batch collects the outputs that have queued messages, so that each is flushed once. A Batch belongs to the reader of one
// tunnel or flow, and is not safe for concurrent use.
type Batch struct {
	Env *env.Env

	outputs           []*Output
	hasLargeBroadcast bool          // the batch contains a broadcast to more than InlineFlushes recipients
	background        chan struct{} // closed when all background flushes have finished; nil if there are none
	readAhead         int           // bytes delivered since the background flushes started
}

// Add marks an output for the next Flush.
func (b *Batch) Add(o *Output) {
	if !o.dirty.Swap(true) {
		b.outputs = append(b.outputs, o)
	}
}

// RecordDelivery records that a message was queued for the given number of recipients.
func (b *Batch) RecordDelivery(payload []byte, recipients int) {
	b.readAhead += len(payload)
	b.hasLargeBroadcast = b.hasLargeBroadcast || recipients > InlineFlushes
	b.Env.Stats.FramesUp.Add(uint64(recipients))
}

// Flush flushes all outputs. After a large broadcast, it flushes the first InlineFlushes outputs itself and the rest in the
// background. It blocks while the node has no lease. The caller must hold no lock.
func (b *Batch) Flush() {
	if len(b.outputs) > 0 && !b.Env.AwaitLease() {
		return
	}
	if b.background != nil {
		b.limitReadAhead()
	}
	inline := b.outputs
	if b.hasLargeBroadcast && len(inline) > InlineFlushes {
		b.flushInBackground(slices.Clone(inline[InlineFlushes:]))
		inline = inline[:InlineFlushes]
	}
	flushOutputs(inline, time.Time{})
	clear(b.outputs)
	b.outputs, b.hasLargeBroadcast = b.outputs[:0], false
}

// limitReadAhead blocks until the background flushes finish, if the batch has delivered MaxReadAhead bytes since they
// started.
func (b *Batch) limitReadAhead() {
	if b.readAhead >= MaxReadAhead {
		select {
		case <-b.background:
		case <-b.Env.Done():
		}
	}
	select {
	case <-b.background:
		b.background = nil
	default:
	}
}

// flushInBackground flushes outputs in a new goroutine, after the previous background flush has finished.
func (b *Batch) flushInBackground(outputs []*Output) {
	previous, done := b.background, make(chan struct{})
	b.background = done
	if previous == nil {
		b.readAhead = 0
	}
	b.Env.Go(func(context.Context) {
		defer close(done)
		if previous != nil {
			<-previous
		}
		var deadline time.Time
		for chunk := range slices.Chunk(outputs, InlineFlushes) {
			deadline = flushOutputs(chunk, deadline)
			pipe.Yield()
		}
	})
}

func flushOutputs(outputs []*Output, deadline time.Time) time.Time {
	for _, o := range outputs {
		o.dirty.Store(false) // clear before flushing, so that a concurrent delivery causes another flush
		o.To.Flush()
	}
	for _, o := range outputs {
		if o.Throttle != nil {
			deadline = o.Throttle(deadline)
		}
	}
	return deadline
}

// Channels maps the channel numbers of one tunnel or flow to values. It is safe for concurrent use.
type Channels[T any] struct {
	mu   sync.Mutex
	last uint32
	open map[uint32]*T
}

// Add stores v under an unused, nonzero channel number and returns the number. If v is nil, Add only allocates a number.
func (c *Channels[T]) Add(v *T) uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	for c.last == 0 || c.open[c.last] != nil {
		c.last++
	}
	if c.open == nil {
		c.open = make(map[uint32]*T)
	}
	if v != nil {
		c.open[c.last] = v
	}
	return c.last
}

// Remove frees a channel number.
func (c *Channels[T]) Remove(n uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, n)
}

// Get returns the value stored under channel number n, or nil.
func (c *Channels[T]) Get(n uint32) *T {
	c.mu.Lock()
	v := c.open[n]
	c.mu.Unlock()
	return v
}
