package room

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
)

const (
	// suspectTimeout is the longest time that a suspect message occupies a backend's Isolator. It is longer than the node takes to close
	// the tunnel of a backend that the message blocks. Otherwise other messages would follow, and be dropped together with the message.
	suspectTimeout = tunnel.SilentBackendTimeout + 2500*time.Millisecond
	// maxIsolation limits the total time for which an Isolator sends suspect messages one at a time. That is slow, because each turn lasts
	// until its message is committed.
	maxIsolation = 1500 * time.Millisecond
	// isolationRest is the time without suspect messages after which an Isolator starts over.
	isolationRest = 30 * time.Second
)

// An Isolator passes suspect messages to one backend one at a time. It gives up once the turns have taken maxIsolation in total. It is
// safe for concurrent use.
type Isolator struct {
	// Turn is a semaphore with one slot. A message acquires it with a send, and must then call Isolation.Begin.
	Turn chan struct{}

	mu       sync.Mutex    // guards the fields below
	spent    time.Duration // the total time of the turns that have ended since the last rest
	lastTurn time.Time     // when the last turn began, or zero before the first
	gaveUp   bool          // spent had reached maxIsolation when the last turn began
}

// NewIsolator returns an Isolator for a tunnel or a flow.
func NewIsolator() *Isolator { return &Isolator{Turn: make(chan struct{}, 1)} }

// GaveUp reports whether the Isolator has let its latest suspect message pass together with others, less than isolationRest ago. A crash
// then proves nothing against any of those messages.
func (g *Isolator) GaveUp() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.gaveUp && time.Since(g.lastTurn) < isolationRest
}

// beginTurn reports whether the next suspect message may be sent alone. It returns false, and records that the Isolator has given up, once
// earlier turns have taken maxIsolation in total. That total starts over after isolationRest without a turn.
func (g *Isolator) beginTurn() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.lastTurn) >= isolationRest {
		g.spent = 0
	}
	g.lastTurn = time.Now()
	g.gaveUp = g.spent >= maxIsolation
	return !g.gaveUp
}

func (g *Isolator) endTurn() {
	g.mu.Lock()
	g.spent += time.Since(g.lastTurn)
	g.mu.Unlock()
	<-g.Turn
}

// Isolation holds a session's turn at an Isolator, which is its right to send one suspect message alone. It is safe for concurrent use.
type Isolation struct {
	release atomic.Pointer[func()] // nil without a turn
	shared  atomic.Bool            // the session's last suspect message was sent together with others
}

// Begin starts the session's turn to send a suspect message alone, after the session has acquired g.Turn. The turn ends with End, or after
// suspectTimeout. If the Isolator has given up, Begin releases g.Turn at once, and records that the message is sent together with others.
func (i *Isolation) Begin(g *Isolator) {
	isolates := g.beginTurn()
	i.shared.Store(!isolates)
	if !isolates {
		<-g.Turn
		return
	}

	release := sync.OnceFunc(g.endTurn)
	i.release.Store(&release)
	time.AfterFunc(suspectTimeout, release)
}

// End ends the session's turn if it has one. Call it when the backend has acknowledged a new message.
func (i *Isolation) End() {
	if i.release.Load() == nil {
		return
	}
	if release := i.release.Swap(nil); release != nil {
		(*release)()
	}
}

// A turnWait is the wait of one suspect message for its turn, across the tries to send it. It belongs to the goroutine that sends
// the message. A message waits once at each Isolator, so it waits again if its path changes meanwhile.
type turnWait struct {
	at       *Isolator // where the message needs a turn before the next try, or nil
	waitedAt *Isolator // where it last got its turn or timed out, or nil
}

func (w *turnWait) hasWaitedAt(g *Isolator) bool { return w.waitedAt == g }

func (w *turnWait) isWaiting() bool { return w.at != nil }

func (w *turnWait) begin(g *Isolator) { w.at = g }

// semaphore returns the Isolator's Turn channel, to which a suspect message sends to get its turn, or nil if the message awaits no turn.
func (w *turnWait) semaphore() chan<- struct{} {
	if w.at == nil {
		return nil
	}
	return w.at.Turn
}

// acquired begins the turn of the message's session, and records that the message has waited at this Isolator, so that it does not wait
// there again. It must be called after a send to the semaphore.
func (w *turnWait) acquired(session *Isolation) {
	session.Begin(w.at)
	w.waitedAt = w.at
}

// timedOut records that a suspect message has waited too long for its turn at an Isolator, so that its next try passes without a turn.
func (w *turnWait) timedOut() {
	if w.at != nil {
		w.waitedAt = w.at
	}
}

// end clears the Isolator at which the suspect message was waiting, whatever has ended that wait. It must precede the next try to send.
func (w *turnWait) end() { w.at = nil }
