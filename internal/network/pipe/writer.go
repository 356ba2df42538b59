package pipe

import (
	"io"
	"net"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

// Writer batches the writes of many goroutines to one connection. The first goroutine that calls Flush writes until the
// batch is empty. The connection's Write must not block. An idle Writer keeps no buffer.
type Writer struct {
	c    io.WriteCloser // the destination; constant
	base *Conn          // the Conn underneath c, or nil

	mu           sync.Mutex    // guards the fields below; the caller of Acquire holds it until Release
	flushing     bool          // a flush is running or paused
	yielding     bool          // a call of FlushShared is waiting for the batch to grow, and will flush afterwards
	slowYields   bool          // the last such wait took longer than slowYield
	writes       uint32        // counts the finished writes
	inFlight     int           // size of the write in progress, or 0
	yieldBackoff int           // starting value of yieldSkips; increases when a yield adds no data to the batch
	yieldSkips   int           // number of upcoming FlushShared calls that will not yield
	paused       bool          // flushing is suspended until the Conn calls resume
	buf          []byte        // the next batch, in a pooled buffer; nil if it is empty
	backlog      *backlog      // nil if all unsent bytes are in buf
	err          error         // the first failure, after which all bytes are discarded
	linger       time.Duration // if positive, the Writer closes the connection after the last write
}

// NewWriter returns a Writer that writes its batches to c.
func NewWriter(c io.WriteCloser) *Writer {
	w := &Writer{c: c}
	if nc, ok := c.(net.Conn); ok {
		w.base = Base(nc)
	}
	return w
}

// Append appends p to the buffer b that Acquire returned. If m is nil, Append copies p. Otherwise p must be a slice of
// m.Bytes(), and the Writer keeps a reference to m instead of copying.
func (w *Writer) Append(b, p []byte, m *memory.Shared) []byte {
	if m == nil {
		return append(memory.Grow(b, len(p)), p...)
	}
	if w.err != nil || len(p) == 0 {
		return b
	}

	l := w.ensureBacklog()
	m.Retain()
	l.nextInserts = append(l.nextInserts, insert{offset: len(b), p: p, msg: m})
	w.addBacklogged(len(p))
	return b
}

func (w *Writer) ensureBacklog() *backlog {
	if w.backlog == nil {
		w.backlog = backlogPool.Get().(*backlog)
	}
	return w.backlog
}

func (w *Writer) nextFromBacklog() (out []byte, pooled bool, encode Encoder) {
	l := w.ensureBacklog()
	if l.remaining == 0 {
		l.startBatch(w.buf)
		w.addBacklogged(len(w.buf))
		w.buf = nil
	}
	encode = l.nextEncoder()
	out, pooled = l.takePiece()
	w.addBacklogged(-len(out))
	return out, pooled, encode
}

func (w *Writer) addBacklogged(n int) {
	if w.base != nil {
		w.base.backlogged.Add(int64(n))
	}
}

// pauseAndUnlock suspends writing until the Conn has drained and calls resume. It moves a large buffer into the backlog, and charges the
// backlog to the memory budget. It disconnects a peer that is too slow or has been evicted, and returns the Writer's error.
func (w *Writer) pauseAndUnlock() error {
	w.paused = true
	l := w.ensureBacklog()
	if n := len(w.buf); n >= pieceSize/2 {
		l.seal(w.base.account.Budget().ShareNoCopy(w.base.Consumer(), w.buf))
		w.buf = nil
		w.addBacklogged(n)
	}

	pending := len(w.buf) + int(w.base.backlogged.Load())
	// Charge even an empty backlog, because the budget can evict only connections with a nonzero charge.
	if size := backlogOverhead + cap(w.buf) + cap(l.buf); size != l.charged {
		w.base.Charge(size - l.charged)
		l.charged = size
	}

	before := w.err
	if before == nil {
		w.err = w.checkLimits(pending)
	}
	err := w.err
	w.mu.Unlock()

	if before == nil && err != nil {
		_ = w.base.fail(err) // fail calls w.resume
	}
	return err
}

// checkLimits returns the reason to disconnect the peer of a paused Writer, or nil. That is ErrMemory if the budget has evicted the
// connection, and ErrSlow if the pending bytes exceed MaxPending or the peer has missed its deadline for reading them.
func (w *Writer) checkLimits(pending int) error {
	if w.base.account.Evicted() {
		return ErrMemory
	}
	if pending > int(w.base.maxPending) {
		return ErrSlow
	}
	overdue := w.backlog.checkOverdue(pending, time.Duration(w.base.maxDelay)*time.Millisecond)
	if overdue {
		return ErrSlow
	}
	return nil
}

func (w *Writer) resume() {
	w.mu.Lock()
	if !w.paused {
		w.mu.Unlock()
		return
	}
	w.paused = false
	_ = w.writeAndUnlock()
}

// releaseBacklog frees the backlog's buffers, shared messages and Budget charge, takes its bytes off the Conn's pending count, and returns
// it to its pool. It runs after the last write or an error.
func (w *Writer) releaseBacklog() {
	l := w.backlog
	w.backlog = nil
	w.addBacklogged(-l.remaining)
	for i := range l.nextInserts {
		w.addBacklogged(-len(l.nextInserts[i].p))
	}
	releaseInserts(l.nextInserts)
	l.releaseBatch()

	if l.charged > 0 {
		w.base.Charge(-l.charged)
	}
	*l = backlog{inserts: l.inserts, nextInserts: l.nextInserts[:0]}
	backlogPool.Put(l)
}

const (
	fullBatch         = 96 << 10 // FlushShared writes a batch of this size without yielding
	maxWritesPerFlush = 100      // a flush that needs more writes continues in a new goroutine
	maxYieldSkips     = 63
	slowYield         = 2 * time.Millisecond
)

// FlushAndWait writes the batch like Flush. If another goroutine is flushing, it first waits until that one has stopped, or has finished
// two writes. It does not wait for a slow peer.
func (w *Writer) FlushAndWait() error {
	const pause = 50 * time.Microsecond
	w.mu.Lock()
	for first := w.writes; w.flushing && !w.paused && w.writes-first < 2; { // the first write may have begun without the batch
		w.mu.Unlock()
		time.Sleep(pause)
		w.mu.Lock()
	}
	return w.flushAndUnlock()
}

// Queued returns the number of unsent bytes in the Writer and its Conn.
func (w *Writer) Queued() int {
	w.mu.Lock()
	n := len(w.buf) + w.inFlight
	w.mu.Unlock()
	if w.base != nil {
		n += w.base.Pending()
	}
	return n
}

// CloseAfterFlush writes the batch, shuts down a layer such as TLS, and calls [Conn.CloseAfterFlush], or Close if there is no Conn. If
// another goroutine is flushing, CloseAfterFlush returns immediately and that goroutine closes the connection.
func (w *Writer) CloseAfterFlush(linger time.Duration) {
	w.mu.Lock()
	w.linger = max(linger, 1)
	if w.flushing {
		w.mu.Unlock()
		return
	}
	w.flushing = true
	_ = w.writeAndUnlock()
}

func (w *Writer) closeConn(linger time.Duration) {
	if layer, ok := w.c.(interface{ CloseWrite() error }); ok { // TLS or a WebSocket
		_ = layer.CloseWrite()
	}
	if w.base == nil {
		_ = w.c.Close()
		return
	}
	w.base.CloseAfterFlush(linger)
}
