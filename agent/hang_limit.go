package agent

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

// defaultHangLimit is how long a silent server keeps its rooms by default. It equals the default of the nodes' --request-timeout.
const defaultHangLimit = time.Minute

// hangLimit decides how long a server that answers nothing keeps its rooms. A server with one thread is just as silent during a slow
// request or message, so by default it gets the time that a node gives a request. The agent is not told that time, but it sees
// when a node ends a request. It is safe for concurrent use.
type hangLimit struct {
	fixed time.Duration // Config.HangWait, which replaces all other rules unless it is 0; constant

	mu       sync.Mutex              // guards the fields below
	requests map[*time.Time]struct{} // the start of each request that awaits its response
	timeout  time.Duration           // how long a request had waited when its node gave up; 0 if none has since the last answer
}

// beginRequest adds the start time of a request or an upgrade to the open requests, which can let a silent server keep its rooms. It is
// for those that a node's timeout limits. The returned function removes the entry, and must be called when the wait is over.
func (l *hangLimit) beginRequest() (end func()) {
	began := new(time.Now())
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.requests == nil {
		l.requests = map[*time.Time]struct{}{}
	}

	l.requests[began] = struct{}{}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.requests, began)
	}
}

// noteCanceled raises the estimate of the nodes' request timeout to the time that a timed-out request has waited, if that is longer. It
// ignores a request that was canceled for another reason, such as a client that left.
func (l *hangLimit) noteCanceled(request context.Context, waited time.Duration) {
	if !errors.Is(context.Cause(request), context.DeadlineExceeded) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timeout = max(l.timeout, waited)
}

// reset forgets the nodes' request timeout that noteCanceled has estimated. It is called after each answer of the server.
func (l *hangLimit) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timeout = 0
}

// allows reports whether a server that has been silent since the given time still keeps its rooms. If Config.HangWait is set, that is
// the only limit. Otherwise the limit is the nodes' estimated request timeout, at most defaultHangLimit, and is suspended while a request
// is open that began before the silence was noticed. Later requests do not count, because a series of them would keep the rooms for ever.
func (l *hangLimit) allows(silentSince time.Time) bool {
	silence := time.Since(silentSince)
	if l.fixed > 0 {
		return silence < l.fixed
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for began := range l.requests {
		if began.Sub(silentSince) <= probeAfter {
			return true
		}
	}
	return silence < min(cmp.Or(l.timeout, defaultHangLimit), defaultHangLimit)
}
