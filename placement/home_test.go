package placement

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/distance"
	"github.com/trunkline-edge/trunkline/wire"
)

// homeFixture has a node in each of fra, iad and syd.
type homeFixture struct {
	needsFixture
	store wire.StoreID
}

func newHomeFixture(t testing.TB, level uint16, store wire.StoreID) homeFixture {
	w := homeFixture{newNeedsFixture(t, level), store}
	for _, region := range []string{"fra", "iad", "syd"} {
		w.mustApply(&OpenLease{NodeID: region, Region: region})
	}
	return w
}

func (w homeFixture) startIn(region string) wire.BackendID {
	register := Register{App: appA, BackendName: fmt.Sprint("backend-", w.index), Region: region, Native: true, Incarnation: [16]byte{1}, Node: w.lease}
	attempt := RegisterAttempt{RegisterVersioned{Register: register}, 1}
	if w.store == 0 {
		return w.mustApply(&attempt).Backend
	}
	return w.mustApply(&RegisterStored{attempt, w.store}).Backend
}

// open puts room 1 on a new backend in a region.
func (w homeFixture) open(region string, home Home) Release {
	create := Create{App: appA, Room: 1, Backend: w.startIn(region)}
	return Release{appA, 1, w.mustApply(&CreateWithHome{Create: create, Home: home}).Epoch}
}

// wantRegion checks the destination of room 1, in the table and in a copy that is restored from a snapshot.
func (w homeFixture) wantRegion(ask Ask, want string) {
	w.t.Helper()
	restored := New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(w.t, w.table))); err != nil || restored.Hash() != w.table.Hash() {
		w.t.Fatalf("the restored table differs: %v", err)
	}
	for _, table := range []*Table{w.table, restored} {
		if got, home := table.Destination(appA, 1, ask); got != want {
			w.t.Errorf("%+v: the room with the home %+v goes to %s, want %s", ask, home, got, want)
		}
	}
}

// Rule 45.1: A home survives failovers and rests, and a resting room without a named one wakes where it last ran.
func TestHomeSurvivesFailoversAndRests(t *testing.T) {
	for _, source := range []HomeSource{HomeOfPlayers, HomeNamed, HomeOfOperator} {
		w := newHomeFixture(t, HomesLevel, rightStore)
		row := w.open("syd", Home{"syd", source})
		first, _ := w.table.Lookup(appA, 1)
		w.stop(first.Backend)
		w.wantRegion(Ask{AskerRegion: "fra", NamedHome: "fra", Asker: NewPlayer}, "syd")

		row.Epoch = w.mustApply(&Move{appA, 1, row.Epoch, w.startIn("iad")}).Epoch
		w.wantRegion(Ask{AskerRegion: "fra"}, "syd")

		w.rest(row, 5000)
		w.wantRegion(Ask{AskerRegion: "fra", Asker: ReturningPlayer}, "syd")
		w.wantRegion(Ask{AskerRegion: "syd", Asker: NewPlayer}, "syd")
		wakesIn := "syd"
		if source == HomeOfPlayers {
			wakesIn = "iad"
		}
		w.wantRegion(Ask{AskerRegion: "fra"}, wakesIn)
		w.wantRegion(Ask{AskerRegion: "syd"}, wakesIn)
		w.wantRegion(Ask{AskerRegion: "fra", Asker: NewPlayer}, wakesIn)
	}
}

// Proves rule 45.1.
func TestOnlyAStoredRoomKeepsItsNamedHomeAgainstAnotherName(t *testing.T) {
	for store, want := range map[wire.StoreID]string{0: "fra", rightStore: "syd"} {
		w := newHomeFixture(t, HomesLevel, store)
		w.mustApply(new(w.open("syd", Home{"syd", HomeNamed})))
		w.wantRegion(Ask{AskerRegion: "iad", Asker: NewPlayer}, "syd")
		w.wantRegion(Ask{AskerRegion: "iad", NamedHome: "fra", Asker: NewPlayer}, want)
	}
}

// Proves rule 45.2.
func TestRoomWithoutStateStaysForItsPlayersAndBeginsAnewForOthers(t *testing.T) {
	w := newHomeFixture(t, HomesLevel, 0)
	w.mustApply(new(w.open("syd", Home{Region: "syd"})))
	w.wantRegion(Ask{AskerRegion: "fra", Asker: ReturningPlayer}, "syd")
	w.wantRegion(Ask{AskerRegion: "fra", Asker: NewPlayer}, "fra")
}

func TestPlayersDoNotReplaceAChosenHome(t *testing.T) {
	w := newHomeFixture(t, HomesLevel, 0)
	row := w.open("syd", Home{"syd", HomeNamed})
	_, _ = w.table.Apply(w.index+1, AppendEntry(nil, &SetHome{appA, 1, row.Epoch, Home{Region: "fra"}}), nil)
	w.wantRegion(Ask{}, "syd")
}

func TestRoomThatNeverExistedLeavesNoHome(t *testing.T) {
	w := newHomeFixture(t, HomesLevel, rightStore)
	backend, home := w.startIn("syd"), Home{"syd", HomeNamed}
	epoch := w.mustApply(&CreateWithHome{Create: Create{appA, 1, backend, TentativeRow}, Home: home}).Epoch
	w.mustApply(&Remove{appA, 1, epoch})
	w.wantRegion(Ask{AskerRegion: "fra"}, "fra")
	epoch = w.mustApply(&CreateWithHome{Create: Create{appA, 1, backend, FirmRow}, Home: home}).Epoch
	w.mustApply(&Abandon{appA, 1, epoch})
	w.wantRegion(Ask{AskerRegion: "fra"}, "fra")
	if memos := w.table.state.Load().appIndex.find(appA).memos; len(memos) != 0 {
		t.Errorf("the room has left a memo: %+v", memos)
	}
}

func TestDeletedRoomLeavesNoHome(t *testing.T) {
	for _, source := range []HomeSource{HomeOfPlayers, HomeNamed} {
		w := newHomeFixture(t, HomesLevel, rightStore)
		row := w.open("syd", Home{"syd", source})
		w.mustApply(&SetHome{App: appA, Room: 1, Epoch: row.Epoch})
		w.wantRegion(Ask{AskerRegion: "fra"}, "syd")
		w.mustApply(&row)
		w.wantRegion(Ask{AskerRegion: "fra", Asker: NewPlayer}, "fra")
	}
}

func TestNoHomeIsRecordedBelowItsLevel(t *testing.T) {
	w := newHomeFixture(t, HomesLevel-1, rightStore)
	w.rest(w.place(1, w.startIn("syd")), 5000)
	w.wantRegion(Ask{AskerRegion: "fra"}, "fra")
}

func TestHomesAreBoundedAndNamedOnesGoLast(t *testing.T) {
	w := newHomeFixture(t, HomesLevel, 0)
	w.mustApply(new(w.open("syd", Home{"syd", HomeNamed})))
	backend := w.startIn("fra")
	const batch = 2000
	for next := wire.RoomID(2); next < MaxHomes+batch; next += batch {
		var creates, releases []Command
		for room := next; room < next+batch; room++ {
			creates = append(creates, &Create{App: appA, Room: room, Backend: backend})
			releases = append(releases, &Release{appA, room, wire.MakeEpoch(w.table.Generation(), w.index+1)})
		}
		for _, commands := range [][]Command{creates, releases} {
			w.index++
			if _, err := w.table.Apply(w.index, AppendEntry(nil, commands...), nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	if n := len(w.table.state.Load().appIndex.find(appA).homes); n > MaxHomes || n < MaxHomes-homeEvictBatch {
		t.Errorf("the app has %d homes", n)
	}
	w.wantRegion(Ask{AskerRegion: "fra"}, "syd")
}

func tableWithHomes(t testing.TB) *Table {
	w := newHomeFixture(t, HomesLevel, rightStore)
	w.rest(w.open("iad", Home{"syd", HomeNamed}), 5000)
	return w.table
}

func TestSnapshotWithHomesGolden(t *testing.T) {
	checkGolden(t, "snapshot-homes", hex.EncodeToString(snapshotOf(t, tableWithHomes(t)))+"\n")
	if got := restoreGolden(t, "snapshot-homes").Home(appA, 1); got != (Home{"syd", HomeNamed}) {
		t.Errorf("got %+v", got)
	}
}

// Proves rule 5.6.
func TestChooseTakesTheNearestRegion(t *testing.T) {
	distances := distance.Map{}
	distances.Add("fra", "iad", 90*time.Millisecond)
	distances.Add("iad", "syd", 200*time.Millisecond)
	distances.Add("fra", "syd", 280*time.Millisecond)
	for _, c := range []struct {
		region, near string
		want         wire.BackendID
	}{{"syd", "fra", 2}, {"fra", "syd", 1}, {"a typo", "syd", 2}, {"a typo", "fra", 1}} {
		for random := range uint64(4) {
			all := []Candidate{{ID: 1, Region: "fra"}, {ID: 2, Region: "iad", Rows: 500}, {ID: 3, Region: "unmeasured"}}
			got, _ := Choose(Inputs{Candidates: all, Region: c.region, Fallback: c.near, Distances: distances, Random: random<<32 | random})
			if got != c.want {
				t.Errorf("%+v: got backend %d", c, got)
			}
		}
	}
}
