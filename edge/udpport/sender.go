package udpport

import (
	"time"

	"github.com/trunkline-edge/trunkline/pipe"
)

const (
	// maxPart is the maximum number of stream bytes in one datagram.
	maxPart = 1150
	// firstWindow and maxWindow are the initial and maximum congestion windows, in bytes.
	firstWindow = 10 * maxPart
	maxWindow   = 128 << 10
	// duplicateAcks is the number of duplicate acknowledgements after which a datagram counts as lost.
	duplicateAcks = 3

	firstTimeout = 300 * time.Millisecond
	leastTimeout = 50 * time.Millisecond
	mostTimeout  = time.Second
)

// sender buffers outgoing bytes until they are acknowledged, and schedules retransmissions.
type sender struct {
	acked uint64 // offset of the first unacknowledged byte
	next  uint64 // offset of the next datagram
	sent  uint64 // highest offset sent
	buf   []byte // pooled buffer that starts at offset acked

	window, most int
	threshold    int    // slow start threshold
	recoveryEnd  uint64 // offset that ends loss recovery; 0 outside recovery
	duplicates   int    // consecutive duplicate acknowledgements

	timed          uint64 // offset whose acknowledgement completes the RTT sample
	timedAt        time.Time
	trip, variance time.Duration
	timeouts       int       // consecutive retransmission timeouts
	due            time.Time // time of the next retransmission
	since          time.Time // start of the current wait for an acknowledgement
}

func newSender() sender { return sender{window: firstWindow, threshold: maxWindow, most: maxWindow} }

// add buffers as much of p as the window allows.
func (s *sender) add(p []byte, now time.Time) int {
	n := min(len(p), s.window-len(s.buf))
	if n <= 0 {
		return 0
	}
	if len(s.buf) == 0 {
		s.since, s.due = now, now.Add(s.timeout())
	}
	s.buf = append(pipe.Grow(s.buf, n), p[:n]...)
	return n
}

// nextSegment returns the next segment to send, which may be empty.
func (s *sender) nextSegment(now time.Time) (offset uint64, b []byte) {
	ahead := int(s.next - s.acked)
	if ahead >= s.window {
		return s.next, nil
	}
	offset, b = s.next, s.buf[ahead:min(len(s.buf), ahead+maxPart)]
	s.next += uint64(len(b))
	if s.next > s.sent {
		if s.sent = s.next; s.timedAt.IsZero() {
			s.timed, s.timedAt = s.next, now
		}
	}
	return offset, b
}

// ack handles an acknowledgement and reports whether it covers new bytes. bare is true if its datagram carried no data.
func (s *sender) ack(n uint64, bare bool, now time.Time) bool {
	if n > s.sent || n < s.acked {
		return false
	}
	if n == s.acked {
		if bare && len(s.buf) > 0 && s.recoveryEnd == 0 {
			if s.duplicates++; s.duplicates == duplicateAcks {
				s.lost(now)
			}
		}
		return false
	}
	if !s.timedAt.IsZero() && n >= s.timed {
		s.measure(now.Sub(s.timedAt))
	}
	got, full := int(n-s.acked), len(s.buf) > s.window-maxPart
	s.buf = s.buf[:copy(s.buf, s.buf[got:])]
	if len(s.buf) == 0 {
		pipe.ReturnBuffer(s.buf)
		s.buf = nil
	}
	s.acked, s.next = n, max(s.next, n)
	s.duplicates, s.timeouts, s.since, s.due = 0, 0, now, now.Add(s.timeout())
	switch {
	case s.recoveryEnd > 0 && n >= s.recoveryEnd:
		s.recoveryEnd, s.window = 0, s.threshold
	case s.window < s.threshold && (full || s.recoveryEnd > 0):
		s.window = min(s.window+got, s.threshold, s.most)
	case full:
		s.window = min(s.window+maxPart*maxPart/s.window+1, s.most)
	}
	return true
}

// lost handles packet loss. It rewinds to the first unacknowledged byte and shrinks the window to one datagram.
func (s *sender) lost(now time.Time) {
	if s.recoveryEnd == 0 {
		s.threshold = max(s.window/2, 2*maxPart)
	}
	s.recoveryEnd, s.window = s.sent, maxPart
	s.next, s.duplicates, s.timedAt = s.acked, 0, time.Time{} // retransmissions give no RTT sample
	s.due = now.Add(s.timeout())
}

func (s *sender) onTimeout(now time.Time) {
	s.timeouts++
	s.lost(now)
}

func (s *sender) measure(d time.Duration) {
	s.timedAt = time.Time{}
	if s.trip == 0 {
		s.trip, s.variance = d, d/2
		return
	}
	s.variance += ((s.trip - d).Abs() - s.variance) / 4
	s.trip += (d - s.trip) / 8
}

func (s *sender) timeout() time.Duration {
	d := firstTimeout
	if s.trip > 0 {
		d = max(s.trip+4*s.variance, leastTimeout)
	}
	return min(d<<min(s.timeouts, 10), max(mostTimeout, s.trip+4*s.variance))
}
