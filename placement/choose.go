package placement

import (
	"fmt"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// defaultCapacity applies to backends that declare no capacity.
const defaultCapacity = 1000

// Candidate is a live backend that Choose may select.
type Candidate struct {
	ID          wire.BackendID
	BackendName string
	Region      string
	Capacity    uint32 // preferred number of rooms, or 0 for the default of 1,000
	Rows        int    // rooms assigned in the table
	Pending     int    // rooms assigned but not yet committed
	Reported    uint32 // self-reported load in thousandths of the capacity, or 0
	Draining    bool
}

// load returns the larger of the reported load and the load by room count, in thousandths.
func (c *Candidate) load() uint64 {
	capacity := uint64(c.Capacity)
	if capacity == 0 {
		capacity = defaultCapacity
	}
	return max(uint64(c.Reported), uint64(c.Rows+c.Pending)*1000/capacity)
}

// less orders by load, then by the exact ratio of rooms to capacity, then by age.
func (c *Candidate) less(d *Candidate) bool {
	if a, b := c.load(), d.load(); a != b {
		return a < b
	}
	ca, cb := max(uint64(c.Capacity), 1), max(uint64(d.Capacity), 1)
	if a, b := uint64(c.Rows+c.Pending)*cb, uint64(d.Rows+d.Pending)*ca; a != b {
		return a < b
	}
	return c.ID < d.ID
}

// Inputs holds the arguments of Choose.
type Inputs struct {
	Candidates []Candidate    // reordered by Choose
	Region     string         // preferred region, if any
	Taint      string         // name of a backend to use only as a last resort
	Avoid      wire.BackendID // backend to avoid, although it ranks above a tainted one
	Random     uint64         // selects the two candidates to compare
}

// Choice is the result of Choose.
type Choice struct {
	Backend     wire.BackendID
	BackendName string
	Load        uint64 // thousandths of its capacity, before this room

	considered, draining, tainted, avoided, elsewhere, full int
	region                                                  string
	other                                                   Candidate // the losing candidate, if any
	last                                                    string
}

// Choose selects a backend for a room deterministically. It excludes draining backends, and returns ErrNoBackend if none
// remains. It then filters by taint, Avoid, spare capacity and region, skipping any filter that would exclude all
// candidates. Finally it picks the less loaded of two random candidates.
func Choose(in Inputs) (Choice, error) {
	ch := Choice{considered: len(in.Candidates), region: in.Region}
	left := in.Candidates
	left, ch.draining = keep(left, func(c *Candidate) bool { return !c.Draining })
	if len(left) == 0 {
		return ch, ErrNoBackend
	}
	if in.Taint != "" {
		left, ch.tainted = prefer(left, func(c *Candidate) bool { return c.BackendName != in.Taint })
	}
	if in.Avoid != 0 {
		left, ch.avoided = prefer(left, func(c *Candidate) bool { return c.ID != in.Avoid })
	}
	left, ch.full = prefer(left, func(c *Candidate) bool { return c.load() < 1000 })
	if in.Region != "" {
		left, ch.elsewhere = prefer(left, func(c *Candidate) bool { return c.Region == in.Region })
	}
	best, other := twoOf(left, in.Random)
	if other != nil && other.less(best) {
		best, other = other, best
	}
	ch.Backend, ch.BackendName, ch.Load = best.ID, best.BackendName, best.load()
	if other != nil {
		ch.other = *other
	}
	switch {
	case in.Taint != "" && best.BackendName == in.Taint:
		ch.last = "although it may hold an old copy: there is no other"
	case in.Avoid != 0 && best.ID == in.Avoid:
		ch.last = "although it was to be avoided: there is no other"
	}
	return ch, nil
}

// keep moves the wanted candidates to the front. It returns them and the number of excluded ones.
func keep(cs []Candidate, want func(*Candidate) bool) ([]Candidate, int) {
	n := 0
	for i := range cs {
		if want(&cs[i]) {
			cs[n], cs[i] = cs[i], cs[n]
			n++
		}
	}
	return cs[:n], len(cs) - n
}

// prefer is like keep, but returns all candidates if none is wanted.
func prefer(cs []Candidate, want func(*Candidate) bool) ([]Candidate, int) {
	if kept, out := keep(cs, want); len(kept) > 0 {
		return kept, out
	}
	return cs, 0
}

// twoOf picks two different candidates. If there is only one, b is nil.
func twoOf(cs []Candidate, random uint64) (a, b *Candidate) {
	n := uint64(len(cs))
	i := (random >> 32) % n
	if n == 1 {
		return &cs[0], nil
	}
	j := (random & 0xffffffff) % (n - 1)
	if j >= i {
		j++
	}
	return &cs[i], &cs[j]
}

// Explain describes the reasons for the choice.
func (ch *Choice) Explain() string {
	parts := []string{fmt.Sprintf("%d candidates", ch.considered)}
	for _, p := range []struct {
		n   int
		why string
	}{
		{ch.draining, "draining"},
		{ch.tainted, "may hold an old copy"},
		{ch.avoided, "to be avoided"},
		{ch.full, "above capacity"},
		{ch.elsewhere, "outside region " + ch.region},
	} {
		if p.n > 0 {
			parts = append(parts, fmt.Sprintf("%d left out: %s", p.n, p.why))
		}
	}
	if ch.Backend == 0 {
		return strings.Join(append(parts, "no backend left"), "; ")
	}
	pick := fmt.Sprintf("backend %d (%q, load %d/1000)", ch.Backend, ch.BackendName, ch.Load)
	if ch.other.ID != 0 {
		pick += fmt.Sprintf(" over backend %d (%q, load %d/1000)", ch.other.ID, ch.other.BackendName, ch.other.load())
	}
	if ch.last != "" {
		pick += ", " + ch.last
	}
	return strings.Join(append(parts, pick), "; ")
}

// AtRoomLimit reports whether an app has reached its maximum number of rooms.
func (t *Table) AtRoomLimit(app wire.AppID) bool {
	c, done := t.view()
	defer done()
	e := c.appIndex.find(app)
	return e != nil && !e.deleting && e.rooms >= e.roomCap()
}

// Candidates appends the live backends of an app to dst, oldest first.
func (t *Table) Candidates(app wire.AppID, dst []Candidate) []Candidate {
	c, done := t.view()
	defer done()
	e := c.appIndex.find(app)
	if e == nil {
		return dst
	}
	for _, slot := range e.live {
		backend := c.backends.get(slot)
		dst = append(dst, Candidate{
			ID: backend.ID, BackendName: backend.BackendName, Region: backend.Region, Capacity: backend.Capacity,
			Rows: c.rowsOf[slot], Draining: backend.Draining,
		})
	}
	return dst
}
