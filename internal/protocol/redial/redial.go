// Package redial chooses the address and the delay of each attempt to reach a node.
package redial

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/wire"
)

// MinDelay and MaxDelay limit the delay between two rounds of dialing. A round tries every node's address once.
const (
	MinDelay = 100 * time.Millisecond
	MaxDelay = 5 * time.Second
)

// Schedule tries each address once per round. The delay between rounds doubles up to MaxDelay. Jitter keeps the clients of a
// failed node from reconnecting all at once.
type Schedule struct {
	addrs    []string
	index    int
	attempts int // addresses dialed in the current round
	delay    time.Duration
}

// New returns a schedule for dialing addrs, in a random order unless inOrder is set.
func New(addrs []string, inOrder bool) *Schedule {
	s := &Schedule{addrs: addrs}
	if !inOrder { // with only a random start, all clients of a failed node would go to the same next one
		s.addrs = slices.Clone(addrs)
		rand.Shuffle(len(addrs), func(i, j int) { s.addrs[i], s.addrs[j] = s.addrs[j], s.addrs[i] })
	}
	return s
}

// Len returns the number of node addresses in the schedule.
func (s *Schedule) Len() int { return len(s.addrs) }

// RoundOver reports whether the next attempt starts a new round because the current one has failed.
func (s *Schedule) RoundOver() bool { return s.attempts == len(s.addrs) }

// Next counts an attempt, and returns its address and the delay before dialing it. Only the first attempt of a round can have a delay,
// which has jitter, grows after each failed round, and is at most limit.
func (s *Schedule) Next(limit time.Duration) (addr string, wait time.Duration) {
	if s.RoundOver() {
		s.attempts = 0
		s.delay = backoff.Next(s.delay, MinDelay, limit)
	}
	s.delay = min(s.delay, limit)
	s.attempts++
	if s.attempts == 1 && s.delay > 0 {
		wait = backoff.Jitter(s.delay)
	}
	return s.Rotate(), wait
}

// Rotate returns the next address and moves on to the one after it, in a circle, without counting an attempt.
func (s *Schedule) Rotate() string {
	addr := s.addrs[s.index]
	s.index = (s.index + 1) % len(s.addrs)
	return addr
}

// Prefer replaces the schedule's addresses with addr, which is dialed next, followed by others as fallbacks.
func (s *Schedule) Prefer(addr string, others []string) {
	s.addrs = append([]string{addr}, others...)
	s.index = 0
}

// Reset forgets the failed attempts to dial, so that a new round over the addresses begins and the delay between rounds is short again.
func (s *Schedule) Reset() {
	s.attempts = 0
	s.delay = MinDelay / 2
}

// Follow adjusts the schedule for a close code's reconnect policy. ReconnectNow retries the same address, and ReconnectLater ends the
// round, so that the next attempt comes after a delay. Other policies change nothing.
func (s *Schedule) Follow(policy wire.Reconnect) {
	switch policy {
	case wire.ReconnectNow:
		s.index = (s.index + len(s.addrs) - 1) % len(s.addrs)
	case wire.ReconnectLater:
		s.attempts = len(s.addrs)
	}
}
