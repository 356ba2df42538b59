package udpport

import (
	"slices"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

const (
	// maxUnread is the maximum number of bytes that the receiver buffers past the read position.
	maxUnread = 128 << 10
	// maxAhead limits how far past the first missing byte the receiver buffers data. It equals a client's maximum window.
	maxAhead = 64 << 10
	// maxSpans is the maximum number of out-of-order ranges that the receiver buffers.
	maxSpans = 32
)

// span is the range of stream offsets [from, to).
type span struct{ from, to uint64 }

// receiver reassembles the peer's stream from segments that may arrive out of order, and buffers the bytes until they are read.
type receiver struct {
	read       uint64 // offset of the first unread byte
	next       uint64 // offset of the first missing byte
	buf        []byte // pooled buffer that starts at offset read
	outOfOrder []span // received ranges after next, sorted and disjoint
}

// store buffers b at the given stream offset, and makes the bytes readable that are now contiguous. It drops b if that is a duplicate or
// does not fit. It returns true only if b was stored in order and the stream had no gap. Otherwise the caller must send an acknowledgement
// immediately.
func (r *receiver) store(offset uint64, b []byte) (ordered bool) {
	end := offset + uint64(len(b))
	if end < offset || end <= r.next || end-r.next > maxAhead || end-r.read > maxUnread {
		return false
	}
	if offset < r.next {
		b, offset = b[r.next-offset:], r.next
	}

	// Merge the new span with the stored spans that it overlaps or touches, which are r.outOfOrder[first:last].
	s := span{offset, end}
	first := slices.IndexFunc(r.outOfOrder, func(l span) bool { return l.to >= s.from })
	if first < 0 {
		first = len(r.outOfOrder)
	}
	last := first
	for ; last < len(r.outOfOrder) && r.outOfOrder[last].from <= s.to; last++ {
		s = span{min(s.from, r.outOfOrder[last].from), max(s.to, r.outOfOrder[last].to)}
	}
	ordered = offset == r.next && len(r.outOfOrder) == 0
	if last == first && offset > r.next && len(r.outOfOrder) == maxSpans {
		return false
	}

	if size := int(end - r.read); size > len(r.buf) {
		r.buf = memory.Grow(r.buf, size-len(r.buf))[:size]
	}
	copy(r.buf[offset-r.read:], b)

	if s.from > r.next {
		r.outOfOrder = slices.Replace(r.outOfOrder, first, last, s)
		return false
	}
	r.next = s.to
	r.outOfOrder = slices.Delete(r.outOfOrder, first, last)
	return ordered
}

func (r *receiver) unread() []byte { return r.buf[:r.next-r.read] }

// discard drops the first n unread bytes, and returns the buffer to the pool once it holds neither unread nor out-of-order bytes.
func (r *receiver) discard(n int) {
	r.read += uint64(n)
	r.buf = r.buf[:copy(r.buf, r.buf[n:])]
	if len(r.buf) == 0 {
		memory.ReturnBuffer(r.buf)
		r.buf = nil
	}
}
