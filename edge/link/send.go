package link

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/metrics"
	"github.com/trunkline-edge/trunkline/internal/pipe"
)

// This file implements the sending side of a link. Flows copy their frames into a ring buffer, and flush writes the buffer
// to the connection.

// Send sends a batch of complete frames, and does not retain the slice. The link buffers any bytes that it cannot write
// immediately.
func (f *Flow) Send(batch []byte) error {
	s, n := f.link.s, int64(len(batch))
	s.reserved.Add(n) // makes the bytes visible to Pending before they are queued
	err := f.queue(batch)
	s.reserved.Add(-n)
	s.flush(false) // flush even after an error, to wake flows that paused because of s.reserved
	return err
}

// queue splits a batch into items and copies them to the ring.
func (f *Flow) queue(batch []byte) error {
	for len(batch) > 0 {
		if f.closed.Load() {
			return net.ErrClosed
		}
		n, frames := measureLeadingFrames(batch)
		if frames == 0 {
			return fmt.Errorf("link: batch of %d bytes contains a truncated or oversized frame", len(batch))
		}
		var head [itemHeaderSize]byte
		putItemHeader(&head, itemFrames, n, f.id)
		if err := f.link.s.queue(head[:], batch[:n]); err != nil {
			return err
		}
		f.link.s.counts.framesOut.Add(uint64(frames))
		batch = batch[n:]
	}
	return nil
}

// measureLeadingFrames returns the size and number of the leading frames that fit in one item. It returns zeros for a
// malformed batch.
func measureLeadingFrames(batch []byte) (n, frames int) {
	for n < len(batch) {
		rest := batch[n:]
		if len(rest) < 4 {
			return 0, 0
		}
		size := 4 + uint64(binary.BigEndian.Uint32(rest))
		if size > uint64(min(len(rest), maxBatchSize)) {
			return 0, 0
		}
		if n+int(size) > maxBatchSize {
			break
		}
		n += int(size)
		frames++
	}
	return n, frames
}

func putItemHeader(b *[itemHeaderSize]byte, kind byte, n int, flow uint32) {
	binary.BigEndian.PutUint32(b[:], uint32(kind)<<24|uint32(n))
	binary.BigEndian.PutUint32(b[4:], flow)
}

// Pending returns the link's backlog in bytes. If the result is 64 KiB or more, the caller must stop sending until
// Receiver.Writable is called.
func (f *Flow) Pending() int {
	s := f.link.s
	if n := int(s.pending.Load() + s.reserved.Load()); n < pauseThreshold {
		return n
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.pendingLocked() + int(s.reserved.Load())
	if n >= pauseThreshold && !f.paused && !f.closed.Load() && s.err == nil {
		f.paused = true
		s.pausedFlows = append(s.pausedFlows, f)
	}
	return n
}

// Connected reports whether the link has a connection. Frames sent while the link is disconnected are lost if the peer's
// lease expires before the link reconnects.
func (f *Flow) Connected() bool { return f.link.s.hasConn.Load() }

func (s *stream) queueAndWakeWriter(head, p []byte) error {
	err := s.queue(head, p)
	s.wakeWriter()
	return err
}

// queue copies a header and its payload to the ring. The caller must then call flush or wakeWriter.
func (s *stream) queue(head, p []byte) error {
	s.mu.Lock()
	if err := s.err; err != nil {
		s.mu.Unlock()
		return err
	}
	if s.out.len()+len(head)+len(p) > s.links.cfg.Ring {
		s.mu.Unlock()
		s.links.stats.Overflows.Add(1)
		s.fail(ErrOverflow)
		return ErrOverflow
	}
	s.out.write(head)
	s.out.write(p)
	s.pending.Store(int64(s.pendingLocked()))
	s.mu.Unlock()
	return nil
}

// pendingLocked returns the backlog that senders must keep low to avoid ErrOverflow. The backlog is the larger of two
// values: the unsent bytes, and the unacknowledged bytes in excess of half of Config.Ring.
func (s *stream) pendingLocked() int {
	return max(int(s.out.end-max(s.sent, s.out.acked)), s.out.len()-s.links.cfg.Ring/2)
}

func (s *stream) wakeWriter() { chans.Wake(s.wake) }

// writeLoop flushes queued items, delayed acknowledgements and heartbeats until the stream ends.
func (s *stream) writeLoop(ctx context.Context) {
	beat := time.NewTicker(s.links.cfg.Heartbeat)
	defer beat.Stop()
	for {
		select {
		case <-s.wake:
			s.flush(false)
		case <-beat.C:
			s.heartbeat()
			s.expireOrphan()
		case <-s.done:
			return
		case <-ctx.Done():
			s.shutdown()
			return
		}
		s.wakeFlows()
	}
}

const maxWritesPerFlush = 32

// flush writes the queued bytes, unless another goroutine is already flushing. After maxWritesPerFlush writes, it wakes
// writeLoop to send the rest. If ping is set and the queue is empty, flush sends a ping.
func (s *stream) flush(ping bool) {
	s.mu.Lock()
	if s.writing {
		s.mu.Unlock()
		return
	}
	s.writing = true
	wrote := 0
	for ; wrote < maxWritesPerFlush; wrote++ {
		c, b := s.nextRecordsLocked(ping)
		if len(b) == 0 {
			break
		}
		ping, s.idle = false, false
		s.mu.Unlock()
		s.writeRecords(c, b)
		pipe.ReturnBuffer(b)
		s.mu.Lock()
	}
	s.writing = false
	more := wrote == maxWritesPerFlush || s.shuttingDown && wrote > 0 || len(s.pausedFlows) > 0 && s.pendingLocked() < pauseThreshold
	s.mu.Unlock()
	if more { // leave the remaining work to writeLoop, because the caller may hold locks
		s.wakeWriter()
	}
}

// nextRecordsLocked encodes the records for the next write. It returns nil if there is nothing to send, or if the connection
// is down or congested.
func (s *stream) nextRecordsLocked(ping bool) (*connection, []byte) {
	c := s.conn
	if c == nil || s.err != nil || c.endSent || c.base.Pending() >= maxBacklog {
		return nil, nil
	}
	received := s.received.Load()
	ackDue, n := received != s.ackSent.Load(), int(min(s.out.end-s.sent, maxWrite))
	if n == 0 && !ackDue && !ping && !s.shuttingDown {
		return nil, nil
	}
	b := pipe.TakeBuffer(n + 64)
	if ackDue {
		s.ackSent.Store(received)
		b = appendAck(b, received)
	}
	if n > 0 {
		b = appendRecordHeader(b, kindData, n)
		at := len(b)
		b = b[:at+n]
		s.out.read(b[at:], s.sent)
		s.sent += uint64(n)
		s.pending.Store(int64(s.pendingLocked()))
		if s.out.needsPing(s.sent) {
			b = appendRecordHeader(b, kindPing, 0)
		}
	}
	if s.shuttingDown && s.sent == s.out.end {
		b = appendRecordHeader(b, kindEnd, 0)
		c.endSent = true
	}
	if len(b) == 0 {
		b = appendRecordHeader(b, kindPing, 0)
	}
	return c, b
}

func appendRecordHeader(b []byte, kind byte, n int) []byte {
	return append(b, kind, byte(n>>16), byte(n>>8), byte(n))
}

func appendAck(b []byte, received uint64) []byte {
	return binary.BigEndian.AppendUint64(appendRecordHeader(b, kindAck, 8), received)
}

// writeRecords writes records to a connection, and drops the connection if that fails.
func (s *stream) writeRecords(c *connection, b []byte) {
	if _, err := c.base.WriteLayered(c.nc, b); err != nil {
		s.dropConn(c, err)
		return
	}
	s.counts.bytesOut.Add(uint64(len(b)))
}

// wakeFlows calls Writable for paused flows in FIFO order, as long as the link has space.
func (s *stream) wakeFlows() {
	for s.pending.Load()+s.reserved.Load() < pauseThreshold { // must match Pending, or the flow would pause again immediately
		s.mu.Lock()
		if len(s.pausedFlows) == 0 {
			s.mu.Unlock()
			return
		}
		f := s.pausedFlows[0]
		s.pausedFlows = slices.Delete(s.pausedFlows, 0, 1)
		f.paused = false
		s.mu.Unlock()
		if to := s.link.receiverOf(f); to != nil {
			to.Writable()
		}
	}
}

// ring is a circular buffer of unacknowledged bytes. Positions are offsets from the start of the stream.
type ring struct {
	buf   []byte
	head  int    // index of the oldest byte in buf
	acked uint64 // position of the oldest byte
	end   uint64 // position after the newest byte

	// These fields sample the latency from a write to its acknowledgement.
	latency     *metrics.Histogram
	writes      uint64
	sampleStart time.Time // start of the current sample; zero if there is none
	lastSample  time.Time // start of the latest sample
	sampleEnd   uint64    // the sample ends when the peer acknowledges this position
	pinged      bool      // a ping was sent for the current sample
}

const (
	// sampleEvery is the number of writes per latency sample. Reading the clock for every write is too expensive.
	sampleEvery = 64
	// sampleInterval is the shortest time between two samples. Each costs the peer a write and wakes both nodes.
	sampleInterval = 100 * time.Millisecond
)

const minRingSize = 16 << 10

func (r *ring) len() int { return int(r.end - r.acked) }

// write appends p. The caller enforces the size limit.
func (r *ring) write(p []byte) {
	if len(p) == 0 {
		return
	}
	if need := r.len() + len(p); need > len(r.buf) {
		r.grow(need)
	}
	at := (r.head + r.len()) % len(r.buf)
	n := copy(r.buf[at:], p)
	copy(r.buf, p[n:])
	r.end += uint64(len(p))
	if r.writes++; r.writes%sampleEvery == 1 && r.latency != nil && r.sampleStart.IsZero() && time.Since(r.lastSample) >= sampleInterval {
		r.lastSample = time.Now()
		r.sampleStart, r.sampleEnd, r.pinged = r.lastSample, r.end, false
	}
}

// needsPing reports whether the sampled write has just been sent. The caller then sends a ping, which makes the peer
// acknowledge immediately. This keeps AckDelay out of the measured latency.
func (r *ring) needsPing(sent uint64) bool {
	if r.sampleStart.IsZero() || r.pinged || sent < r.sampleEnd {
		return false
	}
	r.pinged = true
	return true
}

func (r *ring) grow(need int) {
	size := max(2*len(r.buf), minRingSize)
	for size < need {
		size *= 2
	}
	buf := make([]byte, size)
	r.read(buf[:r.len()], r.acked)
	r.buf, r.head = buf, 0
}

// read fills p with the bytes that start at the given position. The whole range must be in the ring.
func (r *ring) read(p []byte, from uint64) {
	if len(p) == 0 {
		return
	}
	at := (r.head + int(from-r.acked)) % len(r.buf)
	n := copy(p, r.buf[at:])
	copy(p[n:], r.buf)
}

// ack discards the bytes before the given position.
func (r *ring) ack(to uint64) {
	n := int(to - r.acked)
	r.acked = to
	if to >= r.sampleEnd && !r.sampleStart.IsZero() {
		r.latency.Observe(time.Since(r.sampleStart))
		r.sampleStart = time.Time{}
	}
	if r.len() == 0 {
		r.head = 0
		return
	}
	r.head = (r.head + n) % len(r.buf)
}

// shrink frees the buffer if the ring is empty.
func (r *ring) shrink() {
	if r.len() == 0 {
		r.buf, r.head = nil, 0
	}
}
