package placement

import (
	"iter"
	"maps"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// RemindersLevel is the feature level that adds reminders.
const RemindersLevel = 3

// Reminder says that a room must be loaded from a certain time on, because its store has an alarm or posts. It outlives the
// room's row.
type Reminder struct {
	App       wire.AppID
	Room      wire.RoomID
	At        int64 // the earliest of the RestTimes, or 0 if the reminder is held
	RestTimes       // zero if the reminder is held
}

func newReminder(app wire.AppID, room wire.RoomID, value int64, retries retrySet) Reminder {
	r := Reminder{App: app, Room: room, At: max(value, 0), RestTimes: retries[room]}
	if r.Retry == 0 {
		r.Alarm = r.At
	}
	return r
}

// Held reports whether the reminder has no time and is due at once. Only the room's store then knows the alarm's time.
func (r Reminder) Held() bool { return r.At == 0 }

// reminderSet maps an app's rooms to their reminders. A positive value is the due time, in Unix milliseconds. A negative value marks a held
// reminder, and is the negated log index of its last HoldReminder.
type reminderSet map[wire.RoomID]int64

// Reminder returns a room's reminder, or false if the room has none.
func (t *Table) Reminder(app wire.AppID, room wire.RoomID) (Reminder, bool) {
	c, done := t.readLock()
	defer done()
	e := c.appIndex.find(app)
	if e == nil {
		return Reminder{}, false
	}
	value, ok := e.reminders[room]
	return newReminder(app, room, value, e.retries), ok
}

// Reminders yields a copy of an app's reminders, in unspecified order. To keep up with them afterwards, follow Table.Changes
// for ReminderChanged and AppRemoved.
func (t *Table) Reminders(app wire.AppID) iter.Seq[Reminder] {
	return func(yield func(Reminder) bool) {
		var set reminderSet
		var retries retrySet
		c, done := t.readLock()
		if e := c.appIndex.find(app); e != nil {
			set = maps.Clone(e.reminders)
			retries = maps.Clone(e.retries)
		}
		done()

		for room, value := range set {
			if !yield(newReminder(app, room, value, retries)) {
				return
			}
		}
	}
}

// RestingRooms returns an app's rooms that have a reminder but no row: at most limit of them, sorted by ID, and none with an ID below from.
// The Row of each is zero.
func (t *Table) RestingRooms(app wire.AppID, from wire.RoomID, limit int) []Room {
	return firstRooms(limit, func(yield func(Room) bool) {
		for r := range t.Reminders(app) {
			if _, hasRow := t.Lookup(app, r.Room); !hasRow && r.Room >= from && !yield(Room{App: app, Room: r.Room}) {
				return
			}
		}
	})
}

// atRoomLimit reports whether the app's room limit forbids a new row for room. A room with only a reminder still counts against the
// limit, so that it can always be loaded for its alarm.
func (e *appEntry) atRoomLimit(room wire.RoomID) bool {
	return e.reminders[room] == 0 && e.rooms+e.resting >= e.roomLimit()
}

// putReminder sets a room's reminder, drops its retry, and lists the change for Table.Changes. Like removeReminder, it leaves the update of
// appEntry.resting to its caller.
func (c *tableState) putReminder(e *appEntry, room wire.RoomID, value int64) {
	if e.reminders == nil {
		e.reminders = reminderSet{}
	}
	e.reminders[room] = value
	e.removeRetry(room)
	c.recordChange(Change{Kind: ReminderChanged, App: e.id, Room: room})
}

func (c *tableState) removeReminder(e *appEntry, room wire.RoomID) {
	if _, known := e.reminders[room]; !known {
		return
	}
	delete(e.reminders, room)
	if len(e.reminders) == 0 {
		e.reminders = nil // a map never shrinks
	}
	e.removeRetry(room)
	c.recordChange(Change{Kind: ReminderChanged, App: e.id, Room: room})
}

// HoldReminder is the command that gives a room a reminder that is due at once, in place of any other. The outcome is Stale unless the row
// has Epoch and a live backend.
type HoldReminder struct {
	App   wire.AppID
	Room  wire.RoomID
	Epoch wire.Epoch
}

func (*HoldReminder) Kind() Kind { return KindHoldReminder }

func (*HoldReminder) NeedsLevel() uint16 { return RemindersLevel }

func (h *HoldReminder) layout(c *codec) { c.app(&h.App).room(&h.Room).epoch(&h.Epoch) }

func (h *HoldReminder) apply(c *tableState, index uint64) Result {
	e, row, known := c.findRow(h.App, h.Room)
	switch {
	case c.level < RemindersLevel:
		return Result{Outcome: Refused}
	case !known || row.epoch != h.Epoch || c.backends.get(row.backend).Gone:
		return Result{Outcome: Stale}
	}
	c.putReminder(e, h.Room, -int64(index))
	return Result{Outcome: Done}
}

// Rest is the command that removes a room's row as ReleaseAttached does, and if that succeeds, sets the room's reminder to the time at
// which the room must be loaded again. Without a row it changes nothing, because a later Rest may have set the reminder since.
type Rest struct {
	ReleaseAttached
	At int64 // Unix milliseconds, or 0 to remove the reminder
	// Seen is the proposer's table index. If a HoldReminder was applied after this index, the reminder stays due at once: the proposal
	// is then late, and the backend has loaded the room again in the same epoch.
	Seen uint64
}

func (*Rest) Kind() Kind { return KindRest }

func (*Rest) NeedsLevel() uint16 { return RemindersLevel }

func (r *Rest) layout(c *codec) {
	r.ReleaseAttached.layout(c)
	c.i64(&r.At).u64(&r.Seen)
}

func (r *Rest) apply(c *tableState, index uint64) Result { return r.applyWithRetry(c, index, 0) }

// applyWithRetry removes a released room's row, and sets its reminder to the earlier of the alarm's time and the time of a retry. A time
// of 0 stands for none, and without either time the reminder is removed.
func (r *Rest) applyWithRetry(c *tableState, index uint64, retry int64) Result {
	if c.level < RemindersLevel || r.At < 0 {
		return Result{Outcome: Refused}
	}

	// Update the room's reminder before removing its row, because a reminder keeps an app in the table after its last row is gone.
	e, row, known := c.findRow(r.App, r.Room)
	removesRow := known && row.epoch == r.Epoch && c.backends.get(row.backend).Gen == r.Gen &&
		row.epoch != wire.MakeEpoch(c.cluster.Generation, index)
	switch {
	case !removesRow || e.deleting:
	case e.reminders[r.Room] < 0 && uint64(-e.reminders[r.Room]) > r.Seen: // the reminder was held after the proposal was made
	case retry != 0:
		times := RestTimes{Alarm: r.At, Retry: retry}
		c.putReminder(e, r.Room, times.Earliest())
		e.putRetry(r.Room, times)
	case r.At == 0:
		c.removeReminder(e, r.Room)
	default:
		c.putReminder(e, r.Room, r.At)
	}

	return r.ReleaseAttached.apply(c, index)
}

// CancelReminder is the command with which an operator removes a room's reminder. The alarm stays in the store, and fires when something
// else loads the room. The outcome is Stale if the room has no reminder.
type CancelReminder struct {
	App  wire.AppID
	Room wire.RoomID
}

func (*CancelReminder) Kind() Kind { return KindCancelReminder }

func (*CancelReminder) NeedsLevel() uint16 { return MemosLevel }

func (r *CancelReminder) layout(c *codec) { c.app(&r.App).room(&r.Room) }

func (r *CancelReminder) apply(c *tableState, _ uint64) Result {
	e, _, hasRow := c.findRow(r.App, r.Room)
	switch {
	case c.level < MemosLevel:
		return Result{Outcome: Refused}
	case e == nil || e.reminders[r.Room] == 0:
		return Result{Outcome: Stale}
	}
	c.removeReminder(e, r.Room)
	if !hasRow {
		e.resting--
	}
	return Result{Outcome: Done}
}

// maxSectionReminders is the most reminders in one section of a snapshot, which keeps that section at 256 KiB.
const maxSectionReminders = 1 << 14

// writeReminders writes the reminders in sections of this form, sorted by app and room. apps maps slots to positions in the snapshot.
//
//	u32 app | n times: u64 room, i64 value of reminderSet
func (s *Snapshot) writeReminders(o *sectionWriter, apps []uint32) {
	slots, _ := sortSlots(len(s.apps), func(i int) bool { return len(s.apps[i].reminders) > 0 },
		func(a, b int) int { return int(apps[a]) - int(apps[b]) })
	for _, slot := range slots {
		set := s.apps[slot].reminders
		for part := range slices.Chunk(slices.Sorted(maps.Keys(set)), maxSectionReminders) {
			out := appendTo(o.buffer()).u32(&apps[slot])
			for _, room := range part {
				value := set[room]
				out.room(&room).i64(&value)
			}
			o.writeSection(sectionReminders, out.b)
		}
	}
}

func (s *restorer) readReminders(in *codec) error {
	var app uint32
	in.u32(&app)
	if s.c.level < RemindersLevel || len(in.b) == 0 || int(app) >= len(s.apps) || s.apps[app].deleting {
		return snapshotError("malformed reminders of app %d", app)
	}

	e := s.apps[app]
	if e.reminders == nil {
		e.reminders = reminderSet{}
	}

	for len(in.b) > 0 {
		var room wire.RoomID
		var value int64
		in.room(&room).i64(&value)
		// A negative value marks a held reminder, and is a negated log index, which cannot lie beyond the snapshot's.
		if _, twice := e.reminders[room]; twice || in.failed || value == 0 || value < -int64(s.c.index) {
			return snapshotError("malformed reminder for room %s", room)
		}
		e.reminders[room] = value
		if _, _, hasRow := s.c.findRow(e.id, room); !hasRow {
			e.resting++
		}
	}
	return nil
}
