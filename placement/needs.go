package placement

import (
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// MemosLevel is the feature level from which the table knows the stores of backends, and remembers the version and the store of a
// room whose row is removed.
const MemosLevel = 4

// Needs holds the version that a room requires or prefers in its next backend.
type Needs struct {
	// Version is the version of the room's last backend, or empty if the room has no reason to keep that version.
	Version string
	// Required means that the room's row, reminder or players require Version. Otherwise it is only a preference.
	Required bool
	// ReservedUntil is the Unix time in milliseconds until which the players of a released room may still wait for it, or 0.
	ReservedUntil int64
}

// Needs returns the version that a room requires or prefers in its next backend. It comes from the backend of the room's
// row, or from the room's memo if it has no row.
func (t *Table) Needs(app wire.AppID, room wire.RoomID) Needs {
	c, done := t.readLock()
	defer done()
	e, row, hasRow := c.findRow(app, room)
	if e == nil {
		return Needs{}
	}

	last := e.memos[room]
	hasReminder := e.reminders[room] != 0
	if hasRow {
		last = c.memoOf(e, row)
	}

	needs := Needs{Version: last.version, ReservedUntil: last.reservedUntil}
	needs.Required = last.required && (hasRow || hasReminder || last.reservedUntil != 0)
	return needs
}

// HasVersion reports whether an app has a live backend with the given version that can take rooms, if only as a last resort.
func (t *Table) HasVersion(app wire.AppID, version string) bool {
	c, done := t.readLock()
	defer done()
	e := c.appIndex.find(app)
	return e != nil && slices.ContainsFunc(e.live, func(slot uint32) bool {
		backend := c.backends.get(slot)
		return backend.Version == version && backend.IsUsable()
	})
}

// AwaitsStore reports whether a room has no backend, only because none of the eligible backends has the app's store.
func (t *Table) AwaitsStore(app wire.AppID, room wire.RoomID) bool {
	if row, ok := t.Lookup(app, room); ok && !row.Free {
		return false
	}
	needs := t.Needs(app, room)
	open := filter(t.Candidates(app, nil), (*Candidate).IsUsable)
	if needs.Required {
		open = filterOrAll(open, func(c *Candidate) bool { return c.Version == needs.Version })
	}
	return len(open) > 0 && !slices.ContainsFunc(open, func(c Candidate) bool { return !c.LacksStore })
}

// ReserveVersion is the command that makes the table remember the version of a room's backend for players who still wait, and precedes the
// room's release. Until the room has its next backend, Needs then reports that version, whether or not the room has a reminder. The outcome
// is Stale unless the row has Epoch.
type ReserveVersion struct {
	App   wire.AppID
	Room  wire.RoomID
	Epoch wire.Epoch
	Until int64 // the proposer's Unix time in milliseconds at which no player waits any more
}

func (*ReserveVersion) Kind() Kind { return KindReserveVersion }

func (*ReserveVersion) NeedsLevel() uint16 { return MemosLevel }

func (v *ReserveVersion) layout(c *codec) { c.app(&v.App).room(&v.Room).epoch(&v.Epoch).i64(&v.Until) }

func (v *ReserveVersion) apply(c *tableState, _ uint64) Result {
	e, row, known := c.findRow(v.App, v.Room)
	switch {
	case c.level < MemosLevel || v.Until <= 0:
		return Result{Outcome: Refused}
	case !known || row.epoch != v.Epoch || e.deleting:
		return Result{Outcome: Stale}
	}
	m := e.memos[v.Room]
	m.reservedUntil = v.Until
	m.index = c.index
	e.putMemo(v.Room, m)
	return Result{Outcome: Done}
}
