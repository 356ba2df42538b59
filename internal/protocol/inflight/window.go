// Package inflight has the window within which the body of a request, a response or a large message is sent. It starts no goroutines.
//
// A fixed window allows one window for each round trip, which is too little for a distant peer. A Window therefore grows to twice
// what the receiver takes in the shortest round trip. That exceeds the initial size only if the receiver is both distant and fast.
package inflight

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// maxBorrowed limits what all windows of the process have in flight beyond their initial sizes.
	maxBorrowed = 8 << 20
	// minRoundTrip is the shortest round trip at which a window grows. A nearer receiver is slow only because of busy queues, which other
	// rooms share, and which a larger window would lengthen.
	minRoundTrip = 30 * time.Millisecond
	// maxRoundTrip caps the round trip from which a window's size is computed. A slow receiver, whose acknowledgements are all late, would
	// otherwise pass for a distant one.
	maxRoundTrip = 400 * time.Millisecond
)

var borrowed atomic.Int64

// Window limits the unacknowledged bytes of one body, and tells its sender when to wait. It may grow for a distant receiver. The body's
// messages are numbered from 1. It is not safe for concurrent use.
type Window struct {
	// Initial is the total cost of unacknowledged messages, in bytes, at which the sender must wait while the window has not grown.
	Initial int
	// Grows, if true, lets the window grow beyond Initial, up to wire.MaxWindow.
	Grows bool
	// Headroom is the number of bytes that a distant receiver's window gets beyond twice what was acknowledged in the last round trip.
	Headroom int

	size      int // may be below Initial, which then applies
	used      int
	unacked   []message
	lastAcked uint64
	recent    []message     // the acknowledgements of the last round trip
	delivered int           // their cost
	roundTrip time.Duration // the shortest so far
}

type message struct {
	cost int
	at   time.Time
}

// IsFull reports whether the sender must wait for an acknowledgement: it has used the initial size, and either the grown size too, or the
// process's windows have borrowed all that they may.
func (w *Window) IsFull() bool {
	return w.used >= w.Initial && (w.used >= w.size || borrowed.Load() >= maxBorrowed)
}

// HasGrown reports whether the window exceeds its initial size.
func (w *Window) HasGrown() bool { return w.size > w.Initial }

// Sent counts the next message and its cost as unacknowledged, and notes the time for measuring the round trip.
func (w *Window) Sent(cost int) {
	w.unacked = append(w.unacked, message{cost, time.Now()})
	w.setUsed(w.used + cost)
}

// Acked frees the window's space for the messages up to seq, which the receiver has acknowledged, and resizes a window that may grow.
func (w *Window) Acked(seq uint64) {
	if seq <= w.lastAcked || len(w.unacked) == 0 {
		return
	}

	n := min(seq-w.lastAcked, uint64(len(w.unacked)))
	cost := 0
	for _, m := range w.unacked[:n] {
		cost += m.cost
	}

	w.setUsed(w.used - cost)
	if w.Grows {
		w.resize(cost, w.unacked[n-1].at)
	}
	w.unacked = w.unacked[n:]
	w.lastAcked += n
}

// Close forgets the unacknowledged messages, and returns the window's share of the process's maxBorrowed bytes for other windows to use.
func (w *Window) Close() {
	w.unacked = nil
	w.setUsed(0)
}

// resize updates the shortest round trip, and sets the window's size to twice the bytes acknowledged within it, plus Headroom, up to
// wire.MaxWindow. A near receiver's window keeps its initial size. An average over a longer time would lag behind TCP's slow start.
func (w *Window) resize(cost int, sentAt time.Time) {
	now := time.Now()
	elapsed := max(now.Sub(sentAt), 1)
	if w.roundTrip == 0 || elapsed < w.roundTrip {
		w.roundTrip = min(elapsed, maxRoundTrip)
	}
	if w.roundTrip < minRoundTrip {
		w.size = 0
		return
	}

	w.recent = append(w.recent, message{cost, now})
	w.delivered += cost
	for now.Sub(w.recent[0].at) > w.roundTrip {
		w.delivered -= w.recent[0].cost
		w.recent = w.recent[1:]
	}
	w.size = min(2*w.delivered+w.Headroom, wire.MaxWindow)
}

func (w *Window) setUsed(used int) {
	// Count against the process's shared limit only the bytes beyond the initial size plus one message, because even a window that has not
	// grown is exceeded by its last message.
	free := w.Initial + wire.MaxFragment + wire.RequestMessageCost
	if change := max(used, free) - max(w.used, free); change != 0 {
		borrowed.Add(int64(change))
	}
	w.used = used
}
