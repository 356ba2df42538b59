package placement

import (
	"maps"

	"github.com/trunkline-edge/trunkline/wire"
)

// BeginScan is the command that starts the scan of a live backend's store, unless the table already has a scan of that store. The outcome
// is NoBackend if the backend is gone, and Stale if its app has another store.
type BeginScan struct{ Backend wire.BackendID }

func (*BeginScan) Kind() Kind { return KindBeginScan }

func (*BeginScan) NeedsLevel() uint16 { return ScansLevel }

func (b *BeginScan) layout(c *codec) { c.backend(&b.Backend) }

func (b *BeginScan) apply(c *tableState, index uint64) Result {
	slot, live := c.liveSlot(b.Backend)
	switch {
	case c.level < ScansLevel:
		return Result{Outcome: Refused}
	case !live:
		return Result{Outcome: NoBackend}
	}

	backend := c.backends.get(slot)
	e := c.appIndex.find(backend.App)
	if !e.isScannable(backend.Store) {
		return Result{Outcome: Stale}
	}
	if e.scans[backend.Store].State == ScanPending {
		c.pruneScans(e)
		e.scans[backend.Store] = Scan{State: ScanRunning, ID: index}
	}
	return Result{Outcome: Done}
}

// pruneScans drops the scans of stores that no live backend has, which bounds their number. It leaves e.scans non-nil.
func (c *tableState) pruneScans(e *appEntry) {
	inUse := map[wire.StoreID]bool{}
	for _, slot := range e.live {
		inUse[c.backends.get(slot).Store] = true
	}
	if e.scans == nil {
		e.scans = map[wire.StoreID]Scan{}
	}
	maps.DeleteFunc(e.scans, func(store wire.StoreID, _ Scan) bool { return !inUse[store] })
}

// RecordScan is the command that adds a page to a running scan, and gives each of the page's due rooms a reminder. An app without a store
// gets this one with the first such room, because that room must not be woken on another store.
//
// The outcome is Stale unless the scan has this ID and has got to From, and the store is still scannable. If the app reaches its room
// limit, the outcome is Full, and the scan has got to the first room that does not fit.
type RecordScan struct {
	App   wire.AppID
	Store wire.StoreID
	ID    uint64
	From  wire.RoomID
	Page  wire.ScanPage // without its Epoch
	Now   int64         // the proposer's Unix time in milliseconds, at which the page's retries are due
}

func (*RecordScan) Kind() Kind { return KindRecordScan }

func (*RecordScan) NeedsLevel() uint16 { return ScansLevel }

func (r *RecordScan) layout(c *codec) {
	p := &r.Page
	c.app(&r.App).store(&r.Store).u64(&r.ID).room(&r.From).i64(&r.Now).room(&p.Next).bool(&p.Done).u32(&p.Rooms).u32(&p.Skipped)
	list(c, &p.Due, wire.MaxDueRooms, func(due *wire.DueRoom) { c.room(&due.Room).i64(&due.Alarm).bool(&due.Retry) })
}

func (r *RecordScan) apply(c *tableState, _ uint64) Result {
	if c.level < ScansLevel || r.Now <= 0 {
		return Result{Outcome: Refused}
	}
	e := c.appIndex.find(r.App)
	if e == nil || !e.isScannable(r.Store) {
		return Result{Outcome: Stale}
	}
	scan := e.scans[r.Store]
	if scan.State != ScanRunning || scan.ID != r.ID || scan.Next != r.From {
		return Result{Outcome: Stale}
	}

	for _, due := range r.Page.Due {
		if !c.remindOfScanned(e, r.Store, due.Room, r.timesOf(due)) {
			scan.Next = due.Room
			e.scans[r.Store] = scan
			return Result{Outcome: Full}
		}
		scan.Found++
	}

	scan.Next = r.Page.Next
	scan.Rooms += uint64(r.Page.Rooms)
	scan.Skipped += uint64(r.Page.Skipped)
	if r.Page.Done {
		scan.State = ScanDone
	}
	e.scans[r.Store] = scan
	return Result{Outcome: Done}
}

func (r *RecordScan) timesOf(due wire.DueRoom) RestTimes {
	times := RestTimes{Alarm: max(due.Alarm, 0)}
	if due.Retry || times.Alarm == 0 {
		times.Retry = r.Now
	}
	return times
}

// remindOfScanned makes sure that a room is loaded no later than the given times. The room may have run since it was read, so it only
// ever makes a reminder earlier, which at worst causes a needless load. It returns false if the app's room limit forbids the reminder.
func (c *tableState) remindOfScanned(e *appEntry, store wire.StoreID, room wire.RoomID, times RestTimes) bool {
	_, _, hasRow := c.findRow(e.id, room)
	if !hasRow && e.atRoomLimit(room) {
		return false
	}

	e.store = store
	value, exists := e.reminders[room]
	if !exists && !hasRow {
		e.resting++
	}
	if !exists && e.memos[room].store == 0 {
		e.hasRoomsWithoutMemo = true
	}

	old := newReminder(e.id, room, value, e.retries)
	times = RestTimes{Alarm: earlier(old.Alarm, times.Alarm), Retry: earlier(old.Retry, times.Retry)}
	if exists && (old.Held() || times == old.RestTimes) {
		return true
	}
	c.putReminder(e, room, times.Earliest())
	if times.Retry != 0 {
		e.putRetry(room, times)
	}
	return true
}

// earlier returns the earlier of two times, where 0 stands for never.
func earlier(a, b int64) int64 { return RestTimes{a, b}.Earliest() }
