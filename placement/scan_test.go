package placement

import (
	"encoding/hex"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

const scanTime = 9000

// page begins the scan of a backend's store, and returns the command that would record its last page.
func (w needsFixture) page(id wire.BackendID, due ...wire.DueRoom) *RecordScan {
	w.t.Helper()
	w.mustApply(&BeginScan{id})
	b, _ := w.table.Backend(id)
	scan, _ := w.table.Scan(appA, b.Store)
	return &RecordScan{appA, b.Store, scan.ID, scan.Next, wire.ScanPage{Done: true, Rooms: 10, Due: due}, scanTime}
}

func (w needsFixture) wantScan(store wire.StoreID, want ScanState) {
	w.t.Helper()
	if got, _ := w.table.Scan(appA, store); got.State != want {
		w.t.Fatalf("the scan of store %x is %+v, want the state %d", store, got, want)
	}
}

func (w needsFixture) reminders() reminderFixture { return reminderFixture{fixture: w.fixture} }

func TestScanOnlyMovesRemindersForward(t *testing.T) {
	w := newNeedsFixture(t, ScansLevel)
	id := w.start("", rightStore)
	w.rest(w.place(1, id), 3000)
	w.rest(w.place(2, id), 7000)
	w.mustApply(&HoldReminder{appA, 3, w.place(3, id).Epoch})
	running := w.place(4, id)
	w.mustApply(&RestWithRetry{Rest{ReleaseAttached{w.place(5, id), 1}, 0, w.index}, 4000})

	var due []wire.DueRoom
	for room := range wire.RoomID(6) {
		due = append(due, wire.DueRoom{Room: room + 1, Alarm: 5000})
	}
	w.mustApply(w.page(id, append(due, wire.DueRoom{Room: 7, Retry: true}, wire.DueRoom{Room: 8, Alarm: 20_000, Retry: true})...))
	w.reminders().want(map[wire.RoomID]int64{1: 3000, 2: 5000, 3: 0, 4: 5000, 5: 4000, 6: 5000, 7: scanTime, 8: scanTime})
	w.reminders().wantTimes(w.table, 5, RestTimes{Alarm: 5000, Retry: 4000})
	w.reminders().wantTimes(w.table, 8, RestTimes{Alarm: 20_000, Retry: scanTime})

	checkGolden(t, "snapshot-scans", hex.EncodeToString(snapshotOf(t, w.table))+"\n")
	if got, _ := restoreGolden(t, "snapshot-scans").Scan(appA, rightStore); got.State != ScanDone || got.Rooms != 10 || got.Found != 8 {
		t.Errorf("restored the scan %+v", got)
	}

	w.rest(running, 0) // the room knows better than the scan
	if _, exists := w.table.Reminder(appA, 4); exists {
		t.Error("a scanned reminder has outlived its room's release")
	}
}

func TestEmptyStoreDoesNotHideTheOneWithAlarms(t *testing.T) {
	w := newNeedsFixture(t, ScansLevel)
	wrong := w.start("", wrongStore)
	w.mustApply(w.page(wrong))
	right, third := w.start("", rightStore), w.start("", thirdStore)
	if got := w.table.UnscannedBackends()[appA]; len(got) != 2 || got[0].ID != right {
		t.Fatalf("unscanned: %+v", got)
	}

	late := w.page(third, wire.DueRoom{Room: 2, Alarm: 5000})
	w.mustApply(w.page(right, wire.DueRoom{Room: 1, Alarm: 5000}))
	w.wantChoice(1, right)
	w.wantOutcome(Stale, late)
	w.wantOutcome(Stale, &BeginScan{third})
	if got := w.table.UnscannedBackends(); len(got) != 0 {
		t.Errorf("unscanned: %+v", got)
	}
}

func TestAdoptionAndRecoveryRepeatTheScan(t *testing.T) {
	w := newNeedsFixture(t, ScansLevel)
	id := w.start("", rightStore)
	first := w.page(id, wire.DueRoom{Room: 1, Alarm: 5000})
	first.Page.Done, first.Page.Next = false, 5
	w.mustApply(first)
	w.wantOutcome(Stale, first)
	if rest := w.page(w.start("", rightStore)); rest.From != 5 || rest.ID != first.ID {
		t.Fatalf("another backend resumes with %+v", rest)
	}

	w.mustApply(&AdoptStore{appA, id})
	w.wantScan(rightStore, ScanPending)
	again := w.page(id)
	w.wantOutcome(Stale, first) // it was read before the adoption
	w.mustApply(again)
	w.wantScan(rightStore, ScanDone)

	w.mustApply(&Recover{Generation: w.table.Generation() + 1, Incarnation: [16]byte{9}})
	w.wantScan(rightStore, ScanPending)
}

// The table cannot record a restore or an adoption below ScansLevel.
func TestUpgradeScansTheStoreThatIsInUse(t *testing.T) {
	w := newNeedsFixture(t, ScansLevel-1)
	id := w.start("", rightStore)
	w.place(1, id)
	w.wantOutcome(Refused, &BeginScan{id})
	w.wantOutcome(Refused, &RecordScan{Now: scanTime})

	w.mustApply(&RaiseLevel{Level: ScansLevel})
	if got := w.table.UnscannedBackends(); len(got[appA]) != 1 {
		t.Errorf("unscanned: %+v", got)
	}
	w.wantScan(rightStore, ScanPending)
}

func TestScanStopsAtTheRoomLimit(t *testing.T) {
	w := newNeedsFixture(t, ScansLevel)
	id := w.start("", rightStore)
	app, _ := w.table.App(appA)
	w.mustApply(&SetApp{App: appA, Expect: app.Version, Secrets: app.Secrets, Settings: AppSettings{MaxRooms: 1}})

	w.wantOutcome(Full, w.page(id, wire.DueRoom{Room: 1, Alarm: 5000}, wire.DueRoom{Room: 7, Alarm: 5000}))
	w.reminders().want(map[wire.RoomID]int64{1: 5000})
	if got, _ := w.table.Scan(appA, rightStore); got.State != ScanRunning || got.Next != 7 {
		t.Errorf("the scan is %+v", got)
	}
}

func TestScansOfDepartedStoresAreDropped(t *testing.T) {
	w := newNeedsFixture(t, ScansLevel)
	w.start("", 0) // keeps the app in the table
	for store := range wire.StoreID(5) {
		id := w.start("", store+1)
		w.mustApply(w.page(id))
		w.stop(id)
	}
	if scans := w.table.state.Load().appIndex.find(appA).scans; len(scans) != 1 {
		t.Errorf("the app has the scans %+v", scans)
	}
}
