package pipe

import "time"

const (
	// maxWait is how long an unreliable message may wait to be sent, once a connection has proved too slow.
	maxWait = 100 * time.Millisecond
	// minPatience is how long a near connection may take to catch up after a burst. A far one gets two and a half round trips,
	// in which TCP's slow start catches up with a new load.
	minPatience = 250 * time.Millisecond
	// strictTime is how long a connection gets no patience after a drop.
	strictTime = 5 * time.Second
	// verdictTime is how long a verdict holds, so that the messages of one tick pass or are dropped together.
	verdictTime = 20 * time.Millisecond
	// uncheckedBytes is how much passes between two system calls while the connection keeps up.
	uncheckedBytes = 8 << 10
)

// sendQueue is the kernel's view of a TCP connection's output.
type sendQueue struct {
	unsent, inFlight int // bytes
	roundTrip        time.Duration
}

// takesLongerThan reports whether more bytes wait than TCP sends in d. While bytes wait, those in flight are all that TCP can send
// in one round trip.
func (q sendQueue) takesLongerThan(d time.Duration) bool {
	return float64(q.unsent)*q.roundTrip.Seconds() > float64(q.inFlight)*d.Seconds()
}

// StaleFilter decides whether an unreliable message would be stale by the time that a connection sends it. What the kernel has
// accepted cannot be taken back, so the decision precedes the write. The zero value is ready, but not safe for concurrent use.
// It needs TCP on Linux, and otherwise drops nothing.
type StaleFilter struct {
	// Times since processStart.
	nextCheck   time.Duration
	behindSince time.Duration // 0 if the last check has found no queue
	strictUntil time.Duration // 0 unless a message was dropped lately

	unchecked int32 // bytes since the last check
	drops     bool
}

var processStart = time.Now()

// Drops reports whether the caller should drop a message of size bytes, instead of writing it to c. c may be nil.
func (f *StaleFilter) Drops(c *Conn, size int) bool {
	if c == nil {
		return false
	}
	f.unchecked = int32(min(int(f.unchecked)+size, uncheckedBytes))
	keepsUp := f.behindSince == 0 && f.strictUntil == 0 && c.Pending() == 0
	if keepsUp && f.unchecked < uncheckedBytes {
		return false
	}
	if now := time.Since(processStart); now >= f.nextCheck {
		f.check(now, c.sendQueue())
	}
	return f.drops
}

// IsStrict reports whether the filter has dropped a message in the last seconds.
func (f *StaleFilter) IsStrict() bool { return f.strictUntil != 0 }

func (f *StaleFilter) check(now time.Duration, q sendQueue) {
	f.nextCheck, f.unchecked = now+verdictTime, 0
	if now >= f.strictUntil {
		f.strictUntil = 0
	}
	if q.unsent == 0 {
		f.behindSince, f.drops = 0, false
		return
	}
	if f.behindSince == 0 {
		f.behindSince = now
	}
	if f.IsStrict() {
		f.drops = q.takesLongerThan(maxWait)
	} else {
		patience := max(minPatience, q.roundTrip*5/2)
		f.drops = now-f.behindSince >= patience && q.takesLongerThan(max(maxWait, q.roundTrip))
	}
	if f.drops {
		f.strictUntil = now + strictTime
	}
}
