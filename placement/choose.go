package placement

import (
	"cmp"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// defaultCapacity is the number of rooms assumed for a backend that declares no capacity.
const defaultCapacity = 1000

// Candidate describes a live backend that Choose may select for a room: its region, version and store, and how full it is.
type Candidate struct {
	ID           wire.BackendID
	BackendName  string
	Region       string
	Version      string
	Store        wire.StoreID
	LacksStore   bool   // see Backend.LacksStore
	Capacity     uint32 // preferred number of rooms, or 0 for the default of 1,000
	Rows         int    // rooms assigned in the table
	Pending      int    // rooms assigned but not yet committed
	ReportedLoad uint32 // self-reported load in thousandths of the capacity, or 0
	Draining     bool
	Standby      bool // implies Draining
}

// utilization returns how full the backend is, in thousandths of its capacity. It uses the reported load or the room count,
// whichever gives the higher value.
func (c *Candidate) utilization() uint64 {
	return max(uint64(c.ReportedLoad), uint64(c.Rows+c.Pending)*1000/uint64(c.RoomCapacity()))
}

// RoomCapacity returns the number of rooms at which the backend is full.
func (c *Candidate) RoomCapacity() int { return int(cmp.Or(c.Capacity, defaultCapacity)) }

// HasCapacity reports whether the backend is below its capacity.
func (c *Candidate) HasCapacity() bool { return c.utilization() < 1000 }

// betterThan reports whether backend c has a lower utilization than d. Ties go to the lower ratio of rooms to declared capacity, where an
// undeclared one counts as 1, and then to the older backend.
func (c *Candidate) betterThan(d *Candidate) bool {
	if a, b := c.utilization(), d.utilization(); a != b {
		return a < b
	}
	ca, cb := max(uint64(c.Capacity), 1), max(uint64(d.Capacity), 1)
	if a, b := uint64(c.Rows+c.Pending)*cb, uint64(d.Rows+d.Pending)*ca; a != b {
		return a < b
	}
	return c.ID < d.ID
}

// Distances is the interface through which Choose finds the nearest regions, by round-trip time.
type Distances interface {
	// Nearest returns the members of regions that are nearest to the region from, or nothing if no distance to any of them is known.
	Nearest(from string, regions []string) []string
}

// Inputs holds the candidate backends and the preferences for placing one room.
type Inputs struct {
	Candidates []Candidate      // Choose reorders this slice
	Version    string           // required backend version, if any
	Needs      Needs            // from Table.Needs; Version overrides the version in it
	Region     string           // preferred region, if any
	Fallback   string           // preferred region if Region has no candidate, and no known distance to a candidate
	Distances  Distances        // nil if none are known
	Taint      string           // name of a backend that is chosen only as a last resort
	Avoid      wire.BackendID   // backend to use only if all other candidates are tainted
	RefusedBy  []wire.BackendID // backends that have refused the room
	LastResort bool             // a standby backend may be chosen if no open one has the room's version and store
	Random     uint64           // random number that selects the two candidates to compare
}

// Choose selects a backend for a room. Equal inputs yield the same choice.
//
// Choose excludes backends that are draining or lack Version or the app's store, and returns ErrNoBackend if no candidate remains.
// It then filters by Needs, standby, health, Taint, Avoid, spare capacity and the distance from Region, skipping any filter that
// would exclude all candidates. It also returns ErrNoBackend if all that remain after the filters for health and capacity are in
// RefusedBy. Finally it uses Random to draw two candidates, and returns the less loaded of the two.
func Choose(in Inputs) (wire.BackendID, error) {
	left := filter(in.Candidates, func(c *Candidate) bool {
		hasVersion := in.Version == "" || c.Version == in.Version
		return (!c.Draining || c.Standby && in.LastResort) && hasVersion && !c.LacksStore
	})
	if len(left) == 0 {
		return 0, ErrNoBackend
	}

	hasLastVersion := func(c *Candidate) bool { return c.Version == in.Needs.Version }
	if in.Needs.Required {
		left = filterOrAll(left, hasLastVersion)
	}
	left = filterOrAll(left, func(c *Candidate) bool { return !c.Standby })

	// Filter by health and capacity before RefusedBy, so that refusals never send the room to an unhealthy backend or a full agent. The
	// former cannot run the room, and the latter would count the room as demand for more agents.
	left = filterOrAll(left, func(c *Candidate) bool { return c.ReportedLoad < wire.LoadDegraded })
	if len(in.RefusedBy) > 0 {
		left = filter(withSpace(left), func(c *Candidate) bool { return !slices.Contains(in.RefusedBy, c.ID) })
	}
	if len(left) == 0 {
		return 0, ErrNoBackend
	}

	if in.Taint != "" {
		left = filterOrAll(left, func(c *Candidate) bool { return c.BackendName != in.Taint })
	}
	if in.Avoid != 0 {
		left = filterOrAll(left, func(c *Candidate) bool { return c.ID != in.Avoid })
	}

	if in.Needs.ReservedUntil != 0 {
		left = filterOrAll(left, hasLastVersion)
	}
	left = withSpace(left)
	if in.Needs.Version != "" {
		left = filterOrAll(left, hasLastVersion)
	}
	left = in.nearest(left)

	best, other := pickTwo(left, in.Random)
	if other != nil && other.betterThan(best) {
		return other.ID, nil
	}
	return best.ID, nil
}

// withSpace returns the candidate backends below their capacity. If there are none, it returns all but the agents that report themselves
// full with wire.LoadNoPlace, or all candidates if each does. A backend that seems full by its rows may still have space, because a room
// that an agent refuses keeps its row for a moment.
func withSpace(cs []Candidate) []Candidate {
	if kept := filter(cs, (*Candidate).HasCapacity); len(kept) > 0 {
		return kept
	}
	return filterOrAll(cs, func(c *Candidate) bool { return c.ReportedLoad != wire.LoadNoPlace })
}

// nearest returns the candidates in the regions nearest to in.Region. If that yields none, it tries in.Fallback, and then returns all
// candidates. Without in.Distances, only candidates in exactly the named region count as near.
func (in *Inputs) nearest(cs []Candidate) []Candidate {
	regions := make([]string, 0, 8)
	for i := range cs {
		if !slices.Contains(regions, cs[i].Region) {
			regions = append(regions, cs[i].Region)
		}
	}
	if len(regions) == 1 {
		return cs
	}

	for _, from := range [...]string{in.Region, in.Fallback} {
		nearest := []string{from}
		if in.Distances != nil {
			nearest = in.Distances.Nearest(from, regions)
		}
		kept := filter(cs, func(c *Candidate) bool { return slices.Contains(nearest, c.Region) })
		if from != "" && len(kept) > 0 {
			return kept
		}
	}
	return cs
}

// filter moves the candidates that satisfy want to the front of cs, and returns them.
func filter(cs []Candidate, want func(*Candidate) bool) []Candidate {
	n := 0
	for i := range cs {
		if want(&cs[i]) {
			cs[n], cs[i] = cs[i], cs[n]
			n++
		}
	}
	return cs[:n]
}

// filterOrAll is like filter, but returns all of cs if no candidate satisfies want.
func filterOrAll(cs []Candidate, want func(*Candidate) bool) []Candidate {
	if kept := filter(cs, want); len(kept) > 0 {
		return kept
	}
	return cs
}

// pickTwo picks two distinct candidates by the two halves of the number random. If cs has a single candidate, b is nil.
func pickTwo(cs []Candidate, random uint64) (a, b *Candidate) {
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

// AtRoomLimit reports whether an app's room limit forbids adding a row for the given room. It is false for an unknown app.
func (t *Table) AtRoomLimit(app wire.AppID, room wire.RoomID) bool {
	c, done := t.readLock()
	defer done()
	e := c.appIndex.find(app)
	return e != nil && !e.deleting && e.atRoomLimit(room)
}

// Candidates appends a Candidate for each live backend of an app to dst, oldest first. It leaves Pending and ReportedLoad at 0.
func (t *Table) Candidates(app wire.AppID, dst []Candidate) []Candidate {
	c, done := t.readLock()
	defer done()
	e := c.appIndex.find(app)
	if e == nil {
		return dst
	}
	for _, slot := range e.live {
		backend := c.backends.get(slot)
		dst = append(dst, Candidate{
			ID: backend.ID, BackendName: backend.BackendName, Region: FoldRegion(backend.Region), Capacity: backend.Capacity,
			Rows: c.rowCounts[slot], Draining: backend.Draining, Standby: backend.Standby, Version: backend.Version, Store: backend.Store,
			LacksStore: backend.LacksStore(e.store),
		})
	}
	return dst
}
