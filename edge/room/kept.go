package room

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

// This file keeps the messages of a client without an SDK, so that the node can resend them to the backend.

const (
	// MaxKept is the most unacknowledged bytes that the node keeps for one client, except that a single larger message is kept whole.
	MaxKept = 1 << 20
	// unchargedSize is the capacity up to which a buffer is exempt from the memory budget.
	unchargedSize = 4 << 10
	lengthSize    = 4
)

// keptMessages keeps consecutive messages until the backend acknowledges them, and queues those that the node resends. The methods
// for a resend require the room's lock, and the others are safe for concurrent use.
type keptMessages struct {
	out entrance.Out // charged for the buffer; never changes

	mu          sync.Mutex
	buf         []byte // pooled, and nil while empty; buf[head:] has each message after its length
	head        int    // offset of the oldest message
	first, next uint64 // sequence numbers of the oldest message and of the next one

	// The room's lock guards these fields.
	queue    [][]byte      // copies of the messages that await their resend
	finished chan struct{} // closed by endResend; nil unless a resend is running
}

// add keeps a copy of message seq, and drops the oldest messages to stay within MaxKept bytes. If seq does not follow the last message, it
// drops all earlier ones.
func (k *keptMessages) add(seq uint64, payload []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if seq != k.next {
		k.head = len(k.buf)
		k.first = seq
	}

	size := lengthSize + len(payload)
	for k.head < len(k.buf) && len(k.buf)-k.head+size > MaxKept {
		k.dropOldest()
	}

	if rest := k.buf[k.head:]; cap(k.buf)-len(k.buf) < size {
		k.setBuffer(append(memory.TakeBuffer(2*len(rest)+size), rest...))
	}
	k.buf = append(binary.BigEndian.AppendUint32(k.buf, uint32(len(payload))), payload...)
	k.next = seq + 1
}

// dropThrough frees the messages up to seq.
func (k *keptMessages) dropThrough(seq uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if seq >= k.next-1 {
		k.setBuffer(nil)
		k.first = k.next
	}
	for k.head < len(k.buf) && k.first <= seq {
		k.dropOldest()
	}
}

func (k *keptMessages) dropOldest() {
	k.head += lengthSize + int(binary.BigEndian.Uint32(k.buf[k.head:]))
	k.first++
}

func (k *keptMessages) setBuffer(buf []byte) {
	if change := max(cap(buf), unchargedSize) - max(cap(k.buf), unchargedSize); change != 0 {
		k.out.Charge(change)
	}
	memory.ReturnBuffer(k.buf)
	k.buf = buf
	k.head = 0
}

// copyFrom returns copies of the kept messages from sequence number seq on. It returns false if that message was dropped, or if seq lies
// beyond the next message.
func (k *keptMessages) copyFrom(seq uint64) (messages [][]byte, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if seq < k.first || seq > k.next {
		return nil, false
	}

	for rest := bytes.Clone(k.buf[k.head:]); len(rest) > 0; {
		end := lengthSize + int(binary.BigEndian.Uint32(rest))
		messages = append(messages, rest[lengthSize:end])
		rest = rest[end:]
	}
	return messages[seq-k.first:], true
}

// beginResend marks a resend as running, queues the messages from sequence number first on, and returns their count. They replace whatever
// a running resend still had queued. If message first was dropped, it only empties the queue and returns false.
func (k *keptMessages) beginResend(first uint64) (count int, ok bool) {
	k.queue, ok = k.copyFrom(first)
	if ok && k.finished == nil {
		k.finished = make(chan struct{})
	}
	return len(k.queue), ok
}

// resendDone returns a channel that is closed at the end of the running resend, or nil if there is none. k may be nil.
func (k *keptMessages) resendDone() <-chan struct{} {
	if k == nil {
		return nil
	}
	return k.finished
}

// nextToResend returns the first queued message, or false if there is none. The message stays queued until the method resent is called.
func (k *keptMessages) nextToResend() (message []byte, ok bool) {
	if len(k.queue) == 0 {
		return nil, false
	}
	return k.queue[0], true
}

func (k *keptMessages) resent() { k.queue = k.queue[1:] }

func (k *keptMessages) endResend() {
	close(k.finished)
	k.queue = nil
	k.finished = nil
}
