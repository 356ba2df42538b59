package faultnet

import (
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
)

// A line carries the traffic from one host to another. It is a link between namespaces, or a memnet.Line.
type line interface {
	SetPath(netsim.Path)
	SetCut(bool)
	SetReset(bool)
	SetMaxPacket(size int64)
	SetRate(bytesPerSecond int64)
	Dropped() int
}

type link struct {
	*netsim.Link
	reset atomic.Bool
	delay atomic.Int64 // of the link's path, in nanoseconds

	maxPacket, bytesPerSecond atomic.Int64 // 0 means unlimited
	busyUntil                 time.Time    // owned by the sender's forward loop
	overLimit                 atomic.Int64 // packets that the two limits have dropped
}

// maxBacklog is the longest time that a packet waits for a link with a limited rate.
const maxBacklog = 100 * time.Millisecond

// admit applies the link's limits to a packet. It returns the time at which the packet has passed, or false to drop it.
func (l *link) admit(size int64) (passed time.Time, ok bool) {
	limit := l.maxPacket.Load()
	rate := l.bytesPerSecond.Load()
	if limit > 0 && size > limit || time.Until(l.busyUntil) > maxBacklog {
		l.overLimit.Add(1)
		return passed, false
	}
	if rate > 0 {
		l.busyUntil = time.Now().Add(max(0, time.Until(l.busyUntil)) + time.Duration(size*int64(time.Second)/rate))
	}
	return l.busyUntil, true
}

func (l *link) SetPath(p netsim.Path) {
	l.Link.SetPath(p)
	l.delay.Store(int64(p.Delay))
}

func (l *link) SetReset(resets bool)         { l.reset.Store(resets) }
func (l *link) SetMaxPacket(size int64)      { l.maxPacket.Store(size) }
func (l *link) SetRate(bytesPerSecond int64) { l.bytesPerSecond.Store(bytesPerSecond) }
func (l *link) Dropped() int                 { return l.Link.Dropped() + int(l.overLimit.Load()) }
