package nearer

import (
	"slices"
	"time"
)

const (
	// samples is how many of a node's last successful probes count. Their shortest round trip is its distance, so slow answers do no harm.
	samples = 8
	// enoughSamples is the number of probes that IsPlainlyFar requires before it calls a node far.
	enoughSamples = 3
	// A node that is far, or not ready, is probed again after a pause. That pause is its time in that state divided by farShare or
	// failureShare, and at most maxFarPause or maxFailurePause. A busy node looks far too, so the first pauses are short.
	farShare, maxFarPause         = 2, 30 * time.Minute
	failureShare, maxFailurePause = 16, 30 * time.Second
)

// Survey holds what one connection's probes have found out about other nodes: their round trips, and since when they are ready or far. It
// decides which nodes to probe next, and which one to move to. A is a node's address. The zero value is ready for use.
type Survey[A comparable] struct {
	nodes map[A]*candidate // exactly the addresses of the last call to Due
	own   time.Duration    // the round trip to the current node at that call
}

type candidate struct {
	roundTrips []time.Duration // of the last successful probes, at most samples; not empty if ready
	ready      bool            // in the last probe
	wasDown    bool            // some probe found the node not ready, so it may be busy after a restart
	far        bool            // it is measured, and no nearer than the current node
	since      time.Time       // the last change of ready or far
	probedAt   time.Time       // zero before the first probe
}

func (c *candidate) pause() time.Duration {
	switch {
	case c.far:
		return min(c.probedAt.Sub(c.since)/farShare, maxFarPause)
	case c.ready:
		return 0
	}
	return min(c.probedAt.Sub(c.since)/failureShare, maxFailurePause)
}

// Due returns the addresses in addrs that this round probes: the new and the ready nearer nodes, and the far or unready ones whose pause is
// over. It forgets all nodes outside addrs, and stores own, the round trip to the current node.
func (s *Survey[A]) Due(now time.Time, addrs []A, own time.Duration) (due []A) {
	known := s.nodes
	s.own = own
	s.nodes = make(map[A]*candidate, len(addrs))
	for _, addr := range addrs {
		c := known[addr]
		if c == nil {
			c = new(candidate)
		}
		s.nodes[addr] = c
		if now.Sub(c.probedAt) >= c.pause() {
			due = append(due, addr)
		}
	}
	return due
}

// Record stores the result of a probe that Due has asked for at the time now. For a ready node, it keeps roundTrip among the last samples,
// and judges by the shortest whether the node is far. It also notes the time if the node's readiness or that judgment has changed.
func (s *Survey[A]) Record(now time.Time, addr A, ready bool, roundTrip time.Duration) {
	c := s.nodes[addr]
	far := c.far
	if ready {
		c.roundTrips = append(c.roundTrips, roundTrip)
		c.roundTrips = c.roundTrips[max(len(c.roundTrips)-samples, 0):]
		far = !Nearer(slices.Min(c.roundTrips), s.own)
	}

	if ready != c.ready || far != c.far || c.since.IsZero() {
		c.ready = ready
		c.far = far
		c.since = now
	}
	c.wasDown = c.wasDown || !ready
	c.probedAt = now
}

// IsPlainlyFar reports whether a node was ready in every probe, and no nearer in at least enoughSamples of them. addr must come from Due.
func (s *Survey[A]) IsPlainlyFar(addr A) bool {
	c := s.nodes[addr]
	return c.far && !c.wasDown && len(c.roundTrips) >= enoughSamples
}

// Changed resets the pauses of the nodes that were not ready, so that the next round probes them. Call it when the cluster's nodes change.
func (s *Survey[A]) Changed() {
	for _, c := range s.nodes {
		if !c.ready {
			c.since = c.probedAt
		}
	}
}

// Choice returns the nearest ready node and its round trip. ok is true only if that node is nearer than own, the round trip to the current
// node, and has been ready for the time wait.
func (s *Survey[A]) Choice(own, wait time.Duration) (addr A, roundTrip time.Duration, ok bool) {
	roundTrip = own
	for a, c := range s.nodes {
		if !c.ready || c.far {
			continue
		}
		if least := slices.Min(c.roundTrips); Nearer(least, own) && least < roundTrip {
			addr = a
			roundTrip = least
			ok = c.probedAt.Sub(c.since) >= wait
		}
	}
	return addr, roundTrip, ok
}
