package pipe

import (
	"runtime"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

// An Encoder converts a piece p of a shared message to the bytes that a Writer sends in its place, in a buffer from TakeBuffer.
type Encoder func(p []byte) []byte

// AppendEncoded adds p, a piece of the shared message m, to the batch like Append, but the Writer sends encode(p) in its place. It calls
// encode when the piece is due, without its lock and in a goroutine of its own, so that slow work delays only this connection. p may have
// up to 63 KiB.
func (w *Writer) AppendEncoded(b, p []byte, m *memory.Shared, encode Encoder) []byte {
	if w.err != nil || len(p) == 0 {
		return b
	}

	b = w.Append(b, p, m)
	l := w.backlog
	l.nextInserts[len(l.nextInserts)-1].encode = encode
	if l.charged == 0 && w.base != nil { // this backlog can grow without a pause, and the budget evicts only charged accounts
		l.charged = backlogOverhead
		w.base.Charge(l.charged)
	}
	return b
}

// encodeAndContinue yields to other goroutines, writes the encoded form of one piece, and then writes the rest of the Writer's batch.
func (w *Writer) encodeAndContinue(encode Encoder, p []byte) {
	runtime.Gosched() // or the goroutines of a long message would follow each other for a whole time slice
	w.sendAndLock(encode(p), true)
	_ = w.writeAndUnlock()
}

// nextEncoder returns the Encoder for the batch's next bytes, or nil if those are copied bytes or a shared piece without one.
func (l *backlog) nextEncoder() Encoder {
	if l.next == len(l.inserts) || l.offset < l.inserts[l.next].offset {
		return nil
	}
	return l.inserts[l.next].encode
}
