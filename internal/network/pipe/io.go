package pipe

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

// This file has the fast path: reading a socket, and writing a batch that the kernel accepts at once.

// Fill reads until at least n bytes are buffered, and returns all buffered bytes. The slice is valid until the next Fill, Discard, Unread
// or Close. The buffer grows to fit n bytes, so the caller must bound n. The connection gives up any overload slot while Fill reads.
//
// If the stream ends early, Fill returns the remaining bytes with io.ErrUnexpectedEOF, or io.EOF if there are none.
func (rd *Reader) Fill(n int) (_ []byte, failed error) {
	if c := rd.conn; c != nil && rd.w-rd.r < n {
		hadSlot := c.ReleaseSlot()
		if hadSlot {
			defer c.retakeSlot(&failed)
		}
	}

	rd.need = n
	for rd.w-rd.r < n {
		rd.err = nil
		var err error
		if rd.base != nil && !rd.base.simulated.IsActive() {
			err = rd.base.raw.Read(rd.readFunc)
		} else {
			err = rd.readBlocking()
		}
		if err == nil {
			err = rd.err
		}
		if err != nil {
			return rd.fillError(err)
		}
	}
	return rd.buf[rd.r:rd.w], nil
}

// Buffered returns the unread bytes without reading more.
func (rd *Reader) Buffered() []byte { return rd.buf[rd.r:rd.w] }

// Discard drops the first n unread bytes, and recycles the buffer if none are left.
func (rd *Reader) Discard(n int) {
	rd.r += n
	if rd.r >= rd.w {
		rd.Close()
	}
}

// Close discards the unread bytes, recycles the buffer, and releases its charge on the memory budget. The connection stays open.
func (rd *Reader) Close() {
	memory.ReturnBuffer(rd.buf)
	rd.buf = nil
	rd.r, rd.w = 0, 0
	if rd.charged > 0 {
		rd.conn.Charge(-rd.charged)
		rd.charged = 0
	}
}

// makeSpace ensures that the buffer has space for at least one more byte. It takes a buffer from the pool, moves the unread bytes to the
// front, or grows the buffer and charges it to the budget. It grows the buffer only when full, so a peer cannot force a large allocation
// just by announcing a large message.
func (rd *Reader) makeSpace() {
	switch {
	case rd.buf == nil:
		b := memory.TakeBuffer(rd.size)
		rd.buf = b[:cap(b)]
		rd.r, rd.w = 0, 0
	case rd.r > 0 && (rd.w == len(rd.buf) || rd.r >= len(rd.buf)/2):
		rd.w = copy(rd.buf, rd.buf[rd.r:rd.w])
		rd.r = 0
	case rd.w == len(rd.buf):
		b := append(memory.TakeBuffer(min(4*len(rd.buf), max(2*len(rd.buf), rd.need))), rd.buf...)
		memory.ReturnBuffer(rd.buf)
		rd.buf = b[:cap(b)]
		if rd.conn != nil {
			rd.conn.Charge(cap(b) - rd.charged)
			rd.charged = cap(b)
		}
	}
}

// readPlain is the RawConn callback for a plain socket. It reads once into the Reader's buffer without blocking, and returns false to wait
// for input. It reads nothing if the simulated network has become active.
func (rd *Reader) readPlain(fd uintptr) bool {
	if rd.base.simulated.IsActive() {
		return true // Fill reads again
	}
	rd.makeSpace()
	n, err := rd.base.readSocket(int(fd), rd.buf[rd.w:])
	rd.w += n
	return rd.finishRead(n, err)
}

// readTLS is the RawConn callback for TLS. It decrypts records into the Reader's buffer until the socket is empty or the buffer is full,
// and returns false to wait for input. It reads nothing if the simulated network has become active.
func (rd *Reader) readTLS(fd uintptr) bool {
	if rd.base.simulated.IsActive() {
		return true // Fill reads again
	}
	rd.makeSpace()
	rd.base.rawFD = int32(fd)
	rd.base.shortRead = false

	got := 0
	var err error
	for err == nil && rd.w < len(rd.buf) {
		var n int
		n, err = rd.c.Read(rd.buf[rd.w:])
		rd.w += n
		got += n
		if got == 0 && rd.base.shortRead && errors.Is(err, ErrWouldBlock) {
			// The end of the stream may have arrived with these bytes, and then causes no new event. So read again.
			rd.base.shortRead = false
			err = nil
		}
	}
	rd.base.rawFD = -1
	return rd.finishRead(got, err)
}

// finishRead returns false if a read has found nothing and the caller must wait for input, and otherwise true. After any other read
// without data, it stores the error for Fill. After every read without data, it recycles an empty buffer. An error that arrives together
// with data is ignored, because the next read will return that error again.
func (rd *Reader) finishRead(n int, err error) bool {
	if n > 0 {
		return true
	}
	if rd.r == rd.w {
		rd.Close()
	}
	if errors.Is(err, ErrWouldBlock) && !rd.noWait {
		return false
	}
	rd.err = err
	return true
}

// Read returns the byte that PeekByte has consumed, if any, or else reads from the underlying connection, and gives up any overload slot
// meanwhile. Inside a Reader's callback it returns ErrWouldBlock instead of waiting.
func (c *Conn) Read(p []byte) (n int, err error) {
	if c.rawFD < 0 {
		if c.peeked >= 0 && len(p) > 0 {
			p[0] = byte(c.peeked)
			c.peeked = -1
			return 1, nil
		}
		hadSlot := c.ReleaseSlot()
		if hadSlot {
			defer c.retakeSlot(&err)
		}
		return c.Stream().Read(p)
	}

	if c.shortRead || len(p) == 0 {
		return 0, ErrWouldBlock
	}
	n, err = c.readSocket(int(c.rawFD), p)
	c.shortRead = n > 0 && n < len(p)
	return n, err
}

func readSocket(fd int, p []byte) (int, error) {
	for {
		n, err := readFD(fd, p)
		switch {
		case n > 0:
			return n, nil
		case err == syscall.EINTR:
			continue
		case err == syscall.EAGAIN:
			return 0, ErrWouldBlock
		case err != nil:
			return 0, os.NewSyscallError("read", err)
		default:
			return 0, io.EOF
		}
	}
}

// wouldBlock is a temporary net.Error. Package crypto/tls returns such errors without failing the connection.
type wouldBlock struct{}

// ErrWouldBlock means that a read which must not wait has found no input.
var ErrWouldBlock net.Error = wouldBlock{}

func (wouldBlock) Error() string   { return "pipe: would block" }
func (wouldBlock) Timeout() bool   { return true }
func (wouldBlock) Temporary() bool { return true }

// Acquire locks the Writer and returns the current batch for appending, in a buffer of which at least a quarter is free. The caller must
// call Release and must not do I/O in between. Use Grow before appending more than a few hundred bytes.
func (w *Writer) Acquire() []byte {
	w.mu.Lock()
	if w.buf == nil {
		w.buf = memory.TakeBuffer(memory.MinBuffer)
	} else if cap(w.buf)-len(w.buf) < cap(w.buf)/4 {
		w.buf = memory.Grow(w.buf, cap(w.buf)/2)
	}
	return w.buf
}

// Release makes b the current batch and unlocks the Writer, without flushing. b must be the result of Acquire plus any appended bytes. If
// b is empty or the connection has failed, Release returns b to the pool instead.
func (w *Writer) Release(b []byte) {
	if w.err != nil || len(b) == 0 {
		memory.ReturnBuffer(b)
		b = nil
	}
	w.buf = b
	w.mu.Unlock()
}

// Flush writes the batch, unless another goroutine is already flushing or the destination is full. It does not wait for a slow peer, so
// bytes may still be unsent when it returns. It returns the connection's first error.
func (w *Writer) Flush() error {
	w.mu.Lock()
	return w.flushAndUnlock()
}

func (w *Writer) flushAndUnlock() error {
	if w.flushing || w.isEmptyLocked() || w.destinationFull() {
		return w.skipAndUnlock()
	}
	w.flushing = true
	return w.writeAndUnlock()
}

// FlushShared is like Flush but first calls runtime.Gosched, so that other goroutines can add to the batch. Under load, one
// system call then carries many messages. If the batch did not grow, later calls skip Gosched with exponential backoff.
//
// A goroutine that fills the batch during that wait writes it at once, while it is still in the processor's cache. While the run queue is
// long, a new goroutine does the waiting and writing. The caller may be a link's reader, which would otherwise handle only one join in
// each pass of that queue.
func (w *Writer) FlushShared() error {
	w.mu.Lock()
	switch {
	case w.flushing || w.isEmptyLocked() || len(w.buf) >= fullBatch:
		return w.flushAndUnlock()
	case w.yielding:
		return w.skipAndUnlock()
	case w.yieldSkips > 0:
		w.yieldSkips--
		return w.flushAndUnlock()
	case w.slowYields:
		w.yielding = true
		go w.yieldAndFlush(len(w.buf))
		return w.skipAndUnlock()
	default:
		w.yielding = true
		own := len(w.buf)
		w.mu.Unlock()
		return w.yieldAndFlush(own)
	}
}

// yieldAndFlush lets other goroutines run, and then flushes the batch. If the batch has not grown beyond own, its size before the yield, it
// makes exponentially more of the next FlushShared calls skip their yield. It also sets w.slowYields if the yield took long. The caller has
// set w.yielding.
func (w *Writer) yieldAndFlush(own int) error {
	start := time.Now()
	runtime.Gosched()

	w.mu.Lock()
	w.yielding = false
	w.slowYields = time.Since(start) > slowYield
	w.yieldBackoff = min(2*w.yieldBackoff+1, maxYieldSkips)
	if len(w.buf) != own {
		w.yieldBackoff = 0
	}
	w.yieldSkips = w.yieldBackoff
	return w.flushAndUnlock()
}

// destinationFull reports whether the destination signals backpressure through an optional Full method. The Writer then
// keeps its batch, and the caller must flush again once there is space.
func (w *Writer) destinationFull() bool {
	if w.base != nil {
		return false
	}
	c, ok := w.c.(interface{ Full() bool })
	return ok && c.Full()
}

func (w *Writer) isEmptyLocked() bool {
	return len(w.buf) == 0 && (w.backlog == nil || w.backlog.remaining == 0 && len(w.backlog.nextInserts) == 0)
}

// skipAndUnlock ends a flush without writing, unlocks w.mu and returns the Writer's error. If the Writer is paused, it also charges the
// backlog to the budget, and disconnects a peer that has fallen too far behind or has been evicted.
func (w *Writer) skipAndUnlock() error {
	if w.paused {
		return w.pauseAndUnlock()
	}
	err := w.err
	w.mu.Unlock()
	return err
}

// writeAndUnlock writes until the batch is empty, a write fails, or the Writer has to pause, and returns the Writer's error. It continues
// in a new goroutine after maxWritesPerFlush writes, and for a piece that needs encoding. At the end, it frees the backlog, and closes the
// connection if CloseAfterFlush has asked for that. The caller must hold w.mu and have set w.flushing.
func (w *Writer) writeAndUnlock() error {
	for calls := 0; w.err == nil && !w.isEmptyLocked(); calls++ {
		if calls == maxWritesPerFlush {
			w.mu.Unlock()
			go func() {
				w.mu.Lock()
				_ = w.writeAndUnlock()
			}()
			return nil
		}
		mustPause := w.base != nil && w.base.pauseIfPending(w)
		if mustPause {
			return w.pauseAndUnlock()
		}

		out, pooled, encode := w.takeNextWrite()
		w.inFlight = len(out)
		w.mu.Unlock()
		if encode != nil {
			go w.encodeAndContinue(encode, out)
			return nil
		}
		w.sendAndLock(out, pooled)
	}

	w.flushing = false
	if w.err != nil {
		memory.ReturnBuffer(w.buf)
		w.buf = nil
	}
	if w.backlog != nil {
		w.releaseBacklog()
	}

	err := w.err
	linger := w.linger
	w.linger = 0
	w.mu.Unlock()
	if linger > 0 {
		w.closeConn(linger)
	}
	return err
}

// sendAndLock writes out, and recycles it if it is pooled. It then locks w.mu, counts the write, and keeps the Writer's first error.
func (w *Writer) sendAndLock(out []byte, pooled bool) {
	err := w.send(out)
	if pooled {
		memory.ReturnBuffer(out)
	}
	w.mu.Lock()
	w.inFlight = 0
	w.writes++
	if err != nil && w.err == nil {
		w.err = err
	}
}

// takeNextWrite removes and returns the bytes for the Writer's next write: its whole buffer, or the next piece of its backlog. If pooled is
// true, the caller must pass out to ReturnBuffer after writing. If encode is not nil, the caller must write encode(out) instead.
func (w *Writer) takeNextWrite() (out []byte, pooled bool, encode Encoder) {
	if w.backlog == nil && (len(w.buf) <= pieceSize || w.base == nil || w.base.maxDelay == 0) {
		out = w.buf
		w.buf = nil
		return out, true, nil
	}
	return w.nextFromBacklog()
}

// send writes p to the destination. Over TLS, it combines the records into one socket write.
func (w *Writer) send(p []byte) (err error) {
	if upper, ok := w.c.(*tls.Conn); ok && w.base != nil {
		_, err = w.base.WriteLayered(upper, p)
	} else {
		_, err = w.c.Write(p)
	}
	return err
}

// Write passes as much of p as possible to the kernel and queues a copy of the rest. It never blocks, but closes the Conn with ErrSlow if
// the queue would exceed MaxPending. After the Conn has closed, it returns the same error as Err, and after CloseAfterFlush net.ErrClosed.
func (c *Conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	if c.err != nil {
		defer c.mu.Unlock()
		return 0, c.err
	}
	if c.closing {
		c.mu.Unlock()
		return 0, net.ErrClosed
	}

	if c.writing || !c.usesSocket() {
		return c.enqueueAndUnlock(p, len(p))
	}
	c.writing = true
	c.mu.Unlock()
	return c.writeNow(p)
}

// WriteLayered writes p to upper, a layer over c such as *tls.Conn. If p exceeds one TLS record and no other write is under way, it
// collects the records and passes them to the kernel together, which saves system calls. The records must fit in MaxPending bytes.
func (c *Conn) WriteLayered(upper net.Conn, p []byte) (int, error) {
	if len(p) <= maxTLSRecord {
		return upper.Write(p)
	}

	c.mu.Lock()
	exclusive := !c.writing && c.usesSocket()
	c.writing = c.writing || exclusive // makes Write collect the TLS records in c.pending
	c.mu.Unlock()
	n, err := upper.Write(p)
	if !exclusive {
		return n, err
	}

	c.mu.Lock()
	out := c.pending
	c.pending = nil
	c.queued.Add(-int64(len(out)))
	c.Charge(-chargedSize(out))
	c.mu.Unlock()

	_, writeErr := c.writeNow(out)
	if err == nil {
		err = writeErr
	}
	memory.ReturnBuffer(out)
	return n, err
}

// writeNow writes p to the socket without blocking, queues any remainder, and closes the Conn if the write fails. The caller must have set
// c.writing, which is cleared once all bytes are written.
func (c *Conn) writeNow(p []byte) (int, error) {
	rest, err := c.tryWrite(p, false)
	if err != nil {
		c.fail(err)
		return len(p) - len(rest), err
	}

	c.mu.Lock()
	c.writing = false
	if len(rest) == 0 && len(c.pending) == 0 && !c.closing {
		err := c.err
		c.mu.Unlock()
		return len(p), err
	}
	return c.enqueueAndUnlock(rest, len(p))
}

// tryWrite passes as much of p to the socket as the kernel accepts, and returns the unwritten bytes. If wait is set and the kernel accepts
// nothing, it waits until the socket is writable or its write deadline passes.
func (c *Conn) tryWrite(p []byte, wait bool) ([]byte, error) {
	c.out = p
	c.outErr = 0
	c.waitWritable = wait
	err := c.raw.Write(c.writeFunc)
	rest := c.out
	c.out = nil
	if err == nil && c.outErr != 0 {
		err = os.NewSyscallError("write", c.outErr)
	}
	return rest, err
}

// writeSocket is the RawConn callback that writes c.out. It leaves the unwritten bytes in c.out and any error in c.outErr. It returns false
// to wait until the socket is writable, but only if c.waitWritable is set and it has written nothing.
func (c *Conn) writeSocket(fd uintptr) bool {
	progress := false
	for len(c.out) > 0 {
		n, err := writeFD(int(fd), c.out)
		switch {
		case n > 0:
			short := n < len(c.out)
			c.out = c.out[n:]
			progress = true
			if short {
				return true
			}
		case err == syscall.EINTR:
			continue
		case err == syscall.EAGAIN:
			return progress || !c.waitWritable
		default:
			c.outErr = syscall.EIO
			if errno, ok := err.(syscall.Errno); ok { //nolint:errorlint // writeFD returns an unwrapped Errno
				c.outErr = errno
			}
			return true
		}
	}
	return true
}

// pauseIfPending reports whether w has to pause because the Conn still has pending bytes. If so, the Conn calls w.resume after
// writing those bytes. Without MaxDelay a Writer never pauses.
func (c *Conn) pauseIfPending(w *Writer) bool {
	if c.maxDelay == 0 || c.queued.Load() == 0 {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil || c.queued.Load() == 0 {
		return false
	}
	if c.onDrained == nil {
		c.onDrained = w.resume
	}
	return true
}

// Pending returns the number of bytes that the kernel has not accepted yet, including the backlog of the Conn's Writer.
func (c *Conn) Pending() int { return int(c.queued.Load() + c.backlogged.Load()) }
