package admission

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/metrics"
	"github.com/trunkline-edge/trunkline/internal/sleep"
)

const (
	sampleInterval = 100 * time.Millisecond
	// MaxDelay is how long input may wait for a processor before the node counts as late.
	MaxDelay = 100 * time.Millisecond
	// A node is busy after busySamples late samples, and overloaded after overloadedSamples. Each sample in time takes one back. One pause of
	// the process, however long, is a single sample.
	busySamples       = 3
	overloadedSamples = 10
)

// Refusal is the reason that an overloaded node gives to a new client.
const Refusal = "The node is overloaded. Try again later, or at another node."

// Monitor measures how long the input of connected clients waits for a processor. A nil Monitor never finds the node busy.
type Monitor struct {
	slots     *Slots
	loopDelay func() time.Duration
	log       *slog.Logger

	late       int // owned by Run
	busy       atomic.Bool
	overloaded atomic.Bool
	counters   metrics.Admission
}

// NewMonitor returns a Monitor of Go's scheduler, and of the loops whose delay loopDelay returns.
func NewMonitor(slots *Slots, loopDelay func() time.Duration, log *slog.Logger) *Monitor {
	return &Monitor{slots: slots, loopDelay: loopDelay, log: log}
}

// IsBusy reports whether the node should postpone work that can wait. An overloaded node is busy too.
func (m *Monitor) IsBusy() bool { return m != nil && m.busy.Load() }

// IsOverloaded reports whether the node should refuse new clients.
func (m *Monitor) IsOverloaded() bool { return m != nil && m.overloaded.Load() }

// Run takes samples until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	for due := time.Now().Add(sampleInterval); sleep.For(ctx, time.Until(due)); due = time.Now().Add(sampleInterval) {
		m.record(max(time.Since(due), m.loopDelay()))
	}
	return nil
}

func (m *Monitor) record(delay time.Duration) {
	m.counters.Delay.Observe(delay)
	if delay > MaxDelay {
		m.late = min(m.late+1, overloadedSamples)
	} else {
		m.late = max(m.late-1, 0)
	}
	switch {
	case m.late == 0:
		m.busy.Store(false)
		if m.overloaded.Swap(false) {
			m.log.Info("this node is no longer overloaded, and accepts new clients again")
		}
	case m.late == overloadedSamples && !m.overloaded.Swap(true):
		m.log.Warn("this node is overloaded, so it postpones usage records and refuses new clients; add nodes or processors",
			"delay", delay.Round(time.Millisecond))
	case m.late >= busySamples:
		m.busy.Store(true)
	}
}

// Collect emits the metrics of admission.
func (m *Monitor) Collect(emit metrics.Emit) {
	var overloaded int64
	if m.IsOverloaded() {
		overloaded = 1
	}
	m.counters.Overloaded.Store(overloaded)
	m.counters.Waiting.Store(int64(m.slots.Waiting()))
	metrics.Collect(emit, &m.counters)
}
