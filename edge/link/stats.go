package link

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/metrics"
	"github.com/trunkline-edge/trunkline/wire"
)

type peerCounters struct {
	bytesOut, bytesIn, framesOut, framesIn, breaks, resumed atomic.Uint64
}

// Peer describes the links to and from another node.
type Peer struct {
	Lease wire.LeaseID
	// Links counts the links in both directions, and Connected counts those that are currently connected.
	Links, Connected int
	// Since is the start of the longest ongoing disconnection, or zero if all links are connected.
	Since time.Time
	// Flows counts the flows in both directions.
	Flows int
	// Pending is the number of unsent bytes, and Unacked the number of unacknowledged bytes.
	Pending, Unacked int
	// BytesOut, BytesIn, FramesOut and FramesIn are running totals. The byte counts exclude TLS overhead.
	BytesOut, BytesIn, FramesOut, FramesIn uint64
	// Breaks counts lost connections, and Resumed counts reconnects by the peer.
	Breaks, Resumed uint64
}

func (c *peerCounters) snapshot(lease wire.LeaseID) *Peer {
	return &Peer{
		Lease: lease, BytesOut: c.bytesOut.Load(), BytesIn: c.bytesIn.Load(), FramesOut: c.framesOut.Load(),
		FramesIn: c.framesIn.Load(), Breaks: c.breaks.Load(), Resumed: c.resumed.Load(),
	}
}

// peerCountersLocked returns the counters of a peer, creating them if necessary.
func (l *Links) peerCountersLocked(peer wire.LeaseID) *peerCounters {
	c := l.counts[peer]
	if c == nil {
		c = new(peerCounters)
		l.counts[peer] = c
	}
	return c
}

// Peers returns the statistics of all current peers, in no particular order.
func (l *Links) Peers() []Peer {
	l.mu.Lock()
	out := make([]Peer, 0, len(l.counts))
	for lease, c := range l.counts {
		out = append(out, *c.snapshot(lease))
	}
	l.mu.Unlock()
	for _, s := range l.streams() {
		if i := slices.IndexFunc(out, func(p Peer) bool { return p.Lease == s.peer }); i >= 0 {
			s.addStatsTo(&out[i])
		}
	}
	return out
}

func (s *stream) addStatsTo(p *Peer) {
	p.Links++
	p.Flows += s.link.flowCount()
	s.mu.Lock()
	defer s.mu.Unlock()
	p.Pending += int(s.out.end - max(s.sent, s.out.acked))
	p.Unacked += s.out.len()
	switch {
	case s.conn != nil:
		p.Connected++
	case p.Since.IsZero() || s.disconnectedAt.Before(p.Since):
		p.Since = s.disconnectedAt
	}
}

// Unreachable returns the peers that this node has failed to reach for at least d. It ignores accepted links, because only
// the peer can reconnect them.
func (l *Links) Unreachable(d time.Duration) []wire.LeaseID {
	var out []wire.LeaseID
	for _, s := range l.streams() {
		if connected, since := s.connState(); s.outgoing && !connected && time.Since(since) >= d && !slices.Contains(out, s.peer) {
			out = append(out, s.peer)
		}
	}
	return out
}

// Collect emits the metrics of all links.
func (l *Links) Collect(emit metrics.Emit) {
	l.mu.Lock()
	opened, accepted, sum := len(l.opened), len(l.accepted), l.endedTotals
	l.mu.Unlock()
	for _, p := range l.Peers() {
		sum.add(&p)
	}
	metrics.Collect(emit, &l.stats)
	metrics.Collect(emit, &metrics.LinkTotals{
		Opened: opened, Accepted: accepted, Flows: sum.Flows, Unacked: sum.Unacked, BytesOut: sum.BytesOut, BytesIn: sum.BytesIn,
		FramesOut: sum.FramesOut, FramesIn: sum.FramesIn, Breaks: sum.Breaks, Resumed: sum.Resumed,
	})
}

func (p *Peer) add(other *Peer) {
	p.Flows += other.Flows
	p.Unacked += other.Unacked
	p.BytesOut += other.BytesOut
	p.BytesIn += other.BytesIn
	p.FramesOut += other.FramesOut
	p.FramesIn += other.FramesIn
	p.Breaks += other.Breaks
	p.Resumed += other.Resumed
}
