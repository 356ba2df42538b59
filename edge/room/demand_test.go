package room

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

type waitingCreate struct{}

func (*waitingCreate) BackendsChanged() {}

// fakeWaitingRoom has its number of players, or is placed if that is negative.
type fakeWaitingRoom int

func (fakeWaitingRoom) BackendsChanged() {}

func (r fakeWaitingRoom) playersWithoutBackend() (int, bool) { return int(r), r >= 0 }

func TestDemandCountsWhatWaits(t *testing.T) {
	for name, c := range map[string]struct {
		subscribers []Subscriber
		want        Demand
	}{
		"a placed room": {[]Subscriber{fakeWaitingRoom(-1)}, Demand{}},
		"rooms":         {[]Subscriber{fakeWaitingRoom(0), fakeWaitingRoom(2), fakeWaitingRoom(3)}, Demand{Rooms: 3, Sessions: 5}},
		"a create":      {[]Subscriber{new(waitingCreate)}, Demand{Creates: 1}},
	} {
		var w Waiters
		var app wire.AppID
		w.init(func(wire.AppID) bool { return false })
		w.NoteRejection(app) // the table does not have the app
		for _, s := range c.subscribers {
			w.Subscribe(app, s)
		}
		if got := w.Demand()[app]; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
		for _, s := range c.subscribers {
			w.Unsubscribe(app, s)
		}
		if len(w.byApp) != 0 {
			t.Errorf("%s: the app's list outlives its subscribers", name)
		}
	}
}
