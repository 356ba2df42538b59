package pipe

import (
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

const (
	// pieceSize is the maximum size of one write from a backlog. It leaves space for TLS overhead in a 64 KiB buffer.
	pieceSize = 63 << 10
	// backlogOverhead approximates the memory that an empty backlog uses, in bytes.
	backlogOverhead = 1 << 10
	// largeMessage is the size in bytes above which the peer gets extra time to read a message.
	largeMessage = 64 << 10
	// minReadRate is the read rate, in bytes per second, assumed when extending the deadline for large messages.
	minReadRate = 16 << 10
)

// backlog keeps a Writer's unsent bytes and its references to shared messages. Each batch consists of a buffer of copied
// bytes, and a list of shared pieces to insert at given offsets in that buffer. The Writer's lock guards it.
type backlog struct {
	nextInserts []insert // shared pieces for the next batch; their offsets refer to Writer.buf
	sealed      int      // nextInserts[:sealed] precede all bytes of Writer.buf

	// These fields describe the batch that is being written.
	buf       []byte   // its copied bytes, in a pooled buffer, or nil
	offset    int      // offset of the first unwritten byte in buf
	inserts   []insert // its shared pieces, ordered by offset
	next      int      // index of the next insert to write
	released  int      // number of inserts already released
	remaining int      // bytes still to be written

	charged  int       // bytes charged to the budget for this backlog
	bytesDue int       // bytes that the peer must read before the deadline
	deadline time.Time // counts only while bytesDue is positive
}

// insert is a piece of a shared message, together with its position in the batch's buffer, a reference to that message, and an optional
// Encoder.
type insert struct {
	offset int            // the piece precedes this byte of the buffer
	p      []byte         // the unwritten part of the piece
	msg    *memory.Shared // contains p; the insert has one reference
	encode Encoder        // nil if p is written as it is
}

var backlogPool = sync.Pool{New: func() any { return new(backlog) }}

// startBatch releases the current batch, starts a new one from buf and the shared pieces in l.nextInserts, and sums up its bytes.
func (l *backlog) startBatch(buf []byte) {
	l.releaseBatch()
	l.buf = buf
	l.remaining = len(buf)
	l.inserts, l.nextInserts = l.nextInserts, l.inserts
	l.sealed = 0
	for i := range l.inserts {
		l.remaining += len(l.inserts[i].p)
	}
}

// seal moves the Writer's buffer into l.nextInserts, as pieces between the shared pieces that are already there, so that the Writer can
// start a new buffer. m must wrap the old buffer, and seal takes over the caller's reference to it. Sealing avoids copying a slow peer's
// bytes into ever larger buffers.
func (l *backlog) seal(m *memory.Shared) {
	inner := append([]insert(nil), l.nextInserts[l.sealed:]...)
	l.nextInserts = l.nextInserts[:l.sealed]
	from := 0
	own := func(to int) {
		if to > from {
			m.Retain()
			l.nextInserts = append(l.nextInserts, insert{p: m.Bytes()[from:to], msg: m})
			from = to
		}
	}

	for _, in := range inner {
		own(in.offset)
		in.offset = 0
		l.nextInserts = append(l.nextInserts, in)
	}

	own(len(m.Bytes()))
	l.sealed = len(l.nextInserts)
	m.Release()
}

func (l *backlog) releaseBatch() {
	releaseInserts(l.inserts[l.released:])
	memory.ReturnBuffer(l.buf)
	l.buf = nil
	l.inserts = l.inserts[:0]
	l.offset = 0
	l.next = 0
	l.released = 0
	l.remaining = 0
}

func releaseInserts(ins []insert) {
	for i := range ins {
		ins[i].msg.Release()
		ins[i] = insert{}
	}
}

// peekSpan returns the next contiguous bytes of the batch without consuming them: either copied bytes, or the rest of a shared piece.
func (l *backlog) peekSpan() []byte {
	switch {
	case l.next == len(l.inserts):
		return l.buf[l.offset:]
	case l.offset < l.inserts[l.next].offset:
		return l.buf[l.offset:l.inserts[l.next].offset]
	}
	return l.inserts[l.next].p
}

func (l *backlog) advance(n int) {
	l.remaining -= n
	l.bytesDue -= n
	if l.next == len(l.inserts) || l.offset < l.inserts[l.next].offset {
		l.offset += n
		return
	}
	in := &l.inserts[l.next]
	in.p = in.p[n:]
	if len(in.p) == 0 {
		l.next++
	}
}

// takePiece removes up to pieceSize next bytes from the batch and returns them, after releasing the shared pieces that were already
// written. If copied is true, p combines several small spans, and the caller must pass p to ReturnBuffer. Otherwise p is valid until the
// next call.
func (l *backlog) takePiece() (p []byte, copied bool) {
	releaseInserts(l.inserts[l.released:l.next])
	l.released = l.next
	if s := l.peekSpan(); len(s) >= pieceSize/2 || len(s) == l.remaining || l.nextEncoder() != nil {
		p = s[:min(len(s), pieceSize)]
		l.advance(len(p))
		return p, false
	}

	p = memory.TakeBuffer(min(l.remaining, pieceSize))
	for l.remaining > 0 && len(p) < pieceSize && l.nextEncoder() == nil {
		s := l.peekSpan()
		n := min(len(s), pieceSize-len(p))
		p = append(p, s[:n]...)
		l.advance(n)
	}
	return p, true
}

// checkOverdue reports whether the peer has missed its deadline for reading the backlog. If the peer has read all bytes that were due, it
// returns false and starts a new deadline for the pending bytes: the allowed time, plus the time to read large messages at minReadRate.
func (l *backlog) checkOverdue(pending int, allowed time.Duration) bool {
	now := time.Now()
	if l.bytesDue > 0 {
		return now.After(l.deadline)
	}

	large := 0
	for _, list := range [][]insert{l.inserts[l.next:], l.nextInserts} {
		for i := range list {
			if len(list[i].msg.Bytes()) > largeMessage {
				large += len(list[i].p)
			}
		}
	}

	l.bytesDue = pending
	l.deadline = now.Add(allowed + time.Duration(large)*time.Second/minReadRate)
	return false
}
