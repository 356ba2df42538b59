package placement

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

const rightStore, wrongStore, thirdStore wire.StoreID = 0xa1, 0xb2, 0xc3

// needsFixture has the backends of appA, which is unlisted.
type needsFixture struct {
	*fixture
	lease wire.LeaseID
}

func newNeedsFixture(t testing.TB, level uint16) needsFixture {
	w := newFixture(t)
	w.mustApply(&RaiseLevel{Level: level})
	return needsFixture{w, w.openLease()}
}

func (w needsFixture) start(version string, store wire.StoreID) wire.BackendID {
	w.t.Helper()
	register := Register{App: appA, BackendName: fmt.Sprint("backend-", w.index), Native: true, Incarnation: [16]byte{1}, Node: w.lease}
	attempt := RegisterAttempt{RegisterVersioned{register, version}, 1}
	if store == 0 {
		return w.mustApply(&attempt).Backend
	}
	return w.mustApply(&RegisterStored{attempt, store}).Backend
}

func (w needsFixture) stop(id wire.BackendID) { w.mustApply(&MarkGone{Backend: id, Gen: 1}) }

func (w needsFixture) place(room wire.RoomID, id wire.BackendID) Release {
	w.t.Helper()
	return Release{appA, room, w.mustApply(&Create{App: appA, Room: room, Backend: id}).Epoch}
}

func (w needsFixture) rest(row Release, at int64) {
	w.t.Helper()
	w.mustApply(&Rest{ReleaseAttached{row, 1}, at, w.index})
}

// wantChoice checks the only backend that a room can get, or 0, in the table and in a copy that is restored from a snapshot.
func (w needsFixture) wantChoice(room wire.RoomID, want wire.BackendID) {
	w.t.Helper()
	restored := New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(w.t, w.table))); err != nil || restored.Hash() != w.table.Hash() {
		w.t.Fatalf("the restored table differs: %v", err)
	}
	for _, table := range []*Table{w.table, restored} {
		for random := range uint64(4) {
			in := Inputs{Candidates: table.Candidates(appA, nil), Needs: table.Needs(appA, room), Random: random<<32 | random}
			if got, _ := Choose(in); got != want {
				w.t.Fatalf("room %d with %+v gets backend %d, want %d", room, in.Needs, got, want)
			}
		}
	}
}

func TestCommandsForStoresAndMemosNeedTheirLevel(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel-1)
	backend := w.start("1", 0)
	row := w.place(1, backend)
	for _, cmd := range []Command{
		&RegisterStored{Store: rightStore}, &FillStore{backend, rightStore}, &AdoptStore{appA, backend},
		&ReserveVersion{appA, 1, row.Epoch, 1}, &CancelReminder{appA, 1},
	} {
		w.wantOutcome(Refused, cmd)
	}
	w.mustApply(&RequireVersion{appA, 1, row.Epoch})
	w.rest(row, 5000)
	if got := w.table.Needs(appA, 1); got != (Needs{}) {
		t.Errorf("a node of the last release would not remember %+v", got)
	}
}

// Rule 39.1: No failover, client or wake brings a room to another store, not even a new room.
func TestRoomGetsOnlyABackendWithItsStore(t *testing.T) {
	const resting, released, free, unknown = 1, 2, 3, 4
	for _, store := range []wire.StoreID{wrongStore, 0} {
		w := newNeedsFixture(t, MemosLevel)
		first := w.start("", rightStore)
		w.rest(w.place(resting, first), 5000)
		w.mustApply(new(w.place(released, first)))
		w.place(free, first)
		w.start("", store)
		w.wantChoice(unknown, first)
		w.stop(first)
		for _, room := range []wire.RoomID{resting, released, free, unknown} {
			w.wantChoice(room, 0)
			if !w.table.AwaitsStore(appA, room) {
				t.Errorf("room %d does not await its store", room)
			}
		}
		rolledBack := w.start("", rightStore)
		for _, room := range []wire.RoomID{resting, released, free, unknown} {
			w.wantChoice(room, rolledBack)
		}
	}
}

func TestStoreOutlivesTheLastBackendAndTheSweptRow(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel)
	first := w.start("", rightStore)
	row := w.place(1, first)
	w.stop(first)
	w.mustApply(&Remove{appA, 1, row.Epoch})
	w.start("", wrongStore)
	w.wantChoice(1, 0)
}

func TestRoomThatNeverExistedLeavesNoMemo(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel)
	first := w.start("", rightStore)
	w.mustApply(new(w.place(1, first)))
	for _, room := range []wire.RoomID{1, 2} {
		epoch := w.mustApply(&Create{App: appA, Room: room, Backend: first, Mode: TentativeRow}).Epoch
		w.mustApply(&Remove{appA, room, epoch})
	}
	if memos := w.table.state.Load().appIndex.find(appA).memos; len(memos) != 1 || memos[1].store != rightStore {
		t.Errorf("got the memos %+v", memos)
	}
}

func TestBackendThatTookNoRoomDoesNotDecideTheAppsStore(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel)
	w.start("", wrongStore)
	right := w.start("", rightStore)
	w.place(1, right)
	w.wantChoice(2, right)
}

// Rule 39.2: That includes rooms from before feature level 4, and those that the table has forgotten.
func TestRoomsFromBeforeTheLevelNeedTheAppsStore(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		w := newNeedsFixture(t, MemosLevel-1)
		first := w.start("", 0)
		w.rest(w.place(1, first), 5000)
		w.mustApply(new(w.place(2, first)))
		w.mustApply(&RaiseLevel{Level: MemosLevel})
		if restarts {
			w.stop(first)
			first = w.start("", rightStore)
		} else {
			w.mustApply(&FillStore{first, rightStore})
		}
		w.start("", wrongStore)
		w.wantChoice(1, first)
		w.stop(first)
		w.wantChoice(1, 0)
		w.wantChoice(2, 0)
	}
}

// Rule 39.3: An operator can give an app another store.
func TestAdoptedStoreGetsAllRooms(t *testing.T) {
	for _, store := range []wire.StoreID{thirdStore, 0} {
		w := newNeedsFixture(t, MemosLevel)
		first := w.start("", rightStore)
		w.rest(w.place(1, first), 5000)
		w.place(2, first)
		w.stop(first)
		next := w.start("", store)
		w.wantOutcome(NoBackend, &AdoptStore{appB, next})
		w.wantOutcome(NoBackend, &AdoptStore{appA, first})
		w.mustApply(&AdoptStore{appA, next})
		if store != 0 {
			w.start("", rightStore) // it now has outdated rooms
		}
		w.wantChoice(1, next)
		w.wantChoice(2, next)
	}
}

// Rule 6.3: The version stays with a reminder, and through a reload after an exception. It lapses after the hold time without
// such a backend, or when a client requires another version of a resting room.
func TestRequiredVersionStaysWithTheReminder(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel)
	one, two := w.start("1", 0), w.start("2", 0)
	row := w.place(1, two)
	w.mustApply(&RequireVersion{appA, 1, row.Epoch})
	for range 2 { // the row of the first wake inherits the requirement
		w.rest(row, 5000)
		if got := w.table.Needs(appA, 1); got != (Needs{Version: "2", Required: true}) {
			t.Fatalf("got %+v", got)
		}
		w.wantChoice(1, two)
		row = w.place(1, two)
	}
	w.rest(row, 5000)
	w.rest(w.place(1, one), 5000)
	if got := w.table.Needs(appA, 1); got != (Needs{}) {
		t.Errorf("got %+v after another version has had the room", got)
	}
}

func TestReleasedRoomRequiresItsVersionOnlyForItsPlayers(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel)
	w.start("1", 0)
	two := w.start("2", 0)
	row := w.place(1, two)
	w.mustApply(&RequireVersion{appA, 1, row.Epoch})
	w.wantOutcome(Stale, &ReserveVersion{appA, 1, row.Epoch + 1, 9000})
	w.mustApply(&ReserveVersion{appA, 1, row.Epoch, 9000})
	w.mustApply(&row)
	if got := w.table.Needs(appA, 1); got != (Needs{Version: "2", Required: true, ReservedUntil: 9000}) {
		t.Errorf("got %+v with players", got)
	}
	w.mustApply(new(w.place(1, two)))
	if got := w.table.Needs(appA, 1); got != (Needs{Version: "2"}) {
		t.Errorf("got %+v without players", got)
	}
	w.wantChoice(1, two)
}

func TestReleaseThatOvertakesTheRequirementKeepsTheVersion(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel)
	w.start("1", 0)
	two := w.start("2", 0)
	row := w.place(1, two)
	w.mustApply(&ReserveVersion{appA, 1, row.Epoch, 9000})
	w.mustApply(&row)
	w.wantOutcome(Stale, &RequireVersion{appA, 1, row.Epoch})
	w.wantChoice(1, two)
}

// Proves rule 39.2.
func TestMemosAreBoundedAndForgottenRoomsNeedTheAppsStore(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel)
	first := w.start("2", rightStore)
	row := w.place(1, first)
	w.mustApply(&RequireVersion{appA, 1, row.Epoch})
	w.rest(row, 5000)
	const batch = 1024
	for next := wire.RoomID(2); next < MaxMemos+batch; next += batch {
		var creates, releases []Command
		for room := next; room < next+batch; room++ {
			creates = append(creates, &Create{App: appA, Room: room, Backend: first})
			releases = append(releases, &Release{appA, room, wire.MakeEpoch(w.table.Generation(), w.index+1)})
		}
		w.applyEntry(creates...)
		w.applyEntry(releases...)
	}
	if n := len(w.table.state.Load().appIndex.find(appA).memos); n > MaxMemos || n < MaxMemos-memoEvictBatch {
		t.Errorf("the app has %d memos", n)
	}
	if !w.table.Needs(appA, 1).Required {
		t.Error("the oldest room has lost its version, although it has a reminder")
	}
	w.stop(first)
	w.start("2", wrongStore)
	w.wantChoice(2, 0)
}

// Proves rule 35.10.
func TestCanceledReminderFreesItsPlace(t *testing.T) {
	w := newNeedsFixture(t, MemosLevel)
	backend := w.start("", rightStore)
	w.rest(w.place(1, backend), 5000)
	w.mustApply(&HoldReminder{appA, 2, w.place(2, backend).Epoch})
	for _, room := range []wire.RoomID{1, 2} {
		w.mustApply(&CancelReminder{appA, room})
		w.wantOutcome(Stale, &CancelReminder{appA, room})
	}
	w.wantOutcome(Stale, &CancelReminder{appB, 1})
	if s := w.table.Stats(); s.Reminders != 0 || s.Resting != 0 || s.Rows != 1 {
		t.Errorf("got %+v", s)
	}
}

func tableWithMemos(t testing.TB) *Table {
	w := newNeedsFixture(t, MemosLevel)
	backend := w.start("2", rightStore)
	row := w.place(1, backend)
	w.mustApply(&RequireVersion{appA, 1, row.Epoch})
	w.mustApply(&ReserveVersion{appA, 1, row.Epoch, 9000})
	w.rest(row, 5000)
	w.mustApply(new(w.place(2, backend)))
	return w.table
}

func TestSnapshotWithMemosGolden(t *testing.T) {
	table := tableWithMemos(t)
	checkGolden(t, "snapshot-memos", hex.EncodeToString(snapshotOf(t, table))+"\n")
	want := Needs{Version: "2", Required: true, ReservedUntil: 9000}
	if got := restoreGolden(t, "snapshot-memos").Needs(appA, 1); got != want {
		t.Errorf("got %+v", got)
	}
}
