package pipe

import (
	"sync"
	"time"
)

const (
	// pieceSize is the maximum size of one write from a backlog. It leaves space for TLS overhead in a 64 KiB buffer.
	pieceSize = 63 << 10
	// backlogSize approximates the memory that an empty backlog uses, in bytes.
	backlogSize = 1 << 10
	// largeMessage is the size above which the peer gets extra time to read a message.
	largeMessage = 64 << 10
	// slowestRate is the lowest rate at which a peer may read large messages, in bytes per second.
	slowestRate = 16 << 10
)

// backlog holds a Writer's unsent bytes and its references to shared messages. Each batch consists of a buffer of copied
// bytes, and a list of shared pieces to insert at given offsets in that buffer.
type backlog struct {
	gathered []insert // shared pieces for the next batch, with offsets into Writer.buf
	sealed   int      // number of leading entries in gathered that are sent before any byte of Writer.buf

	// These fields describe the batch that is being written.
	own      []byte
	at       int // offset of the first unwritten byte in own
	ins      []insert
	next     int // index in ins of the next piece to write
	released int // number of inserts already released
	left     int // bytes still to be written

	charged  int // bytes that the Conn's Budget was charged for this backlog
	due      int // bytes that the peer must read before the deadline
	deadline time.Time
}

// insert is a piece of a shared message, to be written at offset at of the batch's buffer.
type insert struct {
	at  int
	p   []byte
	msg *Shared
}

var backlogs = sync.Pool{New: func() any { return new(backlog) }}

// begin starts the next batch, which consists of buf and the shared pieces in l.gathered.
func (l *backlog) begin(buf []byte) {
	l.finish()
	l.own, l.left = buf, len(buf)
	l.ins, l.gathered, l.sealed = l.gathered, l.ins, 0
	for i := range l.ins {
		l.left += len(l.ins[i].p)
	}
}

// seal moves the Writer's buffer into l.gathered, so that the Writer can start a new buffer. m must wrap the old buffer.
// Sealing avoids copying a slow peer's bytes into ever larger buffers.
func (l *backlog) seal(m *Shared) {
	inner := append([]insert(nil), l.gathered[l.sealed:]...)
	l.gathered = l.gathered[:l.sealed]
	from := 0
	own := func(to int) {
		if to > from {
			m.refs.Add(1)
			l.gathered = append(l.gathered, insert{0, m.b[from:to], m})
			from = to
		}
	}
	for _, in := range inner {
		own(in.at)
		in.at = 0
		l.gathered = append(l.gathered, in)
	}
	own(len(m.b))
	l.sealed = len(l.gathered)
	m.Release()
}

// finish releases the memory of the current batch.
func (l *backlog) finish() {
	release(l.ins[l.released:])
	ReturnBuffer(l.own)
	l.own, l.ins, l.at, l.next, l.released, l.left = nil, l.ins[:0], 0, 0, 0, 0
}

func release(ins []insert) {
	for i := range ins {
		ins[i].msg.Release()
		ins[i] = insert{}
	}
}

// span returns the next contiguous bytes of the batch.
func (l *backlog) span() []byte {
	switch {
	case l.next == len(l.ins):
		return l.own[l.at:]
	case l.at < l.ins[l.next].at:
		return l.own[l.at:l.ins[l.next].at]
	}
	return l.ins[l.next].p
}

func (l *backlog) advance(n int) {
	l.left -= n
	l.due -= n
	if l.next == len(l.ins) || l.at < l.ins[l.next].at {
		l.at += n
		return
	}
	in := &l.ins[l.next]
	if in.p = in.p[n:]; len(in.p) == 0 {
		l.next++
	}
}

// piece removes the next bytes to write from the batch and returns them. If copied is true, p combines several small spans,
// and the caller must pass p to ReturnBuffer. Otherwise p is valid until the next call.
func (l *backlog) piece() (p []byte, copied bool) {
	release(l.ins[l.released:l.next])
	l.released = l.next
	if s := l.span(); len(s) >= pieceSize/2 || len(s) == l.left {
		p = s[:min(len(s), pieceSize)]
		l.advance(len(p))
		return p, false
	}
	p = TakeBuffer(min(l.left, pieceSize))
	for l.left > 0 && len(p) < pieceSize {
		s := l.span()
		n := min(len(s), pieceSize-len(p))
		p = append(p, s[:n]...)
		l.advance(n)
	}
	return p, true
}

// overdue reports whether the peer missed the deadline for its pending bytes. Once the peer has read them, overdue sets a
// new deadline for the bytes pending now. Large messages extend that deadline.
func (l *backlog) overdue(pending int, allowed time.Duration) bool {
	now := time.Now()
	if l.due > 0 {
		return now.After(l.deadline)
	}
	large := 0
	for _, list := range [][]insert{l.ins[l.next:], l.gathered} {
		for i := range list {
			if len(list[i].msg.b) > largeMessage {
				large += len(list[i].p)
			}
		}
	}
	l.due = pending
	l.deadline = now.Add(allowed + time.Duration(large)*time.Second/slowestRate)
	return false
}
