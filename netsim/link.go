// Package netsim simulates network delay, packet loss and cuts. It does not model bandwidth or duplicate packets.
//
// A [Path] describes one direction between two hosts, and a [Link] carries packets along it. [Delayed] puts links in
// front of real sockets for `trunkline dev --rtt`. Tests attach processes with test/faultnet, and in-memory sockets with
// cluster/clustertest.
//
// A Link runs one goroutine while it has packets in flight. It does not need to be closed.
package netsim

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Path describes one direction between two hosts. The zero value delivers every packet immediately.
type Path struct {
	Delay  time.Duration
	Jitter time.Duration // upper bound of a random additional delay
	Loss   float64       // fraction of packets to drop, from 0 to 1
}

// Arrival returns the arrival time of a packet that is sent now.
func (p Path) Arrival(random *rand.Rand) time.Time {
	delay := p.Delay
	if p.Jitter > 0 {
		delay += time.Duration(random.Int64N(int64(p.Jitter)))
	}
	return time.Now().Add(delay)
}

// Drops reports whether the next packet is lost.
func (p Path) Drops(random *rand.Rand) bool { return p.Loss > 0 && random.Float64() < p.Loss }

// maxQueue is the number of packets in flight at which a link drops new ones, like a router.
const maxQueue = 4000

// Link delivers packets in order along a Path. It is safe for concurrent use.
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

// NewLink returns a link without faults. The seed determines its loss and jitter.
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

// Send sends a packet without blocking. Unless the packet is dropped, the link calls deliver at its arrival time.
func (l *Link) Send(deliver func()) {
	l.mu.Lock()
	drop := l.cut || l.path.Drops(l.random) || len(l.queue) >= maxQueue
	if drop {
		l.dropped++
	}
	l.mu.Unlock()
	if !drop {
		l.enqueue(deliver)
	}
}

func (l *Link) enqueue(deliver func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = append(l.queue, packet{l.path.Arrival(l.random), deliver})
	if len(l.queue) == 1 {
		go l.drain()
	}
}

// drain delivers the queued packets. Each stays in the queue until it is delivered, so that enqueue never starts a second
// goroutine.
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
