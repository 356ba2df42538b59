package ratelimit

import "slices"

const tallyBits = 12

// Tally counts how much of a resource each party uses. The zero value is ready to use. It is not safe for concurrent use.
//
// It is a count-min sketch, so it has a fixed size and never allocates. Each party has a counter in each of two rows, which it
// shares with others, and the smaller one is its amount. An amount can thus be too high, but never too low.
type Tally struct {
	rows [2][1 << tallyBits]int64
}

func (t *Tally) counters(p party) (first, second *int64) {
	return &t.rows[0][p%(1<<tallyBits)], &t.rows[1][p>>(32-tallyBits)]
}

// Add adds n, which may be negative, to the amount of each party that the consumer h names, such as its app, room, user and address.
func (t *Tally) Add(h Consumer, n int64) {
	for _, p := range h {
		if p != 0 {
			first, second := t.counters(p)
			*first += n
			*second += n
		}
	}
}

func (t *Tally) amount(p party) int64 {
	if p == 0 {
		return 0
	}
	first, second := t.counters(p)
	return min(*first, *second)
}

// TakeSpare adds one place to each of h's parties, such as its user and its address, if the number of free places exceeds the sum of those
// parties' amounts. It reports whether it did. So a party that already has a place cannot take the last free one.
func (t *Tally) TakeSpare(h Consumer, free int) bool {
	var used int64
	for _, p := range h {
		used += t.amount(p)
	}
	if used >= int64(free) {
		return false
	}
	t.Add(h, 1)
	return true
}

// Rank tells which of several things, such as connections, loses first when a resource is exhausted. It has the amounts of a
// thing's parties and the thing's own size, largest first.
//
// The highest rank belongs to the party that uses the most, of whatever kind. Among that party's things the next largest party
// decides, and so on. A user is thus not charged with the excess of another one in the same app, room or network.
type Rank [kinds + 1]int64

// Rank returns the rank for eviction of something that belongs to h, such as a connection, and that uses size of the resource. It consists
// of size and the amounts of h's parties, largest first.
func (t *Tally) Rank(h Consumer, size int64) (r Rank) {
	for i, p := range h {
		r[i] = t.amount(p)
	}
	r[kinds] = size
	slices.Sort(r[:])
	slices.Reverse(r[:])
	return r
}

// Above reports whether r is higher than other, so that its owner is evicted first. It compares their amounts in order, largest first.
func (r Rank) Above(other Rank) bool { return slices.Compare(r[:], other[:]) > 0 }
