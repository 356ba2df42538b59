package agent

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"
)

// defaultPatience is the default of the nodes' --request-timeout.
const defaultPatience = time.Minute

// patience decides how long a server that answers nothing keeps its rooms. A server with one thread is just as silent during a slow
// request or message, so by default it gets the time that a node gives a request. The agent is not told that time, but it sees
// when a node ends a request. It is safe for concurrent use.
type patience struct {
	fixed time.Duration // Config.HangWait, which replaces all other rules

	mu       sync.Mutex
	requests map[*time.Time]struct{} // the start of each request that awaits its response
	timeout  time.Duration           // how long a request had waited when its node gave up, or 0
}

// beginRequest precedes a request or an upgrade whose wait a node limits. The caller must call end after that wait.
func (p *patience) beginRequest() (end func()) {
	began := new(time.Now())
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.requests == nil {
		p.requests = map[*time.Time]struct{}{}
	}
	p.requests[began] = struct{}{}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.requests, began)
	}
}

// noteCanceled learns the nodes' timeout from a request that has reached it. A client that leaves earlier teaches nothing.
func (p *patience) noteCanceled(request context.Context, waited time.Duration) {
	if !errors.Is(context.Cause(request), context.DeadlineExceeded) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timeout = max(p.timeout, waited)
}

// renew follows each answer of the server.
func (p *patience) renew() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timeout = 0
}

// lasts reports whether a server that has been silent since the given time still keeps its rooms. A request that began after the
// silence was noticed cannot be its cause, and a series of them would keep the rooms for ever.
func (p *patience) lasts(silentSince time.Time) bool {
	silence := time.Since(silentSince)
	if p.fixed > 0 {
		return silence < p.fixed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for began := range p.requests {
		if began.Sub(silentSince) <= stallTime {
			return true
		}
	}
	return silence < min(cmp.Or(p.timeout, defaultPatience), defaultPatience)
}
