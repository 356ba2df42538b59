package placement

import (
	"encoding/hex"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestRequiredVersionLastsUntilTheRoomChangesVersion(t *testing.T) {
	w := newFixture(t)
	node := w.openLease()
	w.mustApply(&RaiseLevel{Level: VersionsLevel})
	register := func(name, version string) wire.BackendID {
		return w.mustApply(&RegisterVersioned{Register{App: appA, BackendName: name, Node: node}, version}).Backend
	}
	moveTo := func(to wire.BackendID) Row {
		row := w.row(appA, 1)
		w.mustApply(&MarkGone{Backend: row.Backend, Gen: 1})
		w.mustApply(&Move{App: appA, Room: 1, Expect: row.Epoch, To: to})
		return w.row(appA, 1)
	}
	epoch := w.mustApply(&Create{App: appA, Room: 1, Backend: register("a", "1"), Mode: TentativeRow}).Epoch
	w.wantOutcome(Stale, &RequireVersion{App: appA, Room: 1, Epoch: epoch + 1})
	w.mustApply(&RequireVersion{App: appA, Room: 1, Epoch: epoch})
	w.mustApply(&Confirm{App: appA, Room: 1, Epoch: epoch})
	w.wantOutcome(Stale, &Remove{App: appA, Room: 1, Epoch: epoch})

	checkGolden(t, "snapshot-versions", hex.EncodeToString(snapshotOf(t, w.table))+"\n")
	if row, _ := restoreGolden(t, "snapshot-versions").Lookup(appA, 1); !row.VersionRequired || row.Version != "1" {
		t.Errorf("restored row: %+v", row)
	}
	if row := moveTo(register("b", "1")); !row.VersionRequired {
		t.Errorf("row after a move within the version: %+v", row)
	}
	if row := moveTo(register("c", "2")); row.VersionRequired || row.Version != "2" {
		t.Errorf("row after a move to another version: %+v", row)
	}
}
