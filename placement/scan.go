package placement

import (
	"maps"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

// ScansLevel is the feature level from which the table records which stores have been scanned for alarms and unsent posts.
const ScansLevel = 7

// ScanState says how far the scan of a store has got.
type ScanState uint8

// These are the states of a Scan. The values are stored in snapshots.
const (
	ScanPending ScanState = iota // the table has no record of the store
	ScanRunning
	ScanDone
)

// Scan is the progress of the search for alarms and unsent posts in one store. AdoptStore and Recover discard it, because the store may
// then have alarms that the table lacks.
type Scan struct {
	State ScanState
	ID    uint64      // the index of the entry that began the scan
	Next  wire.RoomID // the rooms below this ID have been scanned

	Rooms   uint64 // scanned so far
	Found   uint64 // of those, the rooms that need a reminder
	Skipped uint64 // of those, the rooms that are corrupt or belong to another app
}

func (s *Scan) layout(c *codec) {
	c.u8((*uint8)(&s.State), uint8(ScanDone)).u64(&s.ID).room(&s.Next).u64(&s.Rooms).u64(&s.Found).u64(&s.Skipped)
}

// isScannable reports whether a store is the app's, or may become it. Until the app has a store, each backend's store is scanned, so that
// a wrong one does not hide the right one.
func (e *appEntry) isScannable(store wire.StoreID) bool {
	return store != 0 && (e.store == 0 || e.store == store)
}

// Scan returns the progress of the scan of a store. It returns false if the app has another store, or the table is below ScansLevel.
func (t *Table) Scan(app wire.AppID, store wire.StoreID) (Scan, bool) {
	c, done := t.readLock()
	defer done()
	e := c.appIndex.find(app)
	if c.level < ScansLevel || e == nil || !e.isScannable(store) {
		return Scan{}, false
	}
	return e.scans[store], true
}

// UnscannedBackends returns each app's live backends whose store's scan is pending or running, oldest first. It leaves out the draining
// ones, except for standby backends.
func (t *Table) UnscannedBackends() map[wire.AppID][]Backend {
	c, done := t.readLock()
	defer done()
	if c.level < ScansLevel {
		return nil
	}

	backends := map[wire.AppID][]Backend{}
	for _, e := range c.apps.values() {
		if e == nil || e.scans[e.store].State > ScanRunning {
			continue
		}
		for _, slot := range e.live {
			if b := c.backends.get(slot); b.IsUsable() && b.StoreFault == wire.StoreSound && e.isScannable(b.Store) && e.scans[b.Store].State <= ScanRunning {
				backends[e.id] = append(backends[e.id], c.backend(slot))
			}
		}
	}
	return backends
}

// discardScans makes all stores need a scan.
func (c *tableState) discardScans() {
	for _, e := range c.apps.values() {
		if e != nil {
			e.scans = nil
		}
	}
}

// writeScans writes one section of this form for each app with scans, sorted by app and store. apps maps slots to positions in the snapshot.
//
//	u32 app | n times: u32 store, Scan
func (s *Snapshot) writeScans(o *sectionWriter, apps []uint32) {
	slots, _ := sortSlots(len(s.apps), func(i int) bool { return len(s.apps[i].scans) > 0 },
		func(a, b int) int { return int(apps[a]) - int(apps[b]) })
	for _, slot := range slots {
		scans := s.apps[slot].scans
		out := appendTo(o.buffer()).u32(&apps[slot])
		for _, store := range slices.Sorted(maps.Keys(scans)) {
			scan := scans[store]
			scan.layout(out.store(&store))
		}
		o.writeSection(sectionScans, out.b)
	}
}

func (s *restorer) readScans(in *codec) error {
	var app uint32
	in.u32(&app)
	if s.c.level < ScansLevel || len(in.b) == 0 || int(app) >= len(s.apps) || s.apps[app].deleting || s.apps[app].scans != nil {
		return snapshotError("malformed scans of app %d", app)
	}

	scans := map[wire.StoreID]Scan{}
	for len(in.b) > 0 {
		var store wire.StoreID
		var scan Scan
		scan.layout(in.store(&store))
		if _, twice := scans[store]; twice || in.failed || store == 0 || scan.State == ScanPending || scan.ID > s.c.index {
			return snapshotError("malformed scan of store %08x", uint32(store))
		}
		scans[store] = scan
	}
	s.apps[app].scans = scans
	return nil
}
