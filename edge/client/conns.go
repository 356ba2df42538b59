package client

import (
	"sync"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// connSet tracks a server's connections and goroutines, so that a shutdown misses none of them. The zero value is empty.
type connSet struct {
	// halfOpen has the connections whose client has yet to send its request. It has its own lock.
	halfOpen ratelimit.HalfOpen[*prelude]
	// running counts the open connections, their preludes' goroutines, the HTTP server with its handlers, the probes and the late
	// acknowledgements. After stop, only a goroutine that is already counted may increment it.
	running sync.WaitGroup

	mu       sync.Mutex            // guards the fields below; taken before timingWheel.mu
	preludes map[*prelude]struct{} // the connections without a session, including those that serve requests
	open     int                   // all connections, with and without a session
	stopping bool                  // set by stop, and never cleared
}

// add registers a connection that is still in its prelude, before the handshake, so that a shutdown can close it and wait for it. If old is
// not nil, p replaces it as the same connection's prelude. After stop, add does nothing and returns false.
func (s *connSet) add(p, old *prelude) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return false
	}

	if old == nil {
		s.open++
		s.running.Add(1) // until closed
	}
	s.running.Add(1) // until p.run returns

	if s.preludes == nil {
		s.preludes = make(map[*prelude]struct{})
	}
	delete(s.preludes, old)
	s.preludes[p] = struct{}{}
	return true
}

// remove forgets a connection's prelude, so that a shutdown no longer closes its socket.
func (s *connSet) remove(p *prelude) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.preludes, p)
}

// promote removes the prelude p from the set, and adds its client c, which has joined a room, to the timingWheel joined. It holds the lock
// throughout, so that a shutdown finds either p or c.
func (s *connSet) promote(p *prelude, c *client, joined *timingWheel) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.preludes, p)
	joined.add(c)
}

// closed stops counting a connection, so that a shutdown no longer waits for it. Call it once for each connection that add has counted.
func (s *connSet) closed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
	s.running.Done()
}

// stop refuses new connections and handlers from now on. It closes the connections without a session, except those that use HTTP/2, on
// which it sends GOAWAY instead. It does not touch the clients that have joined, and does not wait.
func (s *connSet) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	for p := range s.preludes {
		if c := p.http.Load(); c != nil && c.IsHTTP2() {
			c.GoAway()
		} else {
			_ = p.pc.Close()
		}
	}
}

func (s *connSet) isStopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopping
}

// lent returns the connections that package request has borrowed to serve HTTP requests. The field http of each result is set.
func (s *connSet) lent() (conns []*prelude) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range s.preludes {
		if p.http.Load() != nil {
			conns = append(conns, p)
		}
	}
	return conns
}

func (s *connSet) counts() (open, halfOpen, withoutSession int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open, s.halfOpen.Len(), len(s.preludes)
}

// Begin counts the calling goroutine, so that a shutdown waits until it calls Done. It returns false once the server is stopping.
func (s *connSet) Begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopping {
		s.running.Add(1)
	}
	return !s.stopping
}

// Done stops counting a goroutine that has called Begin, so that a shutdown no longer waits for it.
func (s *connSet) Done() { s.running.Done() }

// Go runs f in a new goroutine, for which a shutdown waits.
func (s *connSet) Go(f func()) { s.running.Go(f) }
