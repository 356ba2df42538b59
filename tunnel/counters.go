package tunnel

import (
	"sync"
	"sync/atomic"
)

// Counters holds the metrics of all tunnels in a process. The zero value is ready to use. A nil *Counters counts nothing.
type Counters struct {
	accepted, framesIn, framesOut [Native + 1]atomic.Uint64 // indexed by Kind
	skipped                       atomic.Uint64
	dropped                       [numDropReasons]atomic.Uint64

	mu      sync.Mutex
	refused map[string]uint64
	ended   map[endKey]uint64
}

type endKey struct {
	kind   Kind
	reason string
}

type dropReason uint8

const (
	dropChannel    dropReason = iota // the channel is not open
	dropAssembly                     // the fragment belongs to an abandoned message
	dropTooBig                       // the message exceeds the size limit
	dropOverrun                      // the sender ignored Admit and overflowed the queue
	dropUnreliable                   // the message is unreliable and the connection is congested
	numDropReasons
)

var dropNames = [numDropReasons]string{"channel", "assembly", "too_big", "overrun", "unreliable"}

func (c *Counters) countAccepted(k Kind) {
	if c != nil {
		c.accepted[k].Add(1)
	}
}

func (c *Counters) countRefused(reason string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refused == nil {
		c.refused = make(map[string]uint64)
	}
	c.refused[reason]++
}

func (c *Counters) countEnded(k Kind, reason string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.ended = make(map[endKey]uint64)
	}
	c.ended[endKey{k, reason}]++
}

func (c *Counters) countSkipped(n int) {
	if c != nil {
		c.skipped.Add(uint64(n))
	}
}

func (c *Counters) countDropped(reason dropReason) {
	if c != nil {
		c.dropped[reason].Add(1)
	}
}

// Collect calls emit for each metric, passing labels as alternating keys and values. All metric names start with "tunnel_".
func (c *Counters) Collect(emit func(name string, value float64, labels ...string)) {
	if c == nil {
		return
	}
	for _, k := range []Kind{Legacy, Native} {
		emit("tunnel_accepted_total", float64(c.accepted[k].Load()), "kind", k.String())
		emit("tunnel_frames_total", float64(c.framesIn[k].Load()), "kind", k.String(), "direction", "in")
		emit("tunnel_frames_total", float64(c.framesOut[k].Load()), "kind", k.String(), "direction", "out")
	}
	emit("tunnel_skipped_frames_total", float64(c.skipped.Load()))
	for i, name := range dropNames {
		emit("tunnel_dropped_total", float64(c.dropped[i].Load()), "reason", name)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for reason, n := range c.refused {
		emit("tunnel_refused_total", float64(n), "reason", reason)
	}
	for key, n := range c.ended {
		emit("tunnel_ended_total", float64(n), "kind", key.kind.String(), "reason", key.reason)
	}
}
