package link

import (
	"sync"
	"sync/atomic"
	"time"
)

// This file slows the heartbeats of a link without flows, so that one that is open ahead costs almost nothing. Both ends know the
// flows, so they need no agreement.

// readDeadline is the state of a connection's read timeout.
type readDeadline struct {
	extended time.Time // owned by the reader

	mu      sync.Mutex
	silence atomic.Int64 // the timeout in force; written under mu
}

func (s *stream) isQuiet() bool {
	return s.lane == mainLane && s.link.knowsLanes && !s.link.hasFlows.Load()
}

func (s *stream) heartbeatInterval() time.Duration {
	if s.isQuiet() {
		return s.links.cfg.Quiet
	}
	return s.links.cfg.Heartbeat
}

func (s *stream) quietSilence() time.Duration { return 3 * s.links.cfg.Quiet }

// silence returns how long the peer may send nothing. Even on a quiet link, it must acknowledge a notice soon.
func (s *stream) silence() time.Duration {
	if s.isQuiet() && s.unacked.Load() == 0 {
		return s.quietSilence()
	}
	return s.links.cfg.Silence
}

// extendDeadline restarts the read timeout. To save work, it does nothing if it has recently set the same timeout.
func (s *stream) extendDeadline(c *connection) {
	d := &c.deadline
	now := time.Now()
	if now.Sub(d.extended) < min(time.Second, s.links.cfg.Heartbeat) && d.silence.Load() == int64(s.silence()) {
		return
	}
	d.extended = now
	d.mu.Lock()
	defer d.mu.Unlock()
	s.setDeadlineLocked(c)
}

func (s *stream) setDeadlineLocked(c *connection) {
	silence := s.silence()
	c.deadline.silence.Store(int64(silence))
	_ = c.nc.SetReadDeadline(time.Now().Add(silence))
}

// itemQueued has an item sent that may have ended the link's quiet.
func (s *stream) itemQueued() {
	s.wakeWriter()
	c := s.currentConn()
	if c == nil {
		return
	}
	c.deadline.mu.Lock()
	defer c.deadline.mu.Unlock()
	if c.deadline.silence.Load() > int64(s.silence()) {
		s.setDeadlineLocked(c)
	}
}
