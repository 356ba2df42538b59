package dns

import (
	"github.com/trunkline-edge/trunkline/internal/metrics"
)

// Queries returns the number of queries since the start.
func (s *Server) Queries() uint64 { return s.counts.UDP.Load() + s.counts.TCP.Load() }

// Collect emits the server's counters.
func (s *Server) Collect(emit metrics.Emit) {
	for by := range numReasons {
		s.counts.Choices.Add(by.String(), 0) // Prometheus sees an increase only after an earlier sample
	}
	s.counts.ReadyNodes.Store(int64(s.currentView().readyCount))
	metrics.Collect(emit, &s.counts)
}
