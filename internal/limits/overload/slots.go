package overload

import (
	"runtime"
	"sync"
	"time"
)

// stuckAfter is how long goroutines may wait without any slot being released, before the taken slots are replaced with new ones. Work in a
// slot should only compute, for a few milliseconds, so work that takes this long must be blocked.
const stuckAfter = 100 * time.Millisecond

// heldPerFresh is how many clients that have waited for a backend may get a slot ahead of one new client's handshake.
const heldPerFresh = 16

// Slots limits how many goroutines do the work of admitting clients. The others wait outside Go's run queue. A nil Slots has no limit.
type Slots struct {
	size  int
	rests rests

	mu          sync.Mutex
	free        int
	generation  Slot // rises when stuck slots are replaced
	held, fresh queue
	overtaken   int    // how many held clients have gone ahead of the oldest handshake
	handovers   uint64 // counts the slots that went to a waiter
	watching    bool   // a timer checks that handovers rises
}

// Slot is a goroutine's permission to do the work of admitting a client. It is never zero, so a caller can use zero for none.
type Slot uint32

// queue has a channel for each goroutine that waits for a slot, oldest first. The waiter receives its slot on that channel.
type queue []chan Slot

func (q *queue) pop() chan Slot {
	first := (*q)[0]
	(*q)[0] = nil
	*q = (*q)[1:]
	return first
}

// NewSlots returns Slots for size goroutines at a time. If quota is not nil, they pause so as to leave a part of that CPU quota unused.
func NewSlots(size int, quota *Quota) *Slots {
	return &Slots{size: size, free: size, rests: rests{quota: quota}, generation: 1}
}

// Take waits for a slot, behind all earlier callers and up to heldPerFresh callers of Pass for each, and then for the end of any pause in
// admission, and returns the slot. The caller must release it before it waits for anything, above all for a client.
func (s *Slots) Take() Slot {
	if s == nil {
		return 1
	}
	slot := s.take(&s.fresh)
	time.Sleep(s.rests.left())
	return slot
}

// Pass blocks until a client that has waited for a backend may continue: it waits for a slot, and releases that slot immediately. Up to
// heldPerFresh such clients go ahead of each caller of Take. This spaces them, because many wake at once, and each has little to do.
func (s *Slots) Pass() {
	if s == nil {
		return
	}
	slot := s.take(&s.held)
	// Yield while holding the slot. Otherwise it would be free again at once, and the other clients would stay in Go's run queue instead
	// of waiting in s.held.
	runtime.Gosched()
	s.Release(slot)
}

func (s *Slots) take(line *queue) Slot {
	s.mu.Lock()
	if s.free > 0 {
		defer s.mu.Unlock()
		s.free--
		return s.generation
	}

	turn := make(chan Slot, 1)
	*line = append(*line, turn)
	if !s.watching {
		s.watchLocked()
	}
	s.mu.Unlock()
	return <-turn
}

// Release gives a slot to the next waiter, or frees it if nobody waits. Callers of Pass come first, up to heldPerFresh for each caller of
// Take. It ignores a slot that has been replaced because it was stuck.
func (s *Slots) Release(slot Slot) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if slot == s.generation {
		s.handOverLocked()
	}
}

func (s *Slots) handOverLocked() {
	s.handovers++
	switch {
	case len(s.held) > 0 && s.overtaken < heldPerFresh:
		if len(s.fresh) > 0 {
			s.overtaken++
		}
		s.held.pop() <- s.generation
	case len(s.fresh) > 0:
		s.overtaken = 0
		s.fresh.pop() <- s.generation
	default:
		s.free++
	}
}

// watchLocked starts a timer. If no slot is released within stuckAfter, the timer writes the taken slots off, and hands new ones to the
// waiting goroutines. It starts again for as long as there are waiters.
func (s *Slots) watchLocked() {
	s.watching = true
	before := s.handovers
	time.AfterFunc(stuckAfter, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.handovers == before {
			s.generation = max(s.generation+1, 1)
			for range s.size {
				s.handOverLocked()
			}
		}

		s.watching = false
		if len(s.held)+len(s.fresh) > 0 {
			s.watchLocked()
		}
	})
}

// Waiting returns the number of goroutines that wait for a slot.
func (s *Slots) Waiting() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.held) + len(s.fresh)
}
