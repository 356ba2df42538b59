// Package netsim simulates network delay, packet loss and partitions. It does not model bandwidth or duplicate packets.
//
// A [Path] describes the delay and loss from one host to another, and a [Link] applies them to packets. [Delayed] wraps real
// sockets in links for `trunkline dev --rtt`, and [LastMile] those of clients for `trunkline dev --lag`. In tests, test/faultnet
// applies the simulation to real processes, and test/memnet applies it to in-memory sockets.
//
// A Link runs one goroutine while it has packets in flight. It does not need to be closed. An active [Conn] runs two more,
// which end after its Close.
package netsim

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Path describes the delay and loss from one host to another. The zero value has no delay or loss.
type Path struct {
	Delay  time.Duration
	Jitter time.Duration // upper bound of a random additional delay
	Loss   float64       // fraction of packets to drop, from 0 to 1
}

// ArrivalTime returns when a packet sent now will arrive, including random jitter.
func (p Path) ArrivalTime(random *rand.Rand) time.Time {
	delay := p.Delay
	if p.Jitter > 0 {
		delay += time.Duration(random.Int64N(int64(p.Jitter)))
	}
	return time.Now().Add(delay)
}

// ShouldDrop reports whether to drop a packet. It returns true with probability p.Loss.
func (p Path) ShouldDrop(random *rand.Rand) bool { return p.Loss > 0 && random.Float64() < p.Loss }

// minResendDelay is the shortest retransmission timeout of TCP on Linux.
const minResendDelay = 200 * time.Millisecond

// resendDelay returns how much later a stream's data arrives if its packet is lost: one round trip, but at least minResendDelay.
func (p Path) resendDelay() time.Duration { return max(2*p.Delay, minResendDelay) }

// maxQueue is the maximum number of packets in flight on a link. Send drops packets beyond this limit.
const maxQueue = 4000

// Link simulates one direction of a network connection. It delivers packets in order with the delay and loss of a Path, and can be cut. It
// is safe for concurrent use.
type Link struct {
	mu      sync.Mutex
	path    Path
	cut     bool
	random  *rand.Rand
	dropped int
	queue   []packet
}

type packet struct {
	arrival time.Time
	deliver func()
}

// NewLink returns a link with no delay or loss. The seed makes any loss and jitter added by SetPath reproducible.
func NewLink(seed uint64) *Link { return &Link{random: rand.New(rand.NewPCG(seed, 1))} }

// SetPath sets the delay and loss of future packets.
func (l *Link) SetPath(p Path) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.path = p
}

// SetCut cuts or restores the link. A cut link drops all packets, including those in flight.
func (l *Link) SetCut(cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = cut
}

// IsCut reports whether the link is cut.
func (l *Link) IsCut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cut
}

// Dropped returns the number of packets that Send has dropped.
func (l *Link) Dropped() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dropped
}

// Send queues a simulated packet without blocking, and the link calls deliver when it arrives. Send drops and counts the packet instead if
// the link is cut, if its queue is full, or at random by the path's loss.
func (l *Link) Send(deliver func()) {
	l.mu.Lock()
	drop := l.cut || l.path.ShouldDrop(l.random) || len(l.queue) >= maxQueue
	if drop {
		l.dropped++
	}
	l.mu.Unlock()
	if !drop {
		l.enqueue(deliver, 0)
	}
}

// sendReliably queues a packet like Send, but ignores the queue's limit, so the caller must bound the queue. A packet that the path would
// lose arrives after a retransmission delay instead, and holds up those behind it. Only a cut link discards the packet.
func (l *Link) sendReliably(deliver func()) {
	var late time.Duration
	l.mu.Lock()
	if l.path.ShouldDrop(l.random) {
		late = l.path.resendDelay()
	}
	l.mu.Unlock()
	l.enqueue(deliver, late)
}

func (l *Link) enqueue(deliver func(), late time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = append(l.queue, packet{l.path.ArrivalTime(l.random).Add(late), deliver})
	if len(l.queue) == 1 {
		go l.drain()
	}
}

// drain delivers each queued packet at its arrival time, or discards it if the link is cut, until the queue is empty. Each packet stays in
// the queue during its delivery, so that enqueue does not see an empty queue and start a second goroutine.
func (l *Link) drain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) > 0 {
		p := l.queue[0]
		l.mu.Unlock()
		time.Sleep(time.Until(p.arrival))
		if !l.IsCut() {
			p.deliver()
		}

		l.mu.Lock()
		l.queue[0] = packet{}
		l.queue = l.queue[1:]
	}
}
