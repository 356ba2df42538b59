package placement

import (
	"bytes"
	"testing"
)

func TestShorterProfileTakesTwoSteps(t *testing.T) {
	w := newFixture(t)
	w.applyEntry(&RaiseLevel{Level: ProfileLevel})
	for i, step := range []struct {
		cmd     Command
		outcome Outcome
		profile uint8
	}{
		{&SetProfile{MultiRegion}, Done, MultiRegion},
		{&FinishProfile{}, Stale, MultiRegion},
		{&SetProfile{OneRegion}, Done, LeavingMultiRegion},
		{&SetProfile{OneRegion}, Done, LeavingMultiRegion},
		{&SetProfile{MultiRegion}, Stale, LeavingMultiRegion},
		{&FinishProfile{}, Done, OneRegion},
		{&SetProfile{OneRegion}, Done, OneRegion},
	} {
		outcome, restored := w.applyEntry(step.cmd)[0].Outcome, New()
		if err := restored.Restore(bytes.NewReader(snapshotOf(t, w.table))); err != nil {
			t.Fatal(err)
		}
		if got := restored.Cluster().Profile; outcome != step.outcome || got != step.profile {
			t.Errorf("step %d: outcome %d and profile %d, want %d and %d", i, outcome, got, step.outcome, step.profile)
		}
	}
}
