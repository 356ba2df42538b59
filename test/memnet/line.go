package memnet

import (
	"math/rand/v2"
	"time"
)

// headerSize is that of IPv4 and TCP together. It counts towards a limit on the size of packets.
const headerSize = 40

// path is one direction between two hosts. The network's lock guards it.
type path struct {
	Path
	cut, resets               bool
	maxPacket, bytesPerSecond int64 // 0 means unlimited
	busyUntil                 time.Time

	traffic Traffic
	dropped int // packets, segments and dials that a fault has stopped or delayed
}

// arrivalOf sends a payload of this size, and returns when it arrives.
func (p *path) arrivalOf(size int, random *rand.Rand) time.Time {
	arrival := p.ArrivalTime(random)
	if p.bytesPerSecond == 0 {
		return arrival
	}
	wait := max(0, time.Until(p.busyUntil)) + time.Duration(int64(size)*int64(time.Second)/p.bytesPerSecond)
	p.busyUntil = time.Now().Add(wait)
	return arrival.Add(wait)
}

// Line controls the traffic from one host to another.
type Line struct {
	net      *Network
	from, to string
}

// Line returns one direction between two hosts.
func (n *Network) Line(from, to string) Line { return Line{n, from, to} }

// change also delivers the stream data that the line no longer blocks.
func (l Line) change(f func(*path)) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	f(l.net.path(l.from, l.to))
	l.net.resumeStreams()
}

// SetPath sets the delay and loss.
func (l Line) SetPath(p Path) { l.net.SetPath(l.from, l.to, p) }

// SetCut blocks all traffic, or lets it pass again.
func (l Line) SetCut(cut bool) {
	if cut {
		l.net.Cut(l.from, l.to)
	} else {
		l.change(func(p *path) { p.cut = false })
	}
}

// SetReset sets whether a write resets its stream, and a dial is refused.
func (l Line) SetReset(resets bool) { l.change(func(p *path) { p.resets = resets }) }

// SetMaxPacket drops larger packets, and stalls a stream at a larger write. The size 0 removes the limit.
func (l Line) SetMaxPacket(size int64) { l.change(func(p *path) { p.maxPacket = size }) }

// SetRate limits the bandwidth. The rate 0 removes the limit.
func (l Line) SetRate(bytesPerSecond int64) {
	l.change(func(p *path) { p.bytesPerSecond = bytesPerSecond })
}

// Dropped returns how many packets, segments and dials the line's faults have stopped or delayed.
func (l Line) Dropped() int {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	return l.net.path(l.from, l.to).dropped
}
