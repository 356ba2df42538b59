package client

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxMissedPings is the number of ping intervals for which a client may leave its pings unanswered.
	maxMissedPings = 2
	// minSilence is how long a ping must have been unanswered, without any other input, for its client to count as silent.
	minSilence = 1500 * time.Millisecond
	// minChangeMicros is the smallest change of a round trip that is reported, so the backend does not see the jitter of fast connections.
	minChangeMicros = 2000
)

// The values of liveness.reader, which tell the periodic sweep whether a client has sent anything.
const (
	readerSilent = iota // the reader has received nothing since the last sweep
	readerActive        // the reader has received input since the last sweep, and is waiting for more
	readerBusy          // the reader is handling input, so it would see the answer to a ping late
)

// livenessStep is what liveness asks its client to do: nothing, to send a ping, to report its silence, or to close.
type livenessStep uint8

const (
	doNothing livenessStep = iota
	doPing                 // call notePing, and send a ping
	doReport               // call reportSilence
	doClose                // the client has missed its pings
)

// roundTripObserver is notified of a client's round-trip time in microseconds, or of wire.RoundTripSilent.
type roundTripObserver interface{ RoundTripChanged(micros uint32) }

// liveness decides when a client gets a ping and when it counts as gone, and measures its round trip from the answers, as the SDKs do.
// A transport's own estimate includes the time for which the client delays its acknowledgements, and ends at a proxy.
//
// It has no clock. Its times are positive durations since an origin of the caller's choice, and its round trips are microseconds.
type liveness struct {
	pingedAt  atomic.Int64  // when the oldest unanswered ping was sent; 0 if there is none
	current   atomic.Uint32 // the lower of the last two samples, so that one late answer does not count; 0 before the first
	reader    atomic.Uint32 // readerSilent, readerActive or readerBusy; only sweep sets readerSilent
	heard     atomic.Bool   // input has arrived since the unanswered ping, or since the last probe
	queueable atomic.Bool   // the client has joined, answers pings, and is not in the probeQueue

	mu       sync.Mutex // guards the next two fields, and orders the reports to the observer
	previous uint32     // the last sample; 0 before the first
	reported uint32     // the last value passed to the observer; 0 before the first

	keepAliveOnly bool  // TCP's keepalive replaces the pings; does not change once the client has joined
	missedPings   uint8 // the sweeps in a row that have found the client silent; owned by the sweep
}

// noteBusy records that the reader is about to handle input or to end. Meanwhile, the client gets no ping and does not count as silent.
func (l *liveness) noteBusy() { l.reader.Store(readerBusy) }

// noteWaiting records that the reader has handled its input and is about to wait for more, so the next sweep counts the client as active.
func (l *liveness) noteWaiting() { l.reader.Store(readerActive) }

// noteInput records that input has arrived while a ping is unanswered. The client is then not reported as silent, because its answer may be
// waiting behind a long upload.
func (l *liveness) noteInput() {
	if l.awaitsPong() {
		l.heard.Store(true)
	}
}

// noteDatagram counts a datagram as activity of the client, although it bypasses the reader.
func (l *liveness) noteDatagram() {
	l.reader.CompareAndSwap(readerSilent, readerActive)
	l.noteInput()
}

func (l *liveness) awaitsPong() bool { return l.pingedAt.Load() != 0 }

// sweep decides, once per ping interval, what to do with a client. It returns doPing if the client was silent for the whole interval, and
// doClose if it is still silent after maxMissedPings such pings. It returns doNothing for an active client, if TCP's keepalive replaces the
// pings, or if hasUnsent says that a ping would queue behind other bytes. In the last case, WriteTimeout and MaxDelay detect a dead client.
func (l *liveness) sweep(hasUnsent bool) livenessStep {
	wasActive := l.reader.CompareAndSwap(readerActive, readerSilent)
	isSilent := !wasActive && l.reader.Load() == readerSilent
	if !isSilent || l.keepAliveOnly || hasUnsent {
		l.missedPings = 0
		return doNothing
	}
	l.missedPings++
	if l.missedPings > maxMissedPings {
		return doClose
	}
	return doPing
}

// probe decides what to do when the client's turn in the probeQueue has come: send a ping to measure the round trip if none is unanswered,
// or report silence if neither an answer nor other input has arrived. While the reader is busy, it does neither. It also lets the client be
// queued again.
func (l *liveness) probe() livenessStep {
	l.queueable.Store(true)
	if l.reader.Load() == readerBusy {
		return doNothing
	}
	if !l.awaitsPong() {
		return doPing
	}
	heard := l.heard.Swap(false)
	if heard {
		return doNothing
	}
	return doReport
}

// notePing records when a ping is sent, unless an earlier one is still unanswered, and clears the mark that input has arrived. It must
// precede each ping.
func (l *liveness) notePing(now time.Duration) {
	l.heard.Store(false)
	l.pingedAt.CompareAndSwap(0, int64(now))
}

// notePong measures the round trip from the answer to the oldest unanswered ping, if any, and passes a notable change to the observer. It
// reports whether the sample is over twice the sum of the previous round trip and minChangeMicros. The next ping should then follow soon,
// even if the client is idle by then.
func (l *liveness) notePong(now time.Duration, to roundTripObserver) (measureAgain bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	pingedAt := time.Duration(l.pingedAt.Swap(0))
	if pingedAt == 0 {
		return false
	}

	sample := uint32(min(max((now-pingedAt).Microseconds(), 1), wire.RoundTripSilent-1))
	before := l.current.Load()
	changed := l.add(sample)
	if changed {
		to.RoundTripChanged(l.reported)
	}
	return sample/2 > before+minChangeMicros
}

// reportSilence passes wire.RoundTripSilent to the observer, once, if a ping has been unanswered for minSilence. The connection stays open,
// because the client may only be busy. A client that has never answered is reported only if mustAnswer is true, which means that its
// protocol requires an answer.
func (l *liveness) reportSilence(now time.Duration, mustAnswer bool, to roundTripObserver) {
	l.mu.Lock()
	defer l.mu.Unlock()
	answersPings := mustAnswer || l.reported != 0
	isOverdue := l.awaitsPong() && now-time.Duration(l.pingedAt.Load()) >= minSilence
	if answersPings && isOverdue && l.reported != wire.RoundTripSilent {
		l.reported = wire.RoundTripSilent
		to.RoundTripChanged(l.reported)
	}
}

// add records a round-trip sample, and takes the lower of the last two as the current round trip. It reports whether the backend must be
// told that value, which is the case for the first sample, after a silence, and for a change of at least a tenth and at least
// minChangeMicros. The caller holds the lock.
func (l *liveness) add(sample uint32) (changed bool) {
	current := sample
	if l.previous != 0 {
		current = min(sample, l.previous)
	}
	l.previous = sample
	l.current.Store(current)

	if l.reported != 0 && l.reported != wire.RoundTripSilent && max(current, l.reported)-min(current, l.reported) < max(minChangeMicros, l.reported/10) {
		return false
	}
	l.reported = current
	return true
}

// roundTripOr returns the measured round trip, or else the transport's estimate.
func (l *liveness) roundTripOr(estimate time.Duration) time.Duration {
	if micros := l.current.Load(); micros != 0 {
		return time.Duration(micros) * time.Microsecond
	}
	return estimate
}
