package placement

import (
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func (w needsFixture) startUnchecked(store wire.StoreID) wire.BackendID {
	w.t.Helper()
	register := Register{App: appA, BackendName: fmt.Sprint("backend-", w.index), Native: true, Incarnation: [16]byte{1}, Node: w.lease}
	return w.mustApply(&RegisterUnchecked{RegisterStored{RegisterAttempt{RegisterVersioned{Register: register}, 1}, store}}).Backend
}

// Proves rule 39.1.
func TestBackendWithAFaultyStoreGetsNoRoom(t *testing.T) {
	w := newNeedsFixture(t, StoreMarksLevel)
	backend := w.startUnchecked(rightStore)
	w.wantChoice(1, 0)
	for _, fault := range []wire.StoreFault{wire.StoreForeign, wire.StoreOutdated} {
		w.mustApply(&ReportStore{Backend: backend, Fault: fault})
		w.wantChoice(1, 0)
		if !w.table.AwaitsStore(appA, 1) {
			t.Errorf("with the fault %d, the room does not await a store", fault)
		}
	}
	w.mustApply(&ReportStore{Backend: backend, Fault: wire.StoreSound})
	w.wantChoice(1, backend)
}

func TestGenerationOnlyRisesAndBelongsToTheAppsStore(t *testing.T) {
	w := newNeedsFixture(t, StoreMarksLevel)
	right, wrong := w.start("", rightStore), w.start("", wrongStore)
	w.place(1, right)
	wantGeneration := func(want uint32) {
		t.Helper()
		if got := w.table.StoreTerms(appA).Generation; got != want {
			t.Fatalf("the generation is %d, want %d", got, want)
		}
	}

	w.mustApply(&ReportStore{Backend: right, Generation: 7})
	w.wantChoice(2, right) // also restores a snapshot
	for _, report := range []*ReportStore{{Backend: right, Generation: 6}, {Backend: wrong, Generation: 9}} {
		if w.table.IsNews(report) {
			t.Errorf("%+v counts as news", report)
		}
		w.mustApply(report)
		wantGeneration(7)
	}

	w.mustApply(&AdoptStore{appA, right})
	wantGeneration(7)
	w.mustApply(&AdoptStore{appA, wrong})
	wantGeneration(0)
}

func TestStoreReportsNeedTheirLevel(t *testing.T) {
	w := newNeedsFixture(t, StoreMarksLevel-1)
	report := &ReportStore{Backend: w.start("", rightStore), Fault: wire.StoreForeign}
	w.wantOutcome(Refused, report)
	w.wantOutcome(Refused, &RegisterUnchecked{RegisterStored{Store: rightStore}})
	if w.table.IsNews(report) {
		t.Error("a node would propose the report")
	}
}

func TestTermsDeclareNoLiveBackendGone(t *testing.T) {
	w := newNeedsFixture(t, StoreMarksLevel)
	var last wire.BackendID
	for range wire.MaxLiveBackends + 1 {
		last = w.start("", rightStore)
	}
	if terms := w.table.StoreTerms(appA); len(terms.Live) != wire.MaxLiveBackends || terms.Horizon >= last {
		t.Errorf("the terms list %d backends up to %d, and the last one is %d", len(terms.Live), terms.Horizon, last)
	}
}
