package request

import (
	"cmp"
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/wire"
)

// maxInbox is the number of queued response bytes above which the backend counts as breaking the protocol. It exceeds what a backend can
// queue within wire.MaxWindow, or within wire.ResponseWindow in messages of one byte.
const maxInbox = 8 * wire.ResponseWindow

// RefusalBadResponse ends an attempt whose backend has broken the protocol. It is read-only.
var RefusalBadResponse = &entrance.Refusal{Code: wire.CodeProtocol, Reason: "The backend's response is malformed", ByBackend: true}

// inbox is the entrance.Responder of one attempt. It queues the backend's messages for the request's handler, because the reader of a
// tunnel or a link must never wait for a client.
type inbox struct {
	conn       memory.Charger // large buffers are charged to it
	changed    chan struct{}  // wakes the handler after Flush or End
	acked      atomic.Uint64  // the last message of the request's body that the backend has read
	ackArrived chan struct{}  // wakes the upload when acked has risen

	mu    sync.Mutex        // guards the fields below
	queue messageQueue      // the messages that the handler has yet to take; at most one beyond maxInbox
	ended *entrance.Refusal // the first cause of the end, after which no message is queued; nil before
}

// messageQueue is a pooled buffer in which each message is preceded by its length in 4 bytes.
type messageQueue []byte

func (q messageQueue) all(yield func(message []byte) bool) {
	for len(q) > 0 {
		end := 4 + binary.BigEndian.Uint32(q)
		if !yield(q[4:end]) {
			return
		}
		q = q[end:]
	}
}

func (q messageQueue) chargedSize() int {
	if cap(q) <= maxUncharged {
		return 0
	}
	return cap(q)
}

func newInbox(conn memory.Charger) *inbox {
	return &inbox{conn: conn, changed: make(chan struct{}, 1), ackArrived: make(chan struct{}, 1)}
}

func (in *inbox) Deliver(message []byte) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.ended == nil && len(in.queue) > maxInbox {
		in.ended = RefusalBadResponse
	}
	if in.ended != nil {
		return
	}

	before := in.queue.chargedSize()
	in.queue = binary.BigEndian.AppendUint32(memory.Grow(in.queue, 4+len(message)), uint32(len(message)))
	in.queue = append(in.queue, message...)
	in.conn.Charge(in.queue.chargedSize() - before)
}

func (in *inbox) Flush() { chans.Wake(in.changed) }

func (in *inbox) Acked(seq uint64) {
	if seq > in.acked.Load() {
		in.acked.Store(seq)
		chans.Wake(in.ackArrived)
	}
}

func (in *inbox) End(why *entrance.Refusal) {
	in.mu.Lock()
	in.ended = cmp.Or(in.ended, why)
	in.mu.Unlock()
	in.Flush()
}

// take empties the inbox and returns its messages, which the caller must recycle. If ended is not nil, it says why the attempt has ended,
// and the messages are the last ones.
func (in *inbox) take() (queue messageQueue, ended *entrance.Refusal) {
	in.mu.Lock()
	defer in.mu.Unlock()
	queue = in.queue
	in.queue = nil
	return queue, in.ended
}

func (in *inbox) recycle(queue messageQueue) {
	in.conn.Charge(-queue.chargedSize())
	memory.ReturnBuffer(queue)
}

// close ends the inbox and frees its queued messages. Later messages are dropped.
func (in *inbox) close() {
	in.End(refusalGone)
	queue, _ := in.take()
	in.recycle(queue)
}
