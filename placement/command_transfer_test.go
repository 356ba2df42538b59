package placement

import (
	"bytes"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

// Rule 6.5: A move keeps the room's app and required version.
func TestTransferNeedsAFirmRowAndAFittingTarget(t *testing.T) {
	w := newFixture(t)
	node := w.openLease()
	w.wantOutcome(Refused, &Transfer{App: appA, Room: 1})
	w.mustApply(&RaiseLevel{Level: TransferLevel})
	register := func(app wire.AppID, name, version string) wire.BackendID {
		return w.mustApply(&RegisterVersioned{Register{App: app, BackendName: name, Node: node}, version}).Backend
	}
	from, to := register(appA, "a", "1"), register(appA, "b", "1")
	epoch := w.mustApply(&Create{App: appA, Room: 1, Backend: from, Mode: TentativeRow}).Epoch
	w.wantOutcome(Stale, &Transfer{App: appA, Room: 1, Gen: 1, Expect: epoch, To: to})
	w.mustApply(&Confirm{App: appA, Room: 1, Epoch: epoch})
	w.mustApply(&RequireVersion{App: appA, Room: 1, Epoch: epoch})
	w.wantOutcome(Stale, &Transfer{App: appA, Room: 1, Gen: 1, Expect: epoch + 1, To: to})
	w.wantOutcome(NoBackend, &Transfer{App: appA, Room: 1, Gen: 1, Expect: epoch, To: register(appB, "c", "1")})
	w.wantOutcome(NoBackend, &Transfer{App: appA, Room: 1, Gen: 1, Expect: epoch, To: register(appA, "d", "2")})

	w.mustApply(&Transfer{App: appA, Room: 1, Gen: 1, Expect: epoch, To: to})
	row := w.row(appA, 1)
	if row.Backend != to || row.Epoch <= epoch || row.Taint != "" || !row.VersionRequired {
		t.Errorf("row after the transfer: %+v", row)
	}
	w.mustApply(&MarkGone{Backend: to, Gen: 1})
	w.wantOutcome(Stale, &Transfer{App: appA, Room: 1, Gen: 1, Expect: row.Epoch, To: from})
}

// Proves rule 1.6.
func TestReleaseOfAnEarlierTunnelChangesNoRow(t *testing.T) {
	w := newFixture(t)
	node := w.openLease()
	w.wantOutcome(Refused, &ReleaseAttached{})
	w.mustApply(&RaiseLevel{Level: TransferLevel})
	register := &Register{App: appA, BackendName: "a", Native: true, Incarnation: [16]byte{1}, Node: node}
	from, to := w.mustApply(register).Backend, w.mustApply(&Register{App: appA, BackendName: "b", Node: node}).Backend
	release := Release{App: appA, Room: 1, Epoch: w.mustApply(&Create{App: appA, Room: 1, Backend: from}).Epoch}
	w.mustApply(register)
	w.wantOutcome(Stale, &Transfer{App: appA, Room: 1, Expect: release.Epoch, To: to, Gen: 1})
	w.wantOutcome(Stale, &ReleaseAttached{Release: release, Gen: 1})
	w.mustApply(&ReleaseAttached{Release: release, Gen: 2})
	if row, known := w.table.Lookup(appA, 1); known {
		t.Errorf("row after the release: %+v", row)
	}
}

// A transfer can return a room to the backend of its taint. If that backend dies again, the row keeps one reference to the name.
func TestRepeatedTaintLeavesReplicasEqual(t *testing.T) {
	w := newFixture(t)
	node := w.openLease()
	w.mustApply(&RaiseLevel{Level: TransferLevel})
	register := func(name string) wire.BackendID {
		return w.mustApply(&Register{App: appA, BackendName: name, Node: node}).Backend
	}
	crashing, stable := register("crashing"), register("stable")
	epoch := w.mustApply(&Create{App: appA, Room: 1, Backend: crashing}).Epoch
	crash := func() {
		w.mustApply(&MarkGone{Backend: crashing, Gen: 1})
		epoch = w.mustApply(&Move{App: appA, Room: 1, Expect: epoch, To: stable}).Epoch
	}
	crash()
	crashing = register("crashing")
	epoch = w.mustApply(&Transfer{App: appA, Room: 1, Gen: 1, Expect: epoch, To: crashing}).Epoch
	crash()
	w.mustApply(&Untaint{App: appA, Room: 1, BackendName: "crashing"})

	restored := New()
	if err := restored.Restore(bytes.NewReader(snapshotOf(t, w.table))); err != nil {
		t.Fatal(err)
	}
	if restored.Hash() != w.table.Hash() {
		t.Error("the table differs from a replica that was restored from its snapshot")
	}
}
