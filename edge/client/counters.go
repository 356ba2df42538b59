package client

import (
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/ratelimit"
)

type counters struct {
	panics      atomic.Uint64
	pings       atomic.Uint64
	droppedFull atomic.Uint64 // unreliable messages dropped because the client was congested
	droppedLate atomic.Uint64 // unreliable client messages that arrived out of order
	throttled   atomic.Uint64
	sessions    ratelimit.Tally // open sessions, by transport
	joined      ratelimit.Tally // successful joins, by protocol revision
	closed      ratelimit.Tally // ended sessions, by reason
	refused     ratelimit.Tally // rejected connections, by the limit that they exceeded
	failed      ratelimit.Tally // failed handshakes, by reason
}

// Collect emits the server's connection and handshake metrics. Labels are passed as alternating keys and values.
func (s *Server) Collect(emit func(name string, value float64, labels ...string)) {
	s.mu.Lock()
	half, open := s.halfOpen.Len(), s.openConns
	s.mu.Unlock()
	emit("client_half_open", float64(half))
	emit("client_sockets", float64(open))
	s.counters.sessions.Collect(emit, "client_connections", "transport")
	s.counters.joined.Collect(emit, "client_joined_total", "revision")
	s.counters.closed.Collect(emit, "client_closed_total", "reason")
	s.counters.refused.Collect(emit, "client_refused_total", "limit")
	s.counters.failed.Collect(emit, "client_handshake_failed_total", "reason")
	emit("client_panics_total", float64(s.counters.panics.Load()))
	emit("client_paced_total", float64(s.counters.throttled.Load()))
	emit("client_pings_total", float64(s.counters.pings.Load()))
	emit("client_dropped_total", float64(s.counters.droppedFull.Load()), "reason", "full")
	emit("client_dropped_total", float64(s.counters.droppedLate.Load()), "reason", "late")
}
