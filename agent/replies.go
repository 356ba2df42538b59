package agent

import (
	"sync"
	"time"
)

const (
	// replyTime is how long after a client's message the server may still reply to it.
	replyTime = 30 * time.Second
	// quietTime is the pause after which a server that has replied counts as finished.
	quietTime = 2 * time.Second
	// maxUnanswered is the most unanswered messages whose times a replyWatch keeps. Beyond it, the oldest is dropped.
	maxUnanswered = 64
)

// replyWatch estimates whether a server still owes its client a reply, which WebSocket itself cannot tell. Each message of the
// server counts as the reply to the client's newest unanswered message. So a message that needs no reply expires in a busy session too.
// It is safe for concurrent use.
type replyWatch struct {
	mu         sync.Mutex  // guards all fields
	unanswered []time.Time // when the messages without a reply were sent, oldest first; at most maxUnanswered
	lastAsked  time.Time   // of the last message to the server, or zero
	lastHeard  time.Time   // of the last message from it, or zero
}

// asked counts a message to the server as unanswered and keeps its time, and drops the oldest such message beyond maxUnanswered. Call it
// before the write, because the reply may be faster than the writer.
func (w *replyWatch) asked() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastAsked = time.Now()
	if len(w.unanswered) == maxUnanswered {
		w.unanswered = append(w.unanswered[:0], w.unanswered[1:]...)
	}
	w.unanswered = append(w.unanswered, w.lastAsked)
}

// heard keeps the time of a message from the server, and counts that message as the reply to the client's newest unanswered one.
func (w *replyWatch) heard() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastHeard = time.Now()
	w.unanswered = w.unanswered[:max(len(w.unanswered)-1, 0)]
}

// isOwed reports whether a message that went to the server within replyTime has had no reply.
func (w *replyWatch) isOwed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.unanswered) > 0 && time.Since(w.unanswered[len(w.unanswered)-1]) < replyTime
}

// askedWithin reports whether the last message to the server is younger than age.
func (w *replyWatch) askedWithin(age time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.lastAsked) < age
}

// isReplying reports whether the server may be in the middle of a reply of several messages: it has got a message within replyTime, and
// has sent one within quietTime.
func (w *replyWatch) isReplying() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.lastAsked) < replyTime && time.Since(w.lastHeard) < quietTime
}
