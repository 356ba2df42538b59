package bridge

import (
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/room"
)

func TestRoomHasOneRemoteCreateAtATime(t *testing.T) {
	var creates remoteCreates
	key := room.Key{ID: 7}
	first, second := new(remoteCreate), new(remoteCreate)
	for _, step := range []struct {
		name      string
		change    func(room.Key, *remoteCreate) bool
		create    *remoteCreate
		want      bool
		wantFound *remoteCreate
	}{
		{"add", creates.add, first, true, first},
		{"add another", creates.add, second, false, first},
		{"remove the other", creates.remove, second, false, first},
		{"remove", creates.remove, first, true, nil},
		{"remove again", creates.remove, first, false, nil},
		{"add the other afterwards", creates.add, second, true, second},
	} {
		got := step.change(key, step.create)
		isListed := slices.Contains(slices.Collect(creates.keys), key)
		if found := creates.find(key); got != step.want || found != step.wantFound || isListed != (found != nil) {
			t.Fatalf("%s: got %v, found %p, listed %v; want %v and %p", step.name, got, found, isListed, step.want, step.wantFound)
		}
	}
}
