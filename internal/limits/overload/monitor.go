package overload

import (
	"context"
	"log/slog"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
)

const (
	sampleInterval = 100 * time.Millisecond
	// A sample measures how long input waits for a processor. A node is busy if at least busySamples of the last 16 exceed busyDelay. It stays
	// so for busyFor more samples, because the delay falls as soon as it postpones work.
	busyDelay   = 20 * time.Millisecond
	busySamples = 4
	busyFor     = 100 // samples
	// The node's lateness is a score from 0 to maxLateness. A sample adds one for each full overloadDelay, and a sample below overloadDelay
	// subtracts one. From maxLateness until the score is 0 again, the node is overloaded, unless it uses little processor time. One sample
	// adds at most maxPerSample, however long the process has paused.
	overloadDelay = 100 * time.Millisecond
	maxPerSample  = 3
	maxLateness   = 10
)

// noticeInterval is the least time between two equal log lines that the node is busy or waits for a processor, which can recur for hours.
const noticeInterval = 10 * time.Minute

// Refusal is the text with which an overloaded node refuses a new client.
const Refusal = "The node is overloaded. Try again later, or at another node."

// Monitor measures how long the input of connected clients waits for a processor, and decides from that whether the node is busy or
// overloaded. A nil Monitor never finds the node busy.
type Monitor struct {
	slots     *Slots
	loopDelay func() time.Duration
	log       *slog.Logger

	// Owned by Run.
	recent   uint16 // a bit for each of the last samples, set if it exceeded busyDelay
	busyLeft int    // the samples for which the node stays busy
	usage    usage
	since    time.Time // when the node became overloaded
	notices  *loglimit.Logger

	lateness   atomic.Int32
	busy       atomic.Bool
	overloaded atomic.Bool
	refused    atomic.Int64 // since the node became overloaded
	counters   metrics.Delays
}

// NewMonitor returns a Monitor that measures the delay of Go's scheduler, and that of the event loops, which loopDelay returns. While input
// is late, the Monitor makes the given slots pause.
func NewMonitor(slots *Slots, loopDelay func() time.Duration, log *slog.Logger) *Monitor {
	return &Monitor{slots: slots, loopDelay: loopDelay, log: log, notices: loglimit.New(log, noticeInterval), usage: usage{quota: slots.rests.quota}}
}

// IsBusy reports whether input has recently been late, so that the node should postpone work that can wait. A nil Monitor is never busy.
func (m *Monitor) IsBusy() bool { return m != nil && m.busy.Load() }

// IsLate reports whether the node's lateness is above 0, as after input has waited overloadDelay. That may explain a missed deadline.
func (m *Monitor) IsLate() bool { return m != nil && m.lateness.Load() > 0 }

// IsOverloaded reports whether input has been so late that the node should refuse new clients. A nil Monitor is never overloaded.
func (m *Monitor) IsOverloaded() bool { return m != nil && m.overloaded.Load() }

// RefusesNewcomer reports whether the node is overloaded and must refuse a new client. If so, it counts that refusal for the log.
func (m *Monitor) RefusesNewcomer() bool {
	if !m.IsOverloaded() {
		return false
	}
	m.refused.Add(1)
	return true
}

// Run measures, once per sampleInterval, how late Go's scheduler and the event loops are, until ctx ends. From the larger delay, it updates
// the histogram, the pauses of the slots, and whether the node is busy or overloaded.
func (m *Monitor) Run(ctx context.Context) error {
	for due := time.Now().Add(sampleInterval); chans.Sleep(ctx, time.Until(due)); due = time.Now().Add(sampleInterval) {
		m.record(max(time.Since(due), m.loopDelay()))
	}
	return nil
}

func (m *Monitor) record(delay time.Duration) {
	m.counters.Input.Observe(delay)
	m.slots.rests.isLate.Store(delay >= overloadDelay)
	m.usage.sample(time.Now())
	m.updateBusy(delay)
	m.updateOverloaded(delay)
}

func (m *Monitor) updateBusy(delay time.Duration) {
	m.recent <<= 1
	if delay > busyDelay {
		m.recent |= 1
	}

	m.busyLeft = max(m.busyLeft-1, 0)
	if bits.OnesCount16(m.recent) >= busySamples {
		m.busyLeft = busyFor
	}

	if m.busyLeft > 0 && !m.IsBusy() {
		m.notices.Log(slog.LevelInfo, "busy", "this node is busy, so it postpones usage records and measures fewer round trips")
	}
	m.busy.Store(m.busyLeft > 0)
}

func (m *Monitor) updateOverloaded(delay time.Duration) {
	lateness := max(m.lateness.Load()-1, 0)
	if delay >= overloadDelay {
		lateness = min(m.lateness.Load()+int32(min(delay/overloadDelay, maxPerSample)), maxLateness)
	}
	m.lateness.Store(lateness)

	switch {
	case m.IsOverloaded() && (lateness == 0 || m.usage.isSlight()):
		m.overloaded.Store(false)
		m.log.Info("this node is no longer overloaded, and accepts new clients again",
			"lasted", time.Since(m.since).Round(sampleInterval), "refused", m.refused.Swap(0))
	case m.IsOverloaded() || lateness < maxLateness:
	case m.usage.isSlight():
		m.notices.Warn("this node waits for a processor although it uses little time, so it refuses nobody; check what else runs on its machine",
			"delay", delay.Round(time.Millisecond))
	default:
		m.overloaded.Store(true)
		m.since = time.Now()
		m.log.Warn("this node is overloaded, so it postpones usage records and refuses new clients; add nodes or processors",
			"delay", delay.Round(time.Millisecond))
	}
}

// Collect emits whether the node is busy or overloaded, how many goroutines wait for a slot, and the histogram of input delays.
func (m *Monitor) Collect(emit metrics.Emit) {
	metrics.Collect(emit, &metrics.Load{Busy: m.IsBusy(), Overloaded: m.IsOverloaded(), Waiting: m.slots.Waiting()})
	metrics.Collect(emit, &m.counters)
}
