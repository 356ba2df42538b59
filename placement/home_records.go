package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// MaxHomes is the number of homes that the table remembers in each app for released rooms without a reminder.
	MaxHomes = 1 << 16
	// homeEvictBatch is how far below MaxHomes an eviction goes, so that the table rarely has to sort the records.
	homeEvictBatch = MaxHomes / 4
	// maxSectionHomes is the most home records in one section of a snapshot, which keeps that section below 1 MiB.
	maxSectionHomes = 1 << 12
)

// homeRecord is a room's home as the table stores it, with the region in which the room last ran and whether the room was deleted. A room
// with a row needs no record while it runs in its players' region.
type homeRecord struct {
	Home
	ranIn string // the region of the backend that has released the room last
	ends  bool   // the room was deleted, so its release drops the record
	index uint64 // the log entry that has written the record
}

func (h *homeRecord) layout(c *codec) {
	h.Home.layout(c)
	c.text(&h.ranIn, MaxRegion).bool(&h.ends).u64(&h.index)
}

// setHome records a new home for a room with a row. It does nothing if the new home has no region, or equals the room's current home.
func (c *tableState) setHome(e *appEntry, row storedRow, home Home) {
	if home.Region != "" && home != c.homeOf(e, row) {
		c.putHome(e, row, home)
	}
}

// keepHomeOnMove records a room's home before the room moves to a backend in another region. Without the record, that backend's region
// would count as the home.
func (c *tableState) keepHomeOnMove(e *appEntry, row storedRow, to *Backend) {
	if home := c.homeOf(e, row); home.Region != to.Region {
		c.putHome(e, row, home)
	}
}

// keepHomeOnRelease records a room's home if the room already has a record or the cluster spans regions. It drops the record if the room
// was deleted. Call it before removing the row of a room that has existed.
func (c *tableState) keepHomeOnRelease(e *appEntry, row storedRow) {
	switch {
	case e.homes[row.room].ends:
		delete(e.homes, row.room)
	case c.keepsHome(e, row.room):
		c.putHome(e, row, c.homeOf(e, row))
	}
}

func (c *tableState) keepsHome(e *appEntry, room wire.RoomID) bool {
	_, recorded := e.homes[room]
	return c.level >= HomesLevel && (recorded || c.spansRegions())
}

// endHome writes a home record for a deleted room and marks it, so that the room's release drops the record.
func (c *tableState) endHome(e *appEntry, row storedRow) {
	c.putHome(e, row, c.homeOf(e, row))
	if record, ok := e.homes[row.room]; ok {
		record.ends = true
		e.homes[row.room] = record
	}
}

// dropUnusedHome deletes a room's home record if the room was deleted, or if the record is no older than the row and the room has no
// memo of an earlier run. Call it before removing the row of a room that may never have existed.
func (e *appEntry) dropUnusedHome(row storedRow) {
	_, hasMemo := e.memos[row.room]
	record := e.homes[row.room]
	if record.ends || !hasMemo && record.index >= row.epoch.Index() {
		delete(e.homes, row.room)
	}
}

func (c *tableState) putHome(e *appEntry, row storedRow, home Home) {
	if c.level < HomesLevel || e.deleting || home.Region == "" {
		return
	}
	if e.homes == nil {
		e.homes = map[wire.RoomID]homeRecord{}
	}
	e.homes[row.room] = homeRecord{Home: home, ranIn: c.backends.get(row.backend).Region, index: c.index}
	if len(e.homes) > MaxHomes+e.rooms+e.resting {
		c.evictOldestHomes(e)
	}
}

// evictOldestHomes removes an app's oldest home records until three quarters of MaxHomes are left, beginning with the homes that nobody has
// chosen. It neither removes nor counts the records of rooms with a row or a reminder.
func (c *tableState) evictOldestHomes(e *appEntry) {
	type aged struct {
		source HomeSource
		index  uint64
		room   wire.RoomID
	}
	var all []aged
	for room, h := range e.homes {
		if _, _, hasRow := c.findRow(e.id, room); !hasRow && e.reminders[room] == 0 {
			all = append(all, aged{min(h.Source, HomeNamed), h.index, room})
		}
	}

	slices.SortFunc(all, func(a, b aged) int {
		return cmp.Or(cmp.Compare(a.source, b.source), cmp.Compare(a.index, b.index), cmp.Compare(a.room, b.room))
	})
	for _, old := range all[:max(0, len(all)-MaxHomes+homeEvictBatch)] {
		delete(e.homes, old.room)
	}
}

// writeHomes writes the rooms' home records in sections of this form, sorted by app and room. apps maps slots to positions in the snapshot.
//
//	u32 app | n times: u64 room, homeRecord
func (s *Snapshot) writeHomes(o *sectionWriter, apps []uint32) {
	slots, _ := sortSlots(len(s.apps), func(i int) bool { return len(s.apps[i].homes) > 0 },
		func(a, b int) int { return int(apps[a]) - int(apps[b]) })
	for _, slot := range slots {
		homes := s.apps[slot].homes
		for part := range slices.Chunk(slices.Sorted(maps.Keys(homes)), maxSectionHomes) {
			out := appendTo(o.buffer()).u32(&apps[slot])
			for _, room := range part {
				h := homes[room]
				h.layout(out.room(&room))
			}
			o.writeSection(sectionHomes, out.b)
		}
	}
}

func (s *restorer) readHomes(in *codec) error {
	var app uint32
	in.u32(&app)
	if s.c.level < HomesLevel || len(in.b) == 0 || int(app) >= len(s.apps) || s.apps[app].deleting {
		return snapshotError("malformed homes of app %d", app)
	}

	e := s.apps[app]
	if e.homes == nil {
		e.homes = map[wire.RoomID]homeRecord{}
	}

	for len(in.b) > 0 {
		var room wire.RoomID
		var h homeRecord
		h.layout(in.room(&room))
		if _, twice := e.homes[room]; twice || in.failed || h.Region == "" || h.index > s.c.index {
			return snapshotError("malformed home of room %s", room)
		}
		e.homes[room] = h
	}
	return nil
}
