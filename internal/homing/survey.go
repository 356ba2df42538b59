package homing

import (
	"slices"
	"time"
)

const (
	// samples is the number of probes whose shortest round trip counts, so that one slow answer does not make a node look far.
	samples = 3
	// farPause is the time between two probes of a node that is no nearer than the current one.
	farPause = 30 * time.Minute
	// A node that is not ready is probed again after a share of the time for which that has been so.
	failureShare    = 16
	maxFailurePause = 30 * time.Second
)

// Survey has what one connection's probes have found out about other nodes. A is a node's address. The zero value is ready for use.
type Survey[A comparable] struct {
	nodes map[A]*candidate
}

type candidate struct {
	roundTrips []time.Duration // of the last successful probes
	ready      bool            // the result of the last probe
	since      time.Time       // the first of the probes in a row that had this result
	probedAt   time.Time
}

func (c *candidate) isFar(own time.Duration) bool {
	return len(c.roundTrips) == samples && !Nearer(slices.Min(c.roundTrips), own)
}

func (c *candidate) pause(own time.Duration) time.Duration {
	switch {
	case c.isFar(own):
		return farPause
	case c.ready:
		return 0
	}
	return min(c.probedAt.Sub(c.since)/failureShare, maxFailurePause)
}

// Due returns those of addrs that this round probes, and forgets all other nodes. own is the round trip to the current node.
func (s *Survey[A]) Due(now time.Time, addrs []A, own time.Duration) (due []A) {
	known := s.nodes
	s.nodes = make(map[A]*candidate, len(addrs))
	for _, addr := range addrs {
		c := known[addr]
		if c == nil {
			c = new(candidate)
		}
		s.nodes[addr] = c
		if now.Sub(c.probedAt) >= c.pause(own) {
			due = append(due, addr)
		}
	}
	return due
}

// Record takes the result of a probe that Due has asked for at the time now. roundTrip counts only if the node is ready.
func (s *Survey[A]) Record(now time.Time, addr A, ready bool, roundTrip time.Duration) {
	c := s.nodes[addr]
	if ready != c.ready || c.since.IsZero() {
		c.ready, c.since = ready, now
	}
	c.probedAt = now
	if ready {
		c.roundTrips = append(c.roundTrips, roundTrip)
		c.roundTrips = c.roundTrips[max(len(c.roundTrips)-samples, 0):]
	}
}

// Changed records that the cluster's nodes have changed, so that those that were not ready are probed at once.
func (s *Survey[A]) Changed() {
	for _, c := range s.nodes {
		if !c.ready {
			c.since = c.probedAt
		}
	}
}

// Choice returns the nearest ready node and its round trip, if it is nearer than own and has been ready for the time wait.
func (s *Survey[A]) Choice(own, wait time.Duration) (addr A, roundTrip time.Duration, ok bool) {
	roundTrip = own
	for a, c := range s.nodes {
		if !c.ready {
			continue
		}
		if least := slices.Min(c.roundTrips); Nearer(least, own) && least < roundTrip {
			addr, roundTrip, ok = a, least, c.probedAt.Sub(c.since) >= wait
		}
	}
	return addr, roundTrip, ok
}
