package stores

import (
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 39.5.
func TestRoomsTellTheAppsStoreFromAnother(t *testing.T) {
	rooms := func(epochs []wire.Epoch) (list []tunnel.StoredRoom) {
		for i, epoch := range epochs {
			list = append(list, tunnel.StoredRoom{Room: wire.RoomID(i), Epoch: epoch})
		}
		return list
	}
	for name, c := range map[string]struct {
		asked, found []wire.Epoch
		want         bool
	}{
		"empty":                            {[]wire.Epoch{7, 0}, []wire.Epoch{0, 0}, false},
		"all but one room have expired":    {[]wire.Epoch{7, 6, 0}, []wire.Epoch{7, 0, 0}, true},
		"an old copy":                      {[]wire.Epoch{7, 6, 0}, []wire.Epoch{3, 2, 1}, false},
		"another cluster's rooms":          {[]wire.Epoch{7}, []wire.Epoch{9}, false},
		"another cluster's released rooms": {[]wire.Epoch{0}, []wire.Epoch{wire.MakeEpoch(1, 3)}, false},
		"most of the released rooms":       {[]wire.Epoch{0, 0, 0}, []wire.Epoch{3, 2, 0}, true},
		"a room of an earlier wrong start": {[]wire.Epoch{0, 0}, []wire.Epoch{3, 0}, false},
	} {
		if got := isSameStore(rooms(c.asked), rooms(c.found), 0); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestAppKeepsItsStoreWhileABackendServesIt(t *testing.T) {
	for holder, want := range map[placement.Candidate]bool{
		{Store: 1}: false,
		{Store: 1, ReportedLoad: wire.LoadDegraded}: false,
		{Store: 1, ReportedLoad: wire.LoadFailed}:   true,
		{Store: 1, Draining: true}:                  true,
		{Store: 3}:                                  true,
	} {
		if got := stateOf(1, []placement.Candidate{holder, {Store: 2}}).lacksStore; got != want {
			t.Errorf("with %+v, lacksStore is %v", holder, got)
		}
	}
}
