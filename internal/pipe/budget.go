package pipe

import (
	"errors"
	"sync"
	"sync/atomic"
)

// ErrMemory means that the connection was closed to free memory, because its Budget was exhausted.
var ErrMemory = errors.New("pipe: connection closed because the memory budget is exhausted")

// Budget limits the total buffer memory of many connections and requests. Small buffers are not counted.
//
// Usage is tracked per owner. An owner is an ID that the caller chooses, such as the hash of an app ID. At the limit, the
// Budget finds the owner that uses the most memory and closes that owner's largest connection.
//
// All methods are safe for concurrent use. A nil Budget has no limit.
type Budget struct {
	max int64

	mu        sync.Mutex
	used      int64
	reserved  int64 // bytes reserved by Reserve; included in used
	freeing   int64 // bytes that evicted connections have yet to release; included in used
	evictions uint64
	byOwner   map[uint64]int64   // usage per owner, without zero entries
	conns     map[*Conn]struct{} // connections that use some of the Budget
}

// NewBudget returns a Budget of max bytes.
func NewBudget(max int64) *Budget {
	return &Budget{max: max, byOwner: make(map[uint64]int64), conns: make(map[*Conn]struct{})}
}

// Reserve reserves n bytes for an owner and reports whether it succeeded. To make space, it may close connections of owners
// that use more memory than this owner.
//
// Reservations cannot be evicted, so together they are limited to half of the Budget. Reserve also fails if the owner's
// total usage would exceed a quarter of the Budget.
func (b *Budget) Reserve(owner uint64, n int) bool {
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	usage := b.byOwner[owner] + int64(n)
	if b.reserved+int64(n) > b.max/2 || usage > b.max/4 || !b.evictToFit(int64(n), usage) {
		return false
	}
	b.reserved += int64(n)
	b.add(owner, int64(n))
	return true
}

// Unreserve cancels a reservation of n bytes.
func (b *Budget) Unreserve(owner uint64, n int) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reserved -= int64(n)
	b.add(owner, -int64(n))
}

// HalfUsed reports whether half of the Budget is in use. Optional buffers should stop growing then.
func (b *Budget) HalfUsed() bool {
	used, _ := b.Used()
	return b != nil && used >= b.max/2
}

// Used returns the number of bytes in use and the number of connections that the Budget has closed.
func (b *Budget) Used() (bytes int64, evictions uint64) {
	if b == nil {
		return 0, 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used, b.evictions
}

func (b *Budget) add(owner uint64, n int64) {
	b.used += n
	if b.byOwner[owner] += n; b.byOwner[owner] == 0 {
		delete(b.byOwner, owner)
	}
}

// evictToFit closes connections until n bytes are available, and reports whether it succeeded. It spares owners that use at
// most threshold bytes.
//
// Closing a connection may free less than expected, because other connections can refer to the same shared messages. A later
// call then closes more connections.
func (b *Budget) evictToFit(n, threshold int64) bool {
	for b.used-b.freeing+n > b.max {
		c := b.pickVictim()
		if c == nil || b.byOwner[c.owner] <= threshold {
			return false
		}
		backlogged := c.backlogged.Load()
		b.evictions++
		b.freeing += backlogged
		b.remove(c)
		c.evicted.Store(true)
		go func() { // Conn.fail takes locks that the caller may hold
			_ = c.fail(ErrMemory)
			b.mu.Lock()
			b.freeing -= backlogged
			b.mu.Unlock()
		}()
	}
	return true
}

// pickVictim returns the largest connection of the owner that uses the most memory, or nil if no connection is charged.
func (b *Budget) pickVictim() (victim *Conn) {
	for c := range b.conns {
		if victim == nil {
			victim = c
			continue
		}
		usage, victimUsage := b.byOwner[c.owner], b.byOwner[victim.owner]
		if usage > victimUsage || usage == victimUsage && c.reclaimableBytes() > victim.reclaimableBytes() {
			victim = c
		}
	}
	return victim
}

func (b *Budget) remove(c *Conn) {
	delete(b.conns, c)
	b.add(c.owner, -c.charged)
	c.charged = 0
	c.budgetState.Store(budgetReleased)
}

// Values of Conn.budgetState. Most connections are never charged, and close without locking the Budget.
const (
	budgetUnused = iota
	budgetCharged
	budgetReleased
)

// reclaimableBytes returns an upper bound for the bytes that closing the connection frees.
func (c *Conn) reclaimableBytes() int64 { return c.charged + c.backlogged.Load() }

// Charge counts n more bytes against the connection's Budget. A negative n releases bytes. If the charge exhausts the
// Budget, this connection or another may be closed.
func (c *Conn) Charge(n int) {
	b := c.budget
	if b == nil || n == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.budgetState.CompareAndSwap(budgetUnused, budgetCharged); c.budgetState.Load() == budgetReleased {
		return
	}
	if c.charged += int64(n); c.charged == 0 {
		delete(b.conns, c) // evicting c would free no memory
	} else {
		b.conns[c] = struct{}{}
	}
	b.add(c.owner, int64(n))
	if n > 0 {
		b.evictToFit(0, 0)
	}
}

// SetOwner sets the owner that the Budget charges for the connection's memory.
func (c *Conn) SetOwner(owner uint64) {
	b := c.budget
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(c.owner, -c.charged)
	c.owner = owner
	b.add(owner, c.charged)
}

func (c *Conn) currentOwner() uint64 {
	if c.budget == nil {
		return 0
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	return c.owner
}

// releaseBudget returns the memory of a closed connection to its Budget.
func (c *Conn) releaseBudget() {
	if c.budget == nil || c.budgetState.CompareAndSwap(budgetUnused, budgetReleased) {
		return
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	if c.budgetState.Load() == budgetCharged {
		c.budget.remove(c)
	}
}

// Shared is a reference-counted message that several Writers send from a single copy.
type Shared struct {
	b      []byte
	refs   atomic.Int32
	budget *Budget
	owner  uint64
}

var sharedPool = sync.Pool{New: func() any { return new(Shared) }}

// Share copies p into a message for [Writer.Append] and charges its memory to owner. The caller holds one reference and must
// call Release.
func (b *Budget) Share(owner uint64, p []byte) *Shared {
	return b.shareNoCopy(owner, append(TakeBuffer(len(p)), p...))
}

// shareNoCopy is like Share but takes ownership of buf, which must come from TakeBuffer.
func (b *Budget) shareNoCopy(owner uint64, buf []byte) *Shared {
	s := sharedPool.Get().(*Shared)
	s.b, s.budget, s.owner = buf, b, owner
	s.refs.Store(1)
	if b != nil {
		b.mu.Lock()
		b.add(owner, int64(cap(s.b)))
		b.evictToFit(0, 0)
		b.mu.Unlock()
	}
	return s
}

// Bytes returns the message's contents. The slice is valid until Release and must not be modified.
func (s *Shared) Bytes() []byte { return s.b }

// Release drops one reference. The last call frees the message.
func (s *Shared) Release() {
	if s.refs.Add(-1) > 0 {
		return
	}
	if b := s.budget; b != nil {
		b.mu.Lock()
		b.add(s.owner, -int64(cap(s.b)))
		b.mu.Unlock()
	}
	ReturnBuffer(s.b)
	s.b, s.budget = nil, nil
	sharedPool.Put(s)
}
