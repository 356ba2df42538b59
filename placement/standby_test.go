package placement

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func newStandbyFixture(t *testing.T) (w *fixture, node wire.LeaseID, old wire.BackendID) {
	w = newFixture(t)
	node = w.openLease()
	old = w.registerNative(appA, "old", 1, node).ID
	w.wantOutcome(Refused, &SetRoles{App: appA, TakeOver: true})
	w.wantOutcome(Refused, &PrepareBackends{App: appA})
	w.mustApply(&RaiseLevel{Level: StandbyLevel})
	return w, node, old
}

func wantRole(t *testing.T, table *Table, id wire.BackendID, want Role) {
	t.Helper()
	if b, _ := table.Backend(id); b.Draining != (want != RoleOpen) || b.Standby != (want == RoleStandby) {
		t.Errorf("got %+v, want role %d", b, want)
	}
}

func TestSupersededRolloutChangesNothing(t *testing.T) {
	w, node, old := newStandbyFixture(t)
	foreign := w.registerNative(appB, "other", 2, node).ID
	w.mustApply(&SetRoles{App: appA, Rollout: 1, TakeOver: true})
	w.mustApply(&SetRoles{App: appA, Rollout: 2, TakeOver: true})

	w.wantOutcome(Stale, &SetRoles{App: appA, Rollout: 1, Roles: []BackendRole{{old, RoleDrained}}})
	wantRole(t, w.table, old, RoleOpen)

	w.mustApply(&SetRoles{App: appA, Rollout: 2, Roles: []BackendRole{{999, RoleDrained}, {foreign, RoleDrained}, {old, RoleStandby}}})
	wantRole(t, w.table, old, RoleStandby)
	wantRole(t, w.table, foreign, RoleOpen)

	w.mustApply(&Drain{Backend: old, Draining: true})
	wantRole(t, w.table, old, RoleDrained)
}

func TestPreparedBackendKeepsItsRoleThroughRestartsUntilItIsOpened(t *testing.T) {
	w, node, old := newStandbyFixture(t)
	early := w.registerNative(appA, "early", 2, node).ID
	w.mustApply(&PrepareBackends{App: appA, Names: []string{"early", "new"}})
	wantRole(t, w.table, old, RoleOpen)
	wantRole(t, w.table, early, RoleStandby)

	first := w.registerNative(appA, "new", 3, node).ID
	wantRole(t, w.table, first, RoleDrained)
	w.mustApply(&SetRoles{App: appA, TakeOver: true, Roles: []BackendRole{{first, RoleStandby}}})
	w.mustApply(&PrepareBackends{App: appA, Names: []string{"new", "next"}})
	w.mustApply(&MarkGone{Backend: first, Gen: 1})
	restarted := w.registerNative(appA, "new", 4, node).ID
	wantRole(t, w.table, restarted, RoleStandby)

	w.mustApply(&Drain{Backend: restarted})
	wantRole(t, w.table, restarted, RoleOpen)
	wantRole(t, w.table, w.registerNative(appA, "new", 5, node).ID, RoleOpen)

	w.mustApply(&PrepareBackends{App: appA, Standby: true, Names: []string{"crashed"}})
	wantRole(t, w.table, w.registerNative(appA, "crashed", 6, node).ID, RoleStandby)
}

func TestStandbySurvivesASnapshot(t *testing.T) {
	w, node, old := newStandbyFixture(t)
	w.mustApply(&SetRoles{App: appA, Rollout: 7, TakeOver: true, Roles: []BackendRole{{old, RoleStandby}}})
	w.mustApply(&PrepareBackends{App: appA, Names: []string{"new"}})
	checkGolden(t, "snapshot-standby", hex.EncodeToString(snapshotOf(t, w.table))+"\n")

	if err := w.table.Restore(bytes.NewReader(snapshotOf(t, restoreGolden(t, "snapshot-standby")))); err != nil {
		t.Fatal(err)
	}
	wantRole(t, w.table, old, RoleStandby)
	wantRole(t, w.table, w.registerNative(appA, "new", 2, node).ID, RoleDrained)
	if got := w.table.Rollout(appA); got != 7 {
		t.Errorf("rollout %d", got)
	}
}

func TestStandbyBackendIsALastResort(t *testing.T) {
	standby := Candidate{ID: 1, Draining: true, Standby: true, Region: "eu", Version: "2"}
	open := Candidate{ID: 2, Region: "us", Version: "1", Rows: 5000, ReportedLoad: wire.LoadDegraded}
	drained := Candidate{ID: 3, Draining: true}
	for name, c := range map[string]struct {
		in   Inputs
		want wire.BackendID
	}{
		"any open backend is better": {Inputs{Candidates: []Candidate{standby, open}, LastResort: true, Region: "eu", Avoid: 2}, 2},
		"none is open":               {Inputs{Candidates: []Candidate{standby, drained}, LastResort: true}, 1},
		"none has the version":       {Inputs{Candidates: []Candidate{standby, open}, LastResort: true, Version: "2"}, 1},
		"an optional move":           {Inputs{Candidates: []Candidate{standby}}, 0},
		"a deliberate refusal":       {Inputs{Candidates: []Candidate{standby, open}, LastResort: true, RefusedBy: []wire.BackendID{2}}, 0},
	} {
		if got, _ := Choose(c.in); got != c.want {
			t.Errorf("%s: got backend %d, want %d", name, got, c.want)
		}
	}
}
