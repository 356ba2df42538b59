package client

import (
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// wheelSlots is the number of sweep steps per ping interval.
const wheelSlots = 16

// timingWheel spreads the joined clients over slots. One goroutine checks one slot per tick, which avoids a timer per
// client.
type timingWheel struct {
	mu     sync.Mutex
	slots  [wheelSlots][]*client
	next   int // the slot for the next client
	cursor int // the slot to check next
	count  int
}

func (w *timingWheel) add(c *client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	slot := w.next
	w.next = (w.next + 1) % wheelSlots
	c.wheelIndex = int32(len(w.slots[slot])*wheelSlots + slot)
	w.slots[slot] = append(w.slots[slot], c)
	w.count++
}

func (w *timingWheel) remove(c *client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.wheelIndex < 0 {
		return
	}
	slot, i := int(c.wheelIndex)%wheelSlots, int(c.wheelIndex)/wheelSlots
	list := w.slots[slot]
	last := len(list) - 1
	list[i] = list[last]
	list[i].wheelIndex = c.wheelIndex
	list[last] = nil
	w.slots[slot] = list[:last]
	c.wheelIndex = -1
	w.count--
}

func (w *timingWheel) len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count
}

func (w *timingWheel) all() []*client {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Concat(w.slots[:]...)
}

// advance returns a copy of the next slot, so that clients may be removed while the caller checks them.
func (w *timingWheel) advance() []*client {
	w.mu.Lock()
	defer w.mu.Unlock()
	list := slices.Clone(w.slots[w.cursor])
	w.cursor = (w.cursor + 1) % wheelSlots
	return list
}

// sweep checks the clients in one slot of the timing wheel.
func (s *Server) sweep(now time.Time) {
	for _, c := range s.wheel.advance() {
		s.checkClient(c, now)
	}
}

// checkClient runs once per ping interval for each client. It pings a silent client, unless the reader is too busy to see a
// reply. It disconnects a client that has missed two pings, reads too slowly, or has an expired token.
func (s *Server) checkClient(c *client, now time.Time) {
	defer c.closeOnPanic()
	c.checkExpiry(now)
	c.announceNodes()
	if !s.deps.Load.IsBusy() { // a later sweep catches up
		c.session.Sweep()
		c.measure()
	}
	if c.midMessage.Swap(false) {
		_ = c.Heartbeat() // the client could time out, because its own heartbeats are queued behind a large message
	}
	if c.pc.Pending() > 0 {
		c.Flush() // disconnects a slow client even without new messages
	}
	if !c.readState.CompareAndSwap(readerActive, readerSilent) && c.readState.Load() == readerSilent {
		s.handleSilence(c)
		return
	}
	c.missedPings = 0
}

// handleSilence pings or disconnects a client that has sent nothing for a whole ping interval.
func (s *Server) handleSilence(c *client) {
	if c.keepAliveOnly {
		return
	}
	if c.pc.Pending() > 0 { // a ping would queue behind these bytes; Stall and MaxDelay detect a dead client instead
		c.missedPings = 0
		return
	}
	if c.missedPings++; c.missedPings > 2 {
		c.closeWithLabel(wire.CodeGoingAway, "No answer to pings", labelIdle)
		return
	}
	s.counters.Pings.Add(1)
	c.ping()
}
