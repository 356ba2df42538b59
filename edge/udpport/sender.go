package udpport

import (
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

const (
	// maxSegmentSize is the maximum number of stream bytes in one datagram.
	maxSegmentSize = 1150
	// initialWindow and maxWindow are the initial and maximum congestion windows, in bytes.
	initialWindow = 10 * maxSegmentSize
	maxWindow     = 128 << 10
	// duplicateAckThreshold is the number of duplicate acknowledgements after which a datagram counts as lost.
	duplicateAckThreshold = 3

	initialRTO = 300 * time.Millisecond
	minRTO     = 50 * time.Millisecond
	maxRTO     = time.Second
)

// sender is the sending half of the reliable stream. It buffers outgoing bytes until they are acknowledged, keeps the congestion window and
// the estimate of the round trip, and decides when to retransmit.
type sender struct {
	acked uint64 // offset of the first unacknowledged byte
	next  uint64 // offset of the next datagram
	sent  uint64 // highest offset sent
	buf   []byte // pooled buffer that starts at offset acked

	window, windowLimit int
	threshold           int    // slow start threshold
	recoveryEnd         uint64 // offset that ends loss recovery; 0 outside recovery
	duplicateAckCount   int    // consecutive duplicate acknowledgements

	sampleEnd                uint64 // the RTT sample ends when the peer acknowledges this offset
	sampleStart              time.Time
	smoothedRTT, rttVariance time.Duration
	timeouts                 int // consecutive retransmission timeouts
	retransmitAt             time.Time
	waitingSince             time.Time // start of the current wait for an acknowledgement
}

func newSender() sender {
	return sender{window: initialWindow, threshold: maxWindow, windowLimit: maxWindow}
}

// enqueue buffers as much of p as the window allows, and returns the number of bytes buffered. If the buffer was empty, it also starts the
// wait for an acknowledgement and sets the time of the retransmission.
func (s *sender) enqueue(p []byte, now time.Time) int {
	n := min(len(p), s.window-len(s.buf))
	if n <= 0 {
		return 0
	}
	if len(s.buf) == 0 {
		s.waitingSince = now
		s.retransmitAt = now.Add(s.retransmitTimeout())
	}
	s.buf = append(memory.Grow(s.buf, n), p[:n]...)
	return n
}

// nextSegment returns the stream offset and the bytes of the next segment, marks it as sent, and starts an RTT sample for new bytes if none
// is running. The segment is empty if the window is full or there is nothing to send.
func (s *sender) nextSegment(now time.Time) (offset uint64, b []byte) {
	ahead := int(s.next - s.acked)
	if ahead >= s.window {
		return s.next, nil
	}
	offset, b = s.next, s.buf[ahead:min(len(s.buf), ahead+maxSegmentSize)]
	s.next += uint64(len(b))
	if s.next > s.sent {
		s.sent = s.next
		if s.sampleStart.IsZero() {
			s.sampleEnd, s.sampleStart = s.next, now
		}
	}
	return offset, b
}

// handleAck processes an acknowledgement up to offset n, and reports whether any bytes were newly acknowledged. If so, it frees them,
// updates the RTT, postpones the retransmission and lets the window grow. The third duplicate acknowledgement starts loss recovery, but
// duplicates count only with ackOnly, which is true if the datagram carried no data.
func (s *sender) handleAck(n uint64, ackOnly bool, now time.Time) bool {
	if n > s.sent || n < s.acked {
		return false
	}
	if n == s.acked {
		if ackOnly && len(s.buf) > 0 && s.recoveryEnd == 0 {
			s.duplicateAckCount++
			if s.duplicateAckCount == duplicateAckThreshold {
				s.onPacketLoss(now)
			}
		}
		return false
	}

	if !s.sampleStart.IsZero() && n >= s.sampleEnd {
		s.updateRTT(now.Sub(s.sampleStart))
	}

	got := int(n - s.acked)
	full := len(s.buf) > s.window-maxSegmentSize
	s.buf = s.buf[:copy(s.buf, s.buf[got:])]
	if len(s.buf) == 0 {
		memory.ReturnBuffer(s.buf)
		s.buf = nil
	}

	s.acked = n
	s.next = max(s.next, n)
	s.waitingSince = now
	s.retransmitAt = now.Add(s.retransmitTimeout())
	s.duplicateAckCount = 0
	s.timeouts = 0

	// The window grows by the acknowledged bytes in slow start, and above the threshold by about one segment for each round trip.
	// Outside loss recovery, it grows only if the sender has filled it.
	switch {
	case s.recoveryEnd > 0 && n >= s.recoveryEnd:
		s.recoveryEnd = 0
		s.window = s.threshold
	case s.window < s.threshold && (full || s.recoveryEnd > 0):
		s.window = min(s.window+got, s.threshold, s.windowLimit)
	case full:
		s.window = min(s.window+maxSegmentSize*maxSegmentSize/s.window+1, s.windowLimit)
	}
	return true
}

// onPacketLoss starts loss recovery: it rewinds to the first unacknowledged byte, shrinks the window to one datagram, and resets the time
// of the retransmission. Unless recovery was already under way, it also sets the slow start threshold to half of the old window.
func (s *sender) onPacketLoss(now time.Time) {
	if s.recoveryEnd == 0 {
		s.threshold = max(s.window/2, 2*maxSegmentSize)
	}
	s.recoveryEnd = s.sent
	s.window = maxSegmentSize
	s.next = s.acked
	s.duplicateAckCount = 0
	s.sampleStart = time.Time{} // retransmissions give no RTT sample
	s.retransmitAt = now.Add(s.retransmitTimeout())
}

func (s *sender) onTimeout(now time.Time) {
	s.timeouts++
	s.onPacketLoss(now)
}

func (s *sender) updateRTT(d time.Duration) {
	s.sampleStart = time.Time{}
	if s.smoothedRTT == 0 {
		s.smoothedRTT, s.rttVariance = d, d/2
		return
	}
	s.rttVariance += ((s.smoothedRTT - d).Abs() - s.rttVariance) / 4
	s.smoothedRTT += (d - s.smoothedRTT) / 8
}

func (s *sender) retransmitTimeout() time.Duration {
	d := initialRTO
	if s.smoothedRTT > 0 {
		d = max(s.smoothedRTT+4*s.rttVariance, minRTO)
	}
	return backoff.Doubled(d, s.timeouts, max(maxRTO, s.smoothedRTT+4*s.rttVariance))
}
