package client

import (
	"github.com/trunkline-edge/trunkline/internal/metrics"
)

// Collect emits the server's connection and handshake metrics.
func (s *Server) Collect(emit metrics.Emit) {
	s.mu.Lock()
	s.counters.HalfOpen.Store(int64(s.halfOpen.Len()))
	s.counters.Sockets.Store(int64(s.openConns))
	s.mu.Unlock()
	metrics.Collect(emit, &s.counters)
}
