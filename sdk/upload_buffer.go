package sdk

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file buffers the bytes of streamed request bodies that no handler has read yet, and limits their total memory in a backend.

const (
	// maxUploadMemory limits the total bytes in the buffers of a backend's uploads. That fits about 500 initial flow control windows.
	maxUploadMemory = 256 << 20
	uploadBlockSize = wire.MaxFragment
)

type uploadBlock struct {
	data []byte
	next *uploadBlock
}

var uploadBlocks = sync.Pool{New: func() any { return &uploadBlock{data: make([]byte, 0, uploadBlockSize)} }}

// uploadBuffer is a queue of an upload's unread bytes, in a list of pooled blocks that count towards the backend's memory for uploads. It
// uses no memory while it is empty.
type uploadBuffer struct {
	memory      *atomic.Int64 // of all buffers of the backend
	first, last *uploadBlock
	offset      int       // of the next byte in first
	idleSince   time.Time // the last read, or the arrival of the oldest byte if that is later
}

func (b *uploadBuffer) isEmpty() bool { return b.first == nil }

func (b *uploadBuffer) write(p []byte) {
	for len(p) > 0 {
		if b.isEmpty() || len(b.last.data) == uploadBlockSize {
			b.addBlock()
		}
		n := min(len(p), uploadBlockSize-len(b.last.data))
		b.last.data = append(b.last.data, p[:n]...)
		p = p[n:]
	}
}

// read fills p with the oldest buffered bytes of an upload, and removes them from the buffer, which must have enough.
func (b *uploadBuffer) read(p []byte) {
	b.idleSince = time.Now()
	for len(p) > 0 {
		n := copy(p, b.first.data[b.offset:])
		p = p[n:]
		b.offset += n
		if b.offset == len(b.first.data) {
			b.removeBlock()
		}
	}
}

func (b *uploadBuffer) discard() {
	for !b.isEmpty() {
		b.removeBlock()
	}
}

func (b *uploadBuffer) addBlock() {
	block := uploadBlocks.Get().(*uploadBlock)
	b.memory.Add(uploadBlockSize)
	if b.isEmpty() {
		b.first = block
		b.idleSince = time.Now()
	} else {
		b.last.next = block
	}
	b.last = block
}

func (b *uploadBuffer) removeBlock() {
	block := b.first
	b.first = block.next
	b.offset = 0
	if b.isEmpty() {
		b.last = nil
	}
	*block = uploadBlock{data: block.data[:0]}
	b.memory.Add(-uploadBlockSize)
	uploadBlocks.Put(block)
}

// uploadBudget holds a backend's open uploads and the total memory of their buffers, so that it can end some above maxUploadMemory.
type uploadBudget struct {
	memory atomic.Int64
	open   sync.Map // set of *upload
}

// enforce ends the requests whose uploads have not been read for the longest time, each with a warning, until the buffers of the others
// fit into maxUploadMemory. The caller holds no lock.
func (b *uploadBudget) enforce() {
	for b.memory.Load() > maxUploadMemory {
		u := b.longestIdle()
		if u == nil {
			return
		}
		u.exchange.att.b.warnings.Warn("ending a stalled upload, because unread uploads hold 256 MiB; check that the server reads request bodies")
		u.exchange.end(wire.CodeInternal)
	}
}

// longestIdle returns the upload whose buffered bytes have waited longest for a read, or nil if all buffers are empty.
func (b *uploadBudget) longestIdle() (longest *upload) {
	var since time.Time
	for key := range b.open.Range {
		u := key.(*upload)
		u.mu.Lock()
		if !u.buffer.isEmpty() && (longest == nil || u.buffer.idleSince.Before(since)) {
			longest = u
			since = u.buffer.idleSince
		}
		u.mu.Unlock()
	}
	return longest
}
