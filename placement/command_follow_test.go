package placement

import (
	"bytes"
	"testing"
)

func TestFollowPlayersNeedsItsLevelAndSurvivesASnapshot(t *testing.T) {
	w := newFixture(t)
	set := SetApp{App: appA, Secrets: []Secret{{}}, Settings: AppSettings{FollowPlayers: true}}
	w.wantOutcome(Refused, set.Command())
	w.mustApply(&RaiseLevel{Level: FollowLevel})
	for _, want := range []bool{true, false} {
		set.Settings.FollowPlayers = want
		w.mustApply(set.Command())
		restored := New()
		if err := restored.Restore(bytes.NewReader(snapshotOf(t, w.table))); err != nil {
			t.Fatal(err)
		}
		app, _ := restored.App(appA)
		if set.Expect = app.Version; app.Settings.FollowPlayers != want {
			t.Errorf("FollowPlayers is %v, want %v", !want, want)
		}
	}
}
