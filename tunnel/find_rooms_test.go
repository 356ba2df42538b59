package tunnel

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestListOfRoomsToFind(t *testing.T) {
	rooms := []KeptRoom{{Room: 2, Epoch: 7}}
	if got, want := hex.EncodeToString(wire.AppendFrame(nil, holdFrame(rooms))), "00000012160000000000000000020000000000000007"; got != want {
		t.Errorf("the frame is %s, want %s", got, want)
	}
	var asked [][]KeptRoom
	backend := &Attachment{features: wire.FeatureFindRooms, findRooms: func(list []KeptRoom) { asked = append(asked, list) }}
	node := &native{hello: wire.Hello{Features: wire.FeatureFindRooms}, found: make(chan []KeptRoom, 1)}
	for name, handle := range map[string]func(*wire.Frame) error{"backend": backend.handleFindRooms, "node": node.handleFoundRooms} {
		if err := handle(holdFrame(rooms)); err != nil {
			t.Errorf("the %s rejects a list: %v", name, err)
		}
		for _, bad := range []*wire.Frame{{Payload: []byte{1}}, holdFrame(make([]KeptRoom, wire.MaxFindRooms+1))} {
			if handle(bad) == nil {
				t.Errorf("the %s accepts a list of %d bytes", name, len(bad.Payload))
			}
		}
	}
	if len(asked) != 1 || !slices.Equal(asked[0], rooms) || !slices.Equal(<-node.FoundRooms(), rooms) {
		t.Errorf("the list has not arrived at both ends; the backend has %v", asked)
	}
	if new(native).handleFoundRooms(holdFrame(rooms)) == nil {
		t.Error("the node accepts a list without the feature")
	}
}
