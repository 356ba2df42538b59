package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// MaxMemos is the number of memos that the table keeps in each app for released rooms without a reminder.
	MaxMemos = 1 << 16
	// memoEvictBatch is how far below MaxMemos an eviction goes, so that the table rarely has to sort the memos.
	memoEvictBatch = MaxMemos / 4
)

// memo holds the version and the store of a room's last backend after the room's row is removed. The version limits the choice of the next
// backend, and the store only shows that the room has saved state.
type memo struct {
	version       string
	required      bool // a client has required the version
	store         wire.StoreID
	reservedUntil int64  // the Until of the last ReserveVersion, or 0 once the room has its next backend
	index         uint64 // the log entry that has written the memo
}

func (m *memo) layout(c *codec) {
	c.text(&m.version, wire.MaxVersionText).bool(&m.required).store(&m.store).i64(&m.reservedUntil).u64(&m.index)
}

// memoOf returns what the table would remember of a room if its row were removed now: its backend's store and, if the room requires or
// has reserved it, its backend's version.
func (c *tableState) memoOf(e *appEntry, row storedRow) memo {
	backend := c.backends.get(row.backend)
	m := memo{store: backend.Store, reservedUntil: e.memos[row.room].reservedUntil, index: c.index}
	m.required = row.flags&flagVersionRequired != 0
	if m.required || m.reservedUntil != 0 { // a player's RequireVersion may still be on its way
		m.version = backend.Version
	}
	return m
}

// leaveMemo stores the version and store that a room's next backend should have as the room's memo, or deletes the memo if there is
// neither. It does nothing below MemosLevel or for an app that is being deleted. Call it before removing the row.
func (c *tableState) leaveMemo(e *appEntry, row storedRow) {
	if c.level < MemosLevel || e.deleting {
		return
	}
	if m := c.memoOf(e, row); m.version != "" || m.store != 0 {
		e.putMemo(row.room, m)
	} else {
		delete(e.memos, row.room)
	}
}

// followMemo updates the memo of a room's last backend when the room gets a new one: it ends any reservation, and forgets a version that
// differs from the new backend's. It returns flagVersionRequired for the row if the room still requires that version. The memo stays,
// because a tentative row may be removed without leaving a new memo. An app without a store gets the new backend's.
func (c *tableState) followMemo(e *appEntry, room wire.RoomID, to *Backend) (flags rowFlags) {
	e.store = cmp.Or(e.store, to.Store)
	m, ok := e.memos[room]
	if !ok {
		return 0
	}

	if m.required && m.version == to.Version && (e.reminders[room] != 0 || m.reservedUntil != 0) {
		flags = flagVersionRequired
	}

	if m.version != to.Version {
		m.version, m.required = "", false
	}
	m.reservedUntil = 0
	e.memos[room] = m
	return flags
}

func (e *appEntry) putMemo(room wire.RoomID, m memo) {
	if e.memos == nil {
		e.memos = map[wire.RoomID]memo{}
	}
	e.memos[room] = m
	if len(e.memos) > MaxMemos+len(e.reminders) {
		e.evictOldestMemos()
	}
}

// evictOldestMemos removes the app's oldest memos until three quarters of MaxMemos are left, not counting those of rooms with a reminder,
// which it keeps. If a removed memo has named a store, the app is marked as having rooms without a memo.
func (e *appEntry) evictOldestMemos() {
	type aged struct {
		index uint64
		room  wire.RoomID
	}
	var all []aged
	for room, m := range e.memos {
		if e.reminders[room] == 0 {
			all = append(all, aged{m.index, room})
		}
	}

	slices.SortFunc(all, func(a, b aged) int { return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(a.room, b.room)) })
	for _, old := range all[:len(all)-MaxMemos+memoEvictBatch] {
		e.hasRoomsWithoutMemo = e.hasRoomsWithoutMemo || e.memos[old.room].store != 0
		delete(e.memos, old.room)
	}
}

// maxSectionMemos is the most memos in one section of a snapshot, which keeps that section below 512 KiB.
const maxSectionMemos = 1 << 12

// writeMemos writes the rooms' memos in sections of this form, sorted by app and room. apps maps slots to positions in the snapshot.
//
//	u32 app | n times: u64 room, memo
func (s *Snapshot) writeMemos(o *sectionWriter, apps []uint32) {
	slots, _ := sortSlots(len(s.apps), func(i int) bool { return len(s.apps[i].memos) > 0 },
		func(a, b int) int { return int(apps[a]) - int(apps[b]) })
	for _, slot := range slots {
		memos := s.apps[slot].memos
		for part := range slices.Chunk(slices.Sorted(maps.Keys(memos)), maxSectionMemos) {
			out := appendTo(o.buffer()).u32(&apps[slot])
			for _, room := range part {
				m := memos[room]
				m.layout(out.room(&room))
			}
			o.writeSection(sectionMemos, out.b)
		}
	}
}

func (s *restorer) readMemos(in *codec) error {
	var app uint32
	in.u32(&app)
	if s.c.level < MemosLevel || len(in.b) == 0 || int(app) >= len(s.apps) || s.apps[app].deleting {
		return snapshotError("malformed memos of app %d", app)
	}

	e := s.apps[app]
	if e.memos == nil {
		e.memos = map[wire.RoomID]memo{}
	}

	for len(in.b) > 0 {
		var room wire.RoomID
		var m memo
		m.layout(in.room(&room))
		if _, twice := e.memos[room]; twice || in.failed || m.index > s.c.index {
			return snapshotError("malformed memo of room %s", room)
		}
		e.memos[room] = m
	}
	return nil
}
