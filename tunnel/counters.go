package tunnel

import (
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/metrics"
)

// Counters holds the metrics of all tunnels in a process. The zero value is ready to use. A nil *Counters counts nothing.
type Counters struct {
	all    metrics.Tunnels
	byKind [Native + 1]metrics.TunnelsOfKind
}

type dropReason uint8

const (
	dropChannel dropReason = iota
	dropAssembly
	dropTooBig
	dropOverrun
	dropUnreliable
)

func (c *Counters) dropped(reason dropReason) *atomic.Uint64 {
	m := &c.all
	return [...]*atomic.Uint64{&m.DroppedChannel, &m.DroppedAssembly, &m.DroppedTooBig, &m.DroppedOverrun, &m.DroppedUnreliable}[reason]
}

func (c *Counters) countAccepted(k Kind) {
	if c != nil {
		c.byKind[k].Accepted.Add(1)
	}
}

func (c *Counters) countRefused(reason string) {
	if c != nil {
		c.all.Refused.Add(reason, 1)
	}
}

func (c *Counters) countEnded(k Kind, reason string) {
	if c != nil {
		c.byKind[k].Ended.Add(reason, 1)
	}
}

func (c *Counters) countSkipped(n int) {
	if c != nil {
		c.all.Skipped.Add(uint64(n))
	}
}

func (c *Counters) countDropped(reason dropReason) {
	if c != nil {
		c.dropped(reason).Add(1)
	}
}

// Collect emits the metrics.
func (c *Counters) Collect(emit metrics.Emit) {
	if c == nil {
		return
	}
	metrics.Collect(emit, &c.all)
	for _, k := range []Kind{Legacy, Native} {
		metrics.Collect(emit, &c.byKind[k], "kind", k.String())
	}
}
