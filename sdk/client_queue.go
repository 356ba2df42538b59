package sdk

import (
	"context"
	"sync"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	defaultKeep = 1 << 20
	// sentSpace is how many bytes a client's send buffer has beyond ClientConfig.Keep, for messages that are sent but not acknowledged.
	sentSpace = 32 << 20
	// messageOverhead is the number of bytes that each message uses in the send buffer in addition to its payload.
	messageOverhead = 64
	// writeBatch is the target size of a write in bytes. Messages are not split across batches, so a batch can be larger.
	writeBatch = 64 << 10
)

// sendQueue is a client's send buffer. It numbers the reliable messages, and keeps them across connections until the backend has
// acknowledged them. It is safe for concurrent use after init.
type sendQueue struct {
	keep int // the limit of unsentBytes, which only a lone message may exceed; never changes

	mu           sync.Mutex       // guards the fields below; taken after silenceWatch.mu, and before outbox.mu
	pending      []pendingMessage // oldest first, with consecutive numbers that end at seq
	pendingBytes int              // size of pending, including messageOverhead; at most keep + sentSpace
	nextUnsent   int              // index of the first pending message that this connection has not sent; 0 while disconnected
	seq          uint64           // number of the last added message; the first is 1
	lastSent     uint64           // number of the last message that any connection has sent; never falls
	unsentBytes  int              // the part of pendingBytes after lastSent
	completed    uint64           // number of the last message that was acknowledged or reported lost, which may still be pending
	awaited      uint64           // number of the last message that flush has waited for
	announced    uint64           // the first message that a connection in its handshake or trial expects, or 0 if there is none
	out          *outbox          // of the current connection; nil while disconnected
	stopped      bool             // Run has returned, and pending stays empty
	flushed      sync.Cond        // wakes flush when completed or stopped changes
}

// pendingMessage is an outgoing message that the backend has not acknowledged yet, with its sequence number.
type pendingMessage struct {
	seq  uint64
	data []byte // the queue's own copy
}

func (m *pendingMessage) size() int { return len(m.data) + messageOverhead }

func (q *sendQueue) init(keep int) {
	q.keep = keep
	q.flushed.L = &q.mu
}

// add gives a copy of data the next sequence number, queues it and wakes the connection's writer. It returns ErrGone if the queue has
// stopped, and ErrFull if the message does not fit.
func (q *sendQueue) add(data []byte) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped {
		return ErrGone
	}

	size := len(data) + messageOverhead
	if q.unsentBytes > 0 && q.unsentBytes+size > q.keep || q.pendingBytes+size-sentSpace > q.keep {
		return ErrFull
	}

	q.seq++
	q.pending = append(q.pending, pendingMessage{q.seq, append([]byte(nil), data...)})
	q.pendingBytes += size
	q.unsentBytes += size
	if q.out != nil {
		q.out.wake()
	}
	return nil
}

// sendUnreliable passes data to the current connection, and drops it if there is none. It returns ErrGone if the queue has stopped.
func (q *sendQueue) sendUnreliable(data []byte) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped {
		return ErrGone
	}
	if q.out != nil {
		q.out.sendUnreliable(data)
	}
	return nil
}

// appendUnsent appends the messages that this connection has not sent to b, whole and as Data frames, until b has about writeBatch bytes.
// It counts them as sent, but keeps them pending.
func (q *sendQueue) appendUnsent(b []byte) []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.nextUnsent < len(q.pending) && len(b) < writeBatch {
		m := &q.pending[q.nextUnsent]
		b = appendMessage(b, m)
		q.markSent(m)
		q.nextUnsent++
	}
	return b
}

// appendMessage appends m to b as one Data frame, or as several fragments if it is larger than wire.MaxFragment.
func appendMessage(b []byte, m *pendingMessage) []byte {
	f := wire.Frame{Type: wire.Data, Seq: m.seq, Payload: m.data}
	if len(m.data) <= wire.MaxFragment {
		return wire.AppendFrame(b, &f)
	}

	f.Flags = wire.More
	f.Size = uint32(len(m.data))
	rest := m.data
	for len(rest) > wire.MaxFragment {
		f.Payload = rest[:wire.MaxFragment]
		rest = rest[wire.MaxFragment:]
		b = wire.AppendFrame(b, &f)
		f.Flags |= wire.Cont
	}

	f.Flags &^= wire.More
	f.Payload = rest
	return wire.AppendFrame(b, &f)
}

// largestSent returns the payload size of the largest pending message that this connection has sent, or 0 if there is none.
func (q *sendQueue) largestSent() (size int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, m := range q.pending[:q.nextUnsent] {
		size = max(size, len(m.data))
	}
	return size
}

// acknowledge marks the messages up to seq as completed, wakes flush, and drops those that this connection has sent. Messages that still
// await a resend stay queued, because the node requires consecutive sequence numbers. While messages are announced to a new connection,
// acknowledge drops none.
func (q *sendQueue) acknowledge(seq uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.announced == 0 {
		q.dropOldest(q.countUpTo(seq, q.nextUnsent))
	}
	q.markCompleted(seq)
}

// resendFrom queues message seq and all later messages for resending, and wakes the connection's writer. It returns false and does nothing
// if message seq is no longer pending.
func (q *sendQueue) resendFrom(seq uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if seq < q.firstSeq() {
		return false
	}
	q.nextUnsent = q.countUpTo(seq-1, len(q.pending))
	if q.out != nil {
		q.out.wake()
	}
	return true
}

// flush asks the backend for an acknowledgement, and waits until the messages added so far are completed, which means acknowledged or
// reported lost. It returns ErrGone if the queue stops first, and ctx's error if ctx ends first.
func (q *sendQueue) flush(ctx context.Context) error {
	// A sync.Cond cannot wait for a context, so wake the loop below when ctx ends. The lock keeps that wake-up from being missed.
	stop := context.AfterFunc(ctx, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.flushed.Broadcast()
	})
	defer stop()

	q.mu.Lock()
	last := q.seq
	q.awaited = last
	q.mu.Unlock()
	q.askForAck()

	q.mu.Lock()
	defer q.mu.Unlock()
	for q.completed < last {
		if q.stopped {
			return ErrGone
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		q.flushed.Wait()
	}
	return nil
}

// askForAck tells the backend in a heartbeat that the client waits for the acknowledgement of q.awaited, so that the backend commits
// despite SaveEvery. It does nothing without a connection, or once that message is completed. Each new connection and each heartbeat
// repeats the call, because the room may have moved.
func (q *sendQueue) askForAck() {
	q.mu.Lock()
	out := q.out
	awaited := q.awaited
	isPending := q.completed < awaited
	q.mu.Unlock()
	if out != nil && isPending {
		out.sendControl(&wire.Frame{Type: wire.Heartbeat, Index: awaited})
	}
}

// outstanding returns the number of the last message, and how many messages are neither acknowledged nor reported lost.
func (q *sendQueue) outstanding() (last uint64, count int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.seq, len(q.pending) - q.countUpTo(q.completed, len(q.pending))
}

// announce returns the number of the first message that a new connection will send: the oldest pending one, or else the next one. The queue
// keeps the messages from there on until startAt or withdraw, even if the current connection acknowledges them.
func (q *sendQueue) announce() uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.announced = q.firstSeq()
	return q.announced
}

// isAnnounced reports whether the queue still keeps the messages that announce has promised to a new connection.
func (q *sendQueue) isAnnounced() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.announced != 0
}

// withdraw undoes announce, so the queue no longer keeps acknowledged messages for a new connection.
func (q *sendQueue) withdraw() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.announced = 0
}

// dropCompleted drops the acknowledged messages that the queue has kept only because announce had promised them to a new connection.
func (q *sendQueue) dropCompleted() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dropOldest(q.countUpTo(q.completed, q.nextUnsent))
}

// attach records the outbox of a new connection, which the queue then wakes for new messages and uses for unreliable ones.
func (q *sendQueue) attach(out *outbox) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.out = out
}

// attached returns the outbox of the current connection, or nil.
func (q *sendQueue) attached() *outbox {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.out
}

// startAt makes a new connection begin at message seq. It undoes announce, drops the messages before seq and marks them as completed,
// and queues the rest for sending.
func (q *sendQueue) startAt(seq uint64) {
	q.mu.Lock()
	q.announced = 0
	q.dropOldest(q.countUpTo(seq-1, len(q.pending)))
	q.markCompleted(seq - 1)
	q.mu.Unlock()
	q.resendFrom(seq)
}

// detach removes the outbox of the ended connection, and marks all pending messages as unsent, so that the next connection resends them.
func (q *sendQueue) detach() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.out = nil
	q.nextUnsent = 0
}

// stop makes the queue refuse new messages, drops the pending ones and wakes flush. It returns how many of the dropped messages were
// neither acknowledged nor reported lost.
func (q *sendQueue) stop() (lost int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped = true
	lost = len(q.pending) - q.countUpTo(q.completed, len(q.pending))
	q.pending = nil
	q.pendingBytes = 0
	q.nextUnsent = 0
	q.flushed.Broadcast()
	return lost
}

// markCompleted raises q.completed, the last message that is acknowledged or reported lost, to seq, and wakes flush. The caller holds q.mu.
func (q *sendQueue) markCompleted(seq uint64) {
	q.completed = max(q.completed, seq)
	q.flushed.Broadcast()
}

// markSent raises q.lastSent to m and subtracts m's size from q.unsentBytes, unless m was sent before. It is called when m has been sent,
// or no longer needs to be. The caller holds q.mu.
func (q *sendQueue) markSent(m *pendingMessage) {
	if m.seq > q.lastSent {
		q.lastSent = m.seq
		q.unsentBytes -= m.size()
	}
}

// dropOldest removes the first n pending messages, and adjusts the byte counts and q.nextUnsent to that. The caller holds q.mu.
func (q *sendQueue) dropOldest(n int) {
	for i := range n {
		q.markSent(&q.pending[i])
		q.pendingBytes -= q.pending[i].size()
		q.pending[i] = pendingMessage{}
	}
	q.pending = q.pending[n:]
	q.nextUnsent = max(q.nextUnsent-n, 0)
}

// countUpTo counts the messages in q.pending[:limit] whose sequence number is at most seq. The caller holds q.mu.
func (q *sendQueue) countUpTo(seq uint64, limit int) (n int) {
	for n < limit && q.pending[n].seq <= seq {
		n++
	}
	return n
}

// firstSeq returns the number of the oldest pending message, or of the next message if none is pending. The caller holds q.mu.
func (q *sendQueue) firstSeq() uint64 {
	if len(q.pending) > 0 {
		return q.pending[0].seq
	}
	return q.seq + 1
}
