package pipe

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/ratelimit"
)

// ErrMemory means that the connection was closed to free memory, because its Budget was exhausted.
var ErrMemory = errors.New("pipe: connection closed because the memory budget is exhausted")

// Budget limits the total buffer memory of many connections and requests. Small buffers are not counted.
//
// All memory counts against a [ratelimit.Consumer]. At the limit, the Budget evicts the connection or [Reservation] with the
// highest [ratelimit.Rank], so the app, room, user or address that holds the most loses first.
//
// All methods are safe for concurrent use. A nil Budget has no limit.
type Budget struct {
	max int64

	mu           sync.Mutex
	used         int64
	reserved     int64 // bytes of reservations; included in used
	freeing      int64 // bytes that evicted connections have yet to release; included in used
	evictions    uint64
	conns        map[*Conn]struct{} // connections that use some of the Budget
	reservations map[*Reservation]struct{}
	held         ratelimit.Tally
}

// NewBudget returns a Budget of max bytes.
func NewBudget(max int64) *Budget {
	return &Budget{max: max, conns: make(map[*Conn]struct{}), reservations: make(map[*Reservation]struct{})}
}

// HalfUsed reports whether half of the Budget is in use. Optional buffers should stop growing then.
func (b *Budget) HalfUsed() bool {
	used, _ := b.Used()
	return b != nil && used >= b.max/2
}

// Used returns the number of bytes in use and the number of connections and reservations that the Budget has evicted.
func (b *Budget) Used() (bytes int64, evictions uint64) {
	if b == nil {
		return 0, 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used, b.evictions
}

func (b *Budget) add(consumer ratelimit.Consumer, n int64) {
	b.used += n
	b.held.Add(consumer, n)
}

// evictToFit evicts until the Budget is within its limit, or nothing is left to evict.
//
// Closing a connection may free less than expected, because other connections can refer to the same shared messages. A later
// call then closes more connections.
func (b *Budget) evictToFit() {
	for b.lacks(0) && b.evictAbove(ratelimit.Rank{}) {
	}
}

// lacks reports whether n more bytes would exceed the limit.
func (b *Budget) lacks(n int64) bool { return b.used-b.freeing+n > b.max }

// evictAbove evicts the connection or reservation with the highest rank. It returns false if none is above floor.
func (b *Budget) evictAbove(floor ratelimit.Rank) bool {
	r, highest := b.highestReservation(floor)
	var victim *Conn
	for c := range b.conns {
		if rank := b.held.Rank(c.consumer, c.reclaimableBytes()); rank.Above(highest) {
			victim, highest = c, rank
		}
	}
	switch {
	case victim != nil:
		b.evictConn(victim)
	case r != nil:
		r.evict()
	default:
		return false
	}
	return true
}

func (b *Budget) evictConn(c *Conn) {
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

func (b *Budget) remove(c *Conn) {
	delete(b.conns, c)
	b.add(c.consumer, -c.charged)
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
	b.add(c.consumer, int64(n))
	if n > 0 {
		b.evictToFit()
	}
}

// SetConsumer sets the consumer that the Budget charges for the connection's memory.
func (c *Conn) SetConsumer(consumer ratelimit.Consumer) {
	b := c.budget
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(c.consumer, -c.charged)
	c.consumer = consumer
	b.add(consumer, c.charged)
}

// Consumer returns the consumer that the Budget charges for the connection's memory.
func (c *Conn) Consumer() ratelimit.Consumer {
	if c.budget == nil {
		return ratelimit.Consumer{}
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	return c.consumer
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
	b        []byte
	refs     atomic.Int32
	budget   *Budget
	consumer ratelimit.Consumer
}

var sharedPool = sync.Pool{New: func() any { return new(Shared) }}

// Share copies p into a message for [Writer.Append] and charges its memory to consumer. The caller holds one reference and must
// call Release.
func (b *Budget) Share(consumer ratelimit.Consumer, p []byte) *Shared {
	return b.shareNoCopy(consumer, append(TakeBuffer(len(p)), p...))
}

// shareNoCopy is like Share but takes ownership of buf, which must come from TakeBuffer.
func (b *Budget) shareNoCopy(consumer ratelimit.Consumer, buf []byte) *Shared {
	s := sharedPool.Get().(*Shared)
	s.b, s.budget, s.consumer = buf, b, consumer
	s.refs.Store(1)
	if b != nil {
		b.mu.Lock()
		b.add(consumer, int64(cap(s.b)))
		b.evictToFit()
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
		b.add(s.consumer, -int64(cap(s.b)))
		b.mu.Unlock()
	}
	ReturnBuffer(s.b)
	s.b, s.budget = nil, nil
	sharedPool.Put(s)
}
