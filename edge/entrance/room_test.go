package entrance

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestRoomHasANameExactlyIfItsCallerUsedNoID(t *testing.T) {
	app := wire.AppIDOf("secret")
	private, _ := wire.RoomOf(app, "private-ann")
	for text, name := range map[string]string{
		"private-ann": "private-ann", private.String(): "", "lobby": "", "0": "", "Lobby": "Lobby", "0" + private.String(): "0" + private.String(),
	} {
		room, err := ParseRoom(app, text)
		if id, _ := wire.RoomOf(app, text); err != nil || room.ID() != id || room.Name() != name {
			t.Errorf("%q: got %+v and %v, want the name %q", text, room, err, name)
		}
		if join := (JoinRequest{Room: room.ID(), RoomName: room.Name()}); join.RoomText() != text {
			t.Errorf("%q is shown as %q", text, join.RoomText())
		}
	}
	if _, err := ParseRoom(app, ""); err == nil {
		t.Error("an empty name is valid")
	}
}
