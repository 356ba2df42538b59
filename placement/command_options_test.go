package placement

import (
	"bytes"
	"reflect"
	"testing"
)

func TestAppOptionsNeedTheirLevelAndSurviveASnapshot(t *testing.T) {
	w := newFixture(t)
	w.mustApply(&RaiseLevel{Level: OptionsLevel - 1})
	set := SetApp{App: appA, Secrets: []Secret{{}}, Settings: AppSettings{RoomsEndWithBackend: true}}
	w.wantOutcome(Refused, set.Command())
	set.Settings = AppSettings{ServeWithoutQuorum: true}
	w.wantOutcome(Refused, set.Command())
	w.mustApply(&RaiseLevel{Level: OptionsLevel})
	for _, want := range []AppSettings{
		{RoomsEndWithBackend: true},
		{RoomsEndWithBackend: true, FollowPlayers: true},
		{ServeWithoutQuorum: true},
		{ServeWithoutQuorum: true, RoomsEndWithBackend: true, FollowPlayers: true},
		{FollowPlayers: true},
		{MaxBody: 5 << 30},
		{Compression: true, ServeWithoutQuorum: true, RoomsEndWithBackend: true, FollowPlayers: true},
		{},
	} {
		set.Settings = want
		if want.MaxBody != 0 {
			w.wantOutcome(Refused, set.Command())
			w.mustApply(&RaiseLevel{Level: HTTPSettingsLevel})
		}
		w.mustApply(set.Command())
		restored := New()
		if err := restored.Restore(bytes.NewReader(snapshotOf(t, w.table))); err != nil {
			t.Fatal(err)
		}
		app, _ := restored.App(appA)
		if set.Expect = app.Version; !reflect.DeepEqual(app.Settings, want) {
			t.Errorf("got %+v, want %+v", app.Settings, want)
		}
		if serves := want.ServeWithoutQuorum; restored.ServesWithoutQuorum(appA) != serves || restored.AnyAppServesWithoutQuorum() != serves {
			t.Errorf("the table misreports %+v", want)
		}
	}
}
