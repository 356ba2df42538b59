package memory

import (
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// Reservation is the part of a Budget that one request's body uses. One goroutine at a time may call its methods, and any may
// call Evicted.
//
// Reservations together get half of the Budget, so that uploads alone never close a connection.
type Reservation struct {
	budget   *Budget            // constant, like the next two; nil means unlimited
	consumer ratelimit.Consumer // against whom size counts
	expected int64              // the body's announced length, or negative
	size     int64              // bytes that count against the Budget; 0 after an eviction or Release; guarded by budget.mu
	evicted  atomic.Bool        // the Budget has taken the memory back, so GrowTo fails

	mu      sync.Mutex // guards onEvict, also while it runs
	onEvict func()     // nil after Release
}

// Reserve returns an empty Reservation for a request's body. expected is the body's announced length, or negative if that is unknown.
//
// If the Budget evicts the Reservation, it calls onEvict in a new goroutine, and the caller must then free the body promptly.
// onEvict must not block, and is not called after Release has returned.
func (b *Budget) Reserve(consumer ratelimit.Consumer, expected int64, onEvict func()) *Reservation {
	return &Reservation{budget: b, consumer: consumer, expected: expected, onEvict: onEvict}
}

// GrowTo raises the Reservation to size bytes, and reports whether it succeeded. The bytes must fit in the Budget, and in the half of it
// that reservations share. It makes space by evicting the reservations and accounts that rank higher, and fails if that is not enough, or
// if the Reservation itself has been evicted. Without a Budget, it always succeeds.
func (r *Reservation) GrowTo(size int) bool {
	b := r.budget
	if b == nil {
		return true
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if r.Evicted() {
		return false
	}

	more := int64(size) - r.size
	fits := r.makeSpace(more)
	if !fits {
		return false
	}

	r.size += more
	b.reserved += more
	b.add(r.consumer, more)
	b.reservations[r] = struct{}{}
	return true
}

// makeSpace evicts reservations and accounts that rank above this Reservation, until the additional bytes fit both in the Budget and in the
// half of it that reservations may use. It returns false if the Reservation itself would be the next to be evicted.
//
// r competes with the size that its buffer may reach. If it competed with its present size, new uploads would keep evicting those
// that are almost complete, and under overload none would finish.
func (r *Reservation) makeSpace(more int64) bool {
	b := r.budget
	claim := max(more, r.finalSize()-r.size)
	b.byConsumer.Add(r.consumer, claim)
	defer b.byConsumer.Add(r.consumer, -claim)

	for b.reserved+more > b.max/2 {
		victim, _ := b.highestReservation(b.byConsumer.Rank(r.consumer, r.size+claim))
		if victim == nil {
			return false
		}
		victim.evict()
	}

	for b.lacks(more) {
		evicted := b.evictAbove(b.byConsumer.Rank(r.consumer, r.size+claim))
		if !evicted {
			return false
		}
	}
	return true
}

// finalSize estimates the largest size that the body's buffer may reach: twice the expected length or, for a body above MinBuffer, the size
// of the pooled buffer for that length if that is larger. It is negative if the length is unknown.
func (r *Reservation) finalSize() int64 {
	if index, size := sizeClass(int(r.expected)); r.expected > MinBuffer && index < len(pools) {
		return max(2*r.expected, int64(size))
	}
	return 2 * r.expected
}

func (r *Reservation) evict() {
	r.budget.evictions++
	r.remove()
	r.evicted.Store(true)
	go func() { // onEvict may take locks that the caller holds
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.onEvict != nil {
			r.onEvict()
		}
	}()
}

func (r *Reservation) remove() {
	b := r.budget
	delete(b.reservations, r)
	b.reserved -= r.size
	b.add(r.consumer, -r.size)
	r.size = 0
}

// Evicted reports whether the Budget has taken the memory back. It returns false if r is nil.
func (r *Reservation) Evicted() bool { return r != nil && r.evicted.Load() }

// Release returns the reserved memory to the Budget, and ensures that onEvict no longer runs. It does nothing if r is nil or released.
func (r *Reservation) Release() {
	if r == nil || r.budget == nil {
		return
	}
	r.budget.mu.Lock()
	r.remove()
	r.budget.mu.Unlock()

	r.mu.Lock()
	defer r.mu.Unlock()
	r.onEvict = nil
}
