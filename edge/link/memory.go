package link

import (
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/memory"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
)

// scarceAllowance is the most that a link leaves unacknowledged while half of the memory budget is in use.
const scarceAllowance = 1 << 20

// ringMemory counts the rings of one link against the node's budget, and says when its senders must pause. It is safe for concurrent use.
type ringMemory struct {
	budget    *memory.Budget
	account   *memory.StandaloneAccount
	ample     int64        // the allowance while memory is not scarce
	allowance atomic.Int64 // unacknowledged bytes that pause no sender
	unacked   atomic.Int64 // sum over the lanes
}

// open prepares m. The budget calls evict if it must end the link.
func (m *ringMemory) open(budget *memory.Budget, ring int, evict func()) {
	m.budget, m.account, m.ample = budget, budget.Account(evict), int64(ring/2)
	m.account.SetConsumer(ratelimit.Consumer{}) // a link serves all apps, so only its own size counts against it
	m.allowance.Store(m.ample)
}

func (m *ringMemory) close() { _ = m.account.Close() }

// excess returns by how much the unacknowledged bytes exceed the allowance.
func (m *ringMemory) excess() int { return int(m.unacked.Load() - m.allowance.Load()) }

// review adapts the allowance to the budget. It leaves the budget's lock alone while the link holds little.
func (m *ringMemory) review() {
	switch {
	case m.unacked.Load() < scarceAllowance:
	case m.budget.HalfUsed():
		m.allowance.Store(min(m.ample, scarceAllowance))
	default:
		m.allowance.Store(m.ample)
	}
}

// ringChangedLocked publishes the state of the stream's ring. As elsewhere, the smallest buffer is free.
func (s *stream) ringChangedLocked() {
	m := &s.link.memory
	unacked, size := int64(s.out.len()), max(len(s.out.buf)-minRingSize, 0)
	if s.err != nil {
		unacked, size = 0, 0
	}
	s.pending.Store(int64(s.out.end - max(s.sent, s.out.acked)))
	m.unacked.Add(unacked - s.unacked.Swap(unacked))
	if size != s.charged {
		m.account.Charge(size - s.charged)
		s.charged = size
		m.review()
	}
}
