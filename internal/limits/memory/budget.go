package memory

import (
	"sync"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
)

// Budget limits the total buffer memory of many connections and requests. Small buffers are not counted.
//
// All memory counts against a [ratelimit.Consumer]. At the limit, the Budget evicts the [Account] or [Reservation] with the
// highest [ratelimit.Rank], so the app, room, user or address that uses the most loses first.
//
// All methods are safe for concurrent use. A nil Budget has no limit.
type Budget struct {
	max int64 // the limit in bytes; constant

	mu           sync.Mutex                // guards the fields below, and the amounts in all accounts and reservations
	used         int64                     // bytes of all accounts, reservations and shared messages
	reserved     int64                     // bytes of reservations; included in used, and at most half of max
	freeing      int64                     // bytes that the owners of evicted accounts have yet to release; included in used
	evictions    uint64                    // accounts and reservations that were evicted so far
	accounts     map[*Account]Owner        // exactly the open accounts whose charge is not 0
	reservations map[*Reservation]struct{} // those that have grown, and are neither evicted nor released
	byConsumer   ratelimit.Tally           // used, divided among the consumers
}

// NewBudget returns a Budget of max bytes.
func NewBudget(max int64) *Budget {
	return &Budget{max: max, accounts: make(map[*Account]Owner), reservations: make(map[*Reservation]struct{})}
}

// HalfUsed reports whether at least half of the Budget is in use, which a nil Budget never is. Optional buffers should stop growing then.
func (b *Budget) HalfUsed() bool {
	used, _ := b.Used()
	return b != nil && used >= b.max/2
}

// Used returns the number of bytes in use and the number of accounts and reservations that the Budget has evicted.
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
	b.byConsumer.Add(consumer, n)
}

// evictToFit evicts accounts and reservations, highest rank first, until the Budget is within its limit or nothing is left to evict.
//
// Closing a connection may free less than expected, because other connections can refer to the same shared messages. A later
// call then closes more connections.
func (b *Budget) evictToFit() {
	for b.lacks(0) {
		evicted := b.evictAbove(ratelimit.Rank{})
		if !evicted {
			return
		}
	}
}

// lacks reports whether n more bytes would exceed the limit. It does not count the bytes that evicted owners are about to free.
func (b *Budget) lacks(n int64) bool { return b.used-b.freeing+n > b.max }

// evictAbove evicts the account or reservation with the highest rank, provided that this rank is above floor, and reports whether it did.
func (b *Budget) evictAbove(floor ratelimit.Rank) bool {
	r, highest := b.highestReservation(floor)
	a := b.highestAccount(highest)
	switch {
	case a != nil:
		a.evict(b.accounts[a])
	case r != nil:
		r.evict()
	default:
		return false
	}
	return true
}

// highestAccount returns the account with the highest rank, or nil if none is above floor. An account is ranked by the most memory that
// its eviction can free: its charges and its owner's backlog.
func (b *Budget) highestAccount(floor ratelimit.Rank) (found *Account) {
	highest := floor
	for a, owner := range b.accounts {
		if rank := b.byConsumer.Rank(a.consumer, a.charged+owner.Backlog()); rank.Above(highest) {
			found = a
			highest = rank
		}
	}
	return found
}

// highestReservation returns the reservation with the highest rank for eviction, and that rank, or nil and floor if none is above floor.
func (b *Budget) highestReservation(floor ratelimit.Rank) (found *Reservation, highest ratelimit.Rank) {
	highest = floor
	for r := range b.reservations {
		if rank := b.byConsumer.Rank(r.consumer, r.size); rank.Above(highest) {
			found = r
			highest = rank
		}
	}
	return found, highest
}
