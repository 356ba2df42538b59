package placement

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

// reminderFixture has one backend of appA, which is unlisted.
type reminderFixture struct {
	*fixture
	backend Backend
}

func newReminderFixture(t testing.TB) reminderFixture {
	w := newFixture(t)
	w.wantOutcome(Refused, &HoldReminder{})
	w.wantOutcome(Refused, &Rest{})
	w.mustApply(&RaiseLevel{Level: RemindersLevel})
	return reminderFixture{w, w.registerNative(appA, "a", 1, w.openLease())}
}

// load creates a row with a held reminder, and returns the command that would let the room rest.
func (w reminderFixture) load(room wire.RoomID, at int64) *Rest {
	w.t.Helper()
	epoch := w.mustApply(&Create{App: appA, Room: room, Backend: w.backend.ID}).Epoch
	w.mustApply(&HoldReminder{App: appA, Room: room, Epoch: epoch})
	return &Rest{ReleaseAttached{Release{appA, room, epoch}, w.backend.Gen}, at, w.index}
}

// want checks the reminders of the table, and of a copy that is restored from a snapshot.
func (w reminderFixture) want(want map[wire.RoomID]int64) {
	w.t.Helper()
	restored := New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(w.t, w.table))); err != nil || restored.Hash() != w.table.Hash() {
		w.t.Fatalf("the restored table differs: %v", err)
	}
	for _, table := range []*Table{w.table, restored} {
		got := map[wire.RoomID]int64{}
		for r := range table.Reminders(appA) {
			got[r.Room] = r.At
		}
		if err := table.state.Load().checkInvariants(); err != nil || !maps.Equal(got, want) {
			w.t.Fatalf("got the reminders %v, want %v; %v", got, want, err)
		}
	}
}

// Rule 35.6: A reminder outlives its row and its backend, and keeps the room's place under `--max-rooms`.
func TestReminderOutlivesItsRow(t *testing.T) {
	w := newReminderFixture(t)
	rest := w.load(1, 5000)
	w.mustApply(&w.load(2, 6000).ReleaseAttached)
	w.want(map[wire.RoomID]int64{1: 0, 2: 0})
	before, sum := w.table.Snapshot(), w.table.Hash()
	w.mustApply(rest)
	w.wantNoRow(appA, 1)
	w.want(map[wire.RoomID]int64{1: 5000, 2: 0})
	checkGolden(t, "snapshot-reminders", hex.EncodeToString(snapshotOf(t, w.table))+"\n")
	if before.Sum() != sum {
		t.Error("a command has changed an earlier snapshot")
	}
	if changes, _ := w.table.Changes(w.index-1, nil); !slices.Contains(changes, Change{Index: w.index, Kind: ReminderChanged, App: appA, Room: 1}) {
		t.Errorf("changes %+v", changes)
	}
	w.load(3, 0)
	if s, page := w.table.Stats(), w.table.RestingRooms(appA, 2, 5); s.Reminders != 3 || s.Resting != 2 || len(page) != 1 || page[0].Room != 2 {
		t.Errorf("stats %+v, resting rooms from 2 on: %+v", s, page)
	}
	w.mustApply(w.load(1, 0))
	w.want(map[wire.RoomID]int64{2: 0, 3: 0})
}

// Rule 35.3: Only a room's current epoch and tunnel change its reminder, and a late release leaves a newer hold alone.
func TestOnlyTheCurrentLoadChangesAReminder(t *testing.T) {
	w := newReminderFixture(t)
	old := w.load(1, 5000)
	w.mustApply(old)
	hold := &HoldReminder{App: appA, Room: 1, Epoch: old.Epoch}
	w.wantOutcome(Stale, hold)
	old.At, old.Seen = 9000, maxIndex
	w.mustApply(old) // without a row
	w.want(map[wire.RoomID]int64{1: 5000})

	w.mustApply(&Create{App: appA, Room: 1, Backend: w.backend.ID})
	w.wantOutcome(Stale, hold)
	w.wantOutcome(Stale, old)
	w.want(map[wire.RoomID]int64{1: 5000})

	otherTunnel, negative := w.load(2, 5000), w.load(3, -1)
	otherTunnel.Gen++
	w.wantOutcome(Stale, otherTunnel)
	w.wantOutcome(Refused, negative)
	late := w.load(4, 5000)
	w.mustApply(&HoldReminder{App: appA, Room: 4, Epoch: late.Epoch})
	w.mustApply(late)
	w.mustApply(&MarkGone{Backend: w.backend.ID, Gen: w.backend.Gen})
	w.wantOutcome(Stale, &HoldReminder{App: appA, Room: 1, Epoch: w.row(appA, 1).Epoch})
	w.want(map[wire.RoomID]int64{1: 5000, 2: 0, 3: 0, 4: 0})
}

// Proves rule 35.6.
func TestRemindersLastUntilTheirAppIsDeleted(t *testing.T) {
	w := newReminderFixture(t)
	rest := w.load(1, 5000)
	w.mustApply(&MarkGone{Backend: w.backend.ID, Gen: w.backend.Gen})
	w.mustApply(rest) // removes the last row and backend of an unlisted app
	w.mustApply(&Recover{Generation: testGeneration + 1, Incarnation: [16]byte{2}})
	w.want(map[wire.RoomID]int64{1: 5000})

	w.backend = w.registerNative(appA, "a", 2, w.openLease())
	rest = w.load(2, 6000)
	w.load(3, 0)
	w.mustApply(&DeleteApp{App: appA})
	w.mustApply(rest)
	w.want(nil)
}

// Proves rule 35.6.
func TestRestingRoomKeepsItsPlaceUnderTheLimit(t *testing.T) {
	w := newReminderFixture(t)
	w.mustApply(&SetApp{App: appA, Secrets: []Secret{{Hash: appA}}, Settings: AppSettings{MaxRooms: 2}})
	w.mustApply(w.load(1, 5000))
	w.load(2, 0)
	w.wantOutcome(Full, &Create{App: appA, Room: 3, Backend: w.backend.ID})
	if !w.table.AtRoomLimit(appA, 3) || w.table.AtRoomLimit(appA, 1) {
		t.Error("only the resting room should have space")
	}
	w.mustApply(w.load(1, 0))
	w.load(3, 0)
}

func TestRemindersSpanSectionsAndAreChecked(t *testing.T) {
	w := newReminderFixture(t)
	e, want := w.table.state.Load().appIndex.find(appA), map[wire.RoomID]int64{}
	for room := range wire.RoomID(maxSectionReminders + 1) {
		want[room] = int64(room) + 1
	}
	e.reminders, e.resting = maps.Clone(want), len(want)
	w.want(want)
	for _, value := range []int64{0, -int64(w.index) - 1} {
		e.reminders = reminderSet{1: value}
		if err := New().Restore(bytes.NewReader(snapshotOf(t, w.table))); !errors.Is(err, ErrSnapshot) {
			t.Errorf("value %d: %v", value, err)
		}
	}
}

// The table is locked for "take", but not for "write".
func BenchmarkSnapshotOfAMillionReminders(b *testing.B) {
	w := newReminderFixture(b)
	set := reminderSet{}
	for room := range wire.RoomID(DefaultMaxRooms) {
		set[room] = 1
	}
	w.table.state.Load().appIndex.find(appA).reminders = set
	b.Run("take", func(b *testing.B) {
		for b.Loop() {
			w.table.Snapshot()
		}
	})
	b.Run("write", func(b *testing.B) {
		for s := w.table.Snapshot(); b.Loop(); {
			if _, err := s.WriteTo(io.Discard); err != nil {
				b.Fatal(err)
			}
		}
	})
}
