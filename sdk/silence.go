package sdk

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
)

const (
	silenceTick = 500 * time.Millisecond
	// answerTimeout is how long the node has to send anything after a heartbeat. A node that is not reading sends its own
	// heartbeat every second.
	answerTimeout = 2 * time.Second
	// watchTicks is the number of ticks for which a connection is watched after its last message.
	watchTicks = 10
	// slowestUpload is the assumed speed, in bytes per second, of a message that is ahead of the heartbeat.
	slowestUpload = 16 << 10
)

// silenceWatch notices within 3 seconds that the node of a busy client has fallen silent. If a tick passes without input, it
// sends a heartbeat and waits for any byte. An idle client has no running timer, and is checked only with its regular heartbeat.
//
// A message that the client sends after a quiet time is called lone. It is watched only until any input from the node arrives, and its
// reply is not watched. Any further message makes the client busy.
//
// The watch counts ticks instead of elapsed time, so that a pause of this process does not look like a silent node.
type silenceWatch struct {
	// ping sends a heartbeat. It returns the extra time that the answer may need.
	ping func() time.Duration
	// onSilent is called at most once, when the node is found silent. If it is nil, the watch only sends the regular heartbeats.
	onSilent func()

	used    atomic.Bool // a message of a busy client has passed since the last tick
	heard   atomic.Bool // a read has returned since the last tick
	reading atomic.Bool // the reader waits for the node, and not for a callback

	mu        sync.Mutex    // guards the fields below, and the calls of ping
	timer     *time.Timer   // nil while the connection is idle
	ticksLeft int           // until the connection counts as idle, which it does at 0 or below
	answerIn  time.Duration // time left for the answer, or 0 if no heartbeat is pending
	lastUse   time.Time     // of the last message that has found used false; zero before the first
	replyDue  bool          // the last message was lone
	stopped   bool          // the node was found silent, or stop was called; no timer starts again
}

// read reads from the client's transport, and records for the watch that the node has been heard. On a nil watch, it only reads.
func (w *silenceWatch) read(t dial.Transport, b []byte) ([]byte, error) {
	if w == nil {
		return t.Receive(b)
	}
	w.reading.Store(true)
	b, err := t.Receive(b)
	w.heard.Store(true)
	w.reading.Store(false)
	return b, err
}

// use records that the client is about to send a message or has received one, and starts the watch for a silent node. It reports whether
// the message is lone, which means that the client sends it after 5 seconds without messages. The reply to a lone message starts no watch.
func (w *silenceWatch) use(sending bool) (lone bool) {
	if w.used.Load() {
		return false
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	quiet := time.Since(w.lastUse) > watchTicks*silenceTick
	lone = sending && quiet
	isReply := !sending && !quiet && w.replyDue
	w.lastUse = time.Now()
	w.replyDue = lone

	if isReply {
		return false
	}
	if lone {
		heard := w.heard.Swap(false)
		if heard { // earlier input answers a heartbeat, but not this message
			w.answerIn = 0
		}
	}

	w.used.Store(!lone)
	w.startLocked()
	return lone
}

// probe sends the client's regular heartbeat, and starts the watch for the node's answer. It does not block until that arrives.
func (w *silenceWatch) probe() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.startLocked()
	extra := w.ping()
	if w.answerIn == 0 {
		w.answerIn = answerTimeout + extra
	}
}

func (w *silenceWatch) startLocked() {
	if w.timer == nil && !w.stopped && w.onSilent != nil {
		w.heard.Store(false)
		w.timer = time.AfterFunc(silenceTick, func() {
			silent := w.tick()
			if silent {
				w.onSilent()
			}
		})
	}
}

// tick runs on the watch's timer. If the client has waited in vain for input since the last tick, it sends a heartbeat, or counts down the
// time for the answer to a pending one. It reports true, for a silent node, once that time is up. Otherwise it sets the timer again, unless
// the connection has become idle and no answer is pending.
func (w *silenceWatch) tick() (silent bool) {
	if !w.heard.Load() {
		runtime.Gosched() // in an overloaded process, a timer can run ahead of the waiting writer or reader, so let them go first
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return false
	}

	w.ticksLeft--
	used := w.used.Swap(false)
	if used {
		w.ticksLeft = watchTicks
	}

	heard := w.heard.Swap(false)
	switch {
	case heard || !w.reading.Load():
		// A reader that is busy with a callback cannot hear the node, so that time does not count as silence.
		w.answerIn = 0
	case w.answerIn == 0:
		w.answerIn = answerTimeout + w.ping()
	case w.answerIn < silenceTick*3/2:
		w.stopped = true
		return true
	default:
		w.answerIn -= silenceTick
	}

	if w.ticksLeft > 0 || w.answerIn > 0 {
		w.timer.Reset(silenceTick)
	} else {
		w.timer = nil
	}
	return false
}

// stop ends the watch, and reports whether it has found the node silent.
func (w *silenceWatch) stop() (silent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil {
		w.timer.Stop()
	}
	silent = w.stopped
	w.stopped = true
	return silent
}
