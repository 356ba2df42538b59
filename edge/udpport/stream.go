package udpport

import (
	"cmp"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/panics"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/internal/network/pipe"
)

// The first byte of a datagram says whether it carries an unreliable message or a segment of the reliable stream.
const (
	kindUnreliable = 0
	kindStream     = 1
)

const (
	segmentHeaderSize = 1 + 8 + 8
	// ackDelay is the longest that the stream delays the acknowledgement of a single segment, so that outgoing data can carry it.
	ackDelay = 20 * time.Millisecond
)

var errAckTimeout = errors.New("timed out waiting for an acknowledgement from the client")

// Flusher is anything that has queued messages and sends them on Flush. Its type must be comparable, so that the port can flush it only
// once after a batch of received packets.
type Flusher = interface{ Flush() }

// datagramConn carries the datagrams of one Stream to its client. It is safe for concurrent use.
type datagramConn interface {
	// queue keeps a copy of datagram for the next flush. The listener itself flushes after each batch of packets that it has received.
	queue(datagram []byte)
	flush()
	// close unregisters the connection from the listener, and sends the queued datagrams. It may be called more than once.
	close()
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

// Stream is a client's connection over UDP, with or without DTLS. It implements net.Conn as a reliable byte stream, and also carries
// unreliable datagrams. It is safe for concurrent use.
type Stream struct {
	conn        datagramConn
	ackTimeout  time.Duration
	rtt         time.Duration
	retransmits *atomic.Uint64
	onPanic     func(p any)
	receive     atomic.Pointer[func(datagram []byte) Flusher]

	bytesIn, bytesOut atomic.Uint64

	mu              sync.Mutex
	changed         sync.Cond // wakes the reader and the writer
	in              receiver
	out             sender
	unackedSegments int // segments received since the last acknowledgement
	err             error
	closing         bool // the connection will close once all sent bytes are acknowledged

	segmentsSent, segmentsResent uint64

	readDeadline, writeDeadline deadline
	resendTimer, ackTimer       *time.Timer // nil until needed
	resendAt                    time.Time   // zero while the resend timer is stopped
	ackTimerArmed               bool
}

func newStream(conn datagramConn, ackTimeout time.Duration, retransmits *atomic.Uint64) *Stream {
	s := &Stream{conn: conn, ackTimeout: ackTimeout, retransmits: retransmits, out: newSender()}
	s.changed.L = &s.mu
	return s
}

// handleDatagram passes an unreliable message to the OnDatagram handler and returns that handler's Flusher, or applies a segment to the
// reliable stream and returns nil. It closes a closing stream whose last byte is now acknowledged, and drops malformed datagrams. The
// caller must flush the connection, and the result unless it is nil.
func (s *Stream) handleDatagram(b []byte) Flusher {
	defer panics.RecoverAndClose(s, s.onPanic)
	s.bytesIn.Add(uint64(len(b)))
	switch {
	case len(b) > 1 && b[0] == kindUnreliable:
		if receive := s.receive.Load(); receive != nil {
			return (*receive)(b[1:])
		}
	case len(b) >= segmentHeaderSize && len(b) <= segmentHeaderSize+maxSegmentSize && b[0] == kindStream:
		if s.handleSegment(binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]), b[segmentHeaderSize:]) {
			s.closeWithError(net.ErrClosed)
		}
	}
	return nil
}

// handleSegment processes one segment of the reliable stream from the client. It applies the acknowledgement, buffers the data, sends or
// schedules its own acknowledgement, and sends what the window now allows. It reports whether the stream is closing and the client has
// acknowledged its last byte.
func (s *Stream) handleSegment(ack, offset uint64, b []byte) (drained bool) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return false
	}

	changed := s.out.handleAck(ack, len(b) == 0, now)
	if len(b) > 0 {
		s.unackedSegments++
		changed = true
		// Only a single segment that has arrived in order waits for its acknowledgement, so that outgoing data can carry that.
		if !s.in.store(offset, b) || s.unackedSegments > 1 {
			s.sendSegmentLocked(s.out.next, nil)
		} else if !s.ackTimerArmed {
			s.ackTimerArmed = true
			s.ackTimer = armTimer(s.ackTimer, ackDelay, s.sendDelayedAck)
		}
	}

	s.sendLocked(now)
	if changed {
		s.changed.Broadcast()
	}
	return s.closing && len(s.out.buf) == 0
}

func (s *Stream) sendDelayedAck() {
	defer panics.RecoverAndClose(s, s.onPanic)
	defer s.Flush()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ackTimerArmed = false
	if s.unackedSegments > 0 && s.err == nil {
		s.sendSegmentLocked(s.out.next, nil)
	}
}

// sendLocked queues as many buffered bytes as the window allows, and counts the segments that it sends and resends. While any bytes are
// unacknowledged, it arms the retransmission timer.
func (s *Stream) sendLocked(now time.Time) {
	for {
		before := s.out.sent
		offset, b := s.out.nextSegment(now)
		if len(b) == 0 {
			break
		}
		s.segmentsSent++
		if s.out.sent == before {
			s.segmentsResent++
			s.retransmits.Add(1)
		}
		s.sendSegmentLocked(offset, b)
	}

	if len(s.out.buf) > 0 && (s.resendAt.IsZero() || s.out.retransmitAt.Before(s.resendAt)) {
		s.resendAt = s.out.retransmitAt
		s.resendTimer = armTimer(s.resendTimer, s.resendAt.Sub(now), s.onResendTimer)
	}
}

// sendSegmentLocked queues a datagram that has b at the given stream offset, and acknowledges all contiguous bytes received so far. With an
// empty b, the datagram is a pure acknowledgement.
func (s *Stream) sendSegmentLocked(offset uint64, b []byte) {
	d := append(memory.TakeBuffer(segmentHeaderSize+len(b)), kindStream)
	d = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(d, s.in.next), offset)
	d = append(d, b...)
	s.bytesOut.Add(uint64(len(d)))
	s.conn.queue(d)
	memory.ReturnBuffer(d)
	s.unackedSegments = 0
}

func (s *Stream) onResendTimer() {
	defer panics.RecoverAndClose(s, s.onPanic)
	if err := s.retransmit(time.Now()); err != nil {
		s.closeWithError(err)
	}
	s.Flush()
}

// retransmit resends from the first unacknowledged byte with a shrunken window if the retransmission is due, and rearms the timer while
// bytes are unacknowledged. It returns errAckTimeout if the client has acknowledged nothing for ackTimeout.
func (s *Stream) retransmit(now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resendAt = time.Time{}
	switch {
	case s.err != nil || len(s.out.buf) == 0:
		return nil
	case now.Sub(s.out.waitingSince) >= s.ackTimeout:
		return errAckTimeout
	case !now.Before(s.out.retransmitAt):
		s.out.onTimeout(now)
	}
	s.sendLocked(now)
	return nil
}

// closeWithError stops the stream's timers, drops its unacknowledged bytes, wakes its reader and writer, and closes the connection. Later
// writes return the first such err, and so do reads once the buffered bytes are consumed.
func (s *Stream) closeWithError(err error) {
	s.mu.Lock()
	if s.err == nil {
		s.err = err
		for _, t := range []*time.Timer{s.resendTimer, s.ackTimer, s.readDeadline.timer, s.writeDeadline.timer} {
			if t != nil {
				t.Stop()
			}
		}
		memory.ReturnBuffer(s.out.buf)
		s.out.buf = nil
		s.changed.Broadcast()
	}
	s.mu.Unlock()
	s.conn.close()
}

// Read blocks until the reliable stream has bytes, and copies them to p. It fails if the read deadline passes, or if the stream has closed
// and has no unread bytes. Unreliable messages go to the OnDatagram handler instead.
func (s *Stream) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.awaitReadableLocked(); err != nil {
		return 0, err
	}
	n := copy(p, s.in.unread())
	s.in.discard(n)
	return n, nil
}

// Await blocks until the stream is readable, so an idle client needs no read buffer. It returns an error if the read deadline passes, or if
// the stream has closed and has no unread bytes.
func (s *Stream) Await() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.awaitReadableLocked()
}

func (s *Stream) awaitReadableLocked() error {
	for {
		switch {
		case s.readDeadline.expired():
			return os.ErrDeadlineExceeded
		case len(s.in.unread()) > 0:
			return nil
		case s.err != nil:
			return s.err
		}
		s.changed.Wait()
	}
}

// Write sends p on the reliable stream. It blocks while the send window is full, until the write deadline passes or the stream closes.
func (s *Stream) Write(p []byte) (n int, err error) {
	defer s.Flush()
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		now := time.Now()
		switch {
		case s.err != nil:
			return n, s.err
		case s.closing:
			return n, net.ErrClosed
		case s.writeDeadline.expired():
			return n, os.ErrDeadlineExceeded
		}

		n += s.out.enqueue(p[n:], now)
		s.sendLocked(now)
		if n == len(p) {
			return n, nil
		}
		s.Flush()
		s.changed.Wait()
	}
}

// SendDatagram queues a copy of b as a single datagram, which is never retransmitted. The caller must call Flush.
func (s *Stream) SendDatagram(b []byte) {
	d := append(append(memory.TakeBuffer(1+len(b)), kindUnreliable), b...)
	s.bytesOut.Add(uint64(len(d)))
	s.conn.queue(d)
	memory.ReturnBuffer(d)
}

// Flush sends the queued datagrams, together with those for the socket's other clients.
func (s *Stream) Flush() { s.conn.flush() }

// OnDatagram sets the handler for the client's datagrams, which are dropped until then. The handler runs on the socket's reader, so it
// must not block or retain the slice. If it returns a Flusher, the port flushes that after the current batch of packets.
func (s *Stream) OnDatagram(receive func(datagram []byte) Flusher) { s.receive.Store(&receive) }

// CloseWrite rejects further writes, and returns without waiting. The whole connection, also its reading side, closes once all bytes are
// acknowledged, or when the wait for an acknowledgement times out.
func (s *Stream) CloseWrite() error {
	s.mu.Lock()
	s.closing = true
	drained := len(s.out.buf) == 0
	s.mu.Unlock()
	if drained {
		s.closeWithError(net.ErrClosed)
	}
	return nil
}

// Close closes the connection immediately, discarding unacknowledged bytes.
func (s *Stream) Close() error {
	s.closeWithError(net.ErrClosed)
	return nil
}

// LocalAddr returns the node's address.
func (s *Stream) LocalAddr() net.Addr { return s.conn.LocalAddr() }

// RemoteAddr returns the client's current address.
func (s *Stream) RemoteAddr() net.Addr { return s.conn.RemoteAddr() }

// Stats returns the stream's round-trip time, its bytes in both directions without the overhead of DTLS, and its sent and lost packets.
// Those packets are the segments of the reliable stream, and each resent one counts as lost.
//
// The round-trip time includes the client's delay in acknowledging. Until the first acknowledgement, it is the time measured
// during the DTLS handshake, or 0.
func (s *Stream) Stats() pipe.Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return pipe.Stats{
		RTT: cmp.Or(s.out.smoothedRTT, s.rtt), BytesIn: s.bytesIn.Load(), BytesOut: s.bytesOut.Load(),
		PacketsOut: s.segmentsSent, PacketsLost: s.segmentsResent,
	}
}

// SetDeadline sets the read and write deadlines.
func (s *Stream) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

// SetReadDeadline sets the deadline for Read and Await.
func (s *Stream) SetReadDeadline(t time.Time) error { return s.setDeadline(&s.readDeadline, t) }

// SetWriteDeadline sets the deadline for Write.
func (s *Stream) SetWriteDeadline(t time.Time) error { return s.setDeadline(&s.writeDeadline, t) }

// deadline is a read or write deadline. Its timer wakes the goroutines that wait on Stream.changed.
type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) expired() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func (s *Stream) setDeadline(d *deadline, t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	d.at = t
	if !t.IsZero() && s.err == nil {
		d.timer = armTimer(d.timer, time.Until(t), s.wake)
	}
	s.changed.Broadcast()
	return nil
}

func (s *Stream) wake() {
	s.mu.Lock()
	s.changed.Broadcast()
	s.mu.Unlock()
}

// armTimer resets t to fire after d, or creates a timer if t is nil. A non-nil t must have been created with the same f.
func armTimer(t *time.Timer, d time.Duration, f func()) *time.Timer {
	if t == nil {
		return time.AfterFunc(d, f)
	}
	t.Reset(d)
	return t
}
