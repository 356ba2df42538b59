package owner

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestRoomStatesFreeTheRoomsThatHaveLeft(t *testing.T) {
	var s roomStates[alarmState]
	for id := range wire.RoomID(3 * sweptStates) {
		s.update(id, 2, func(*alarmState) {})
	}
	s.update(1, 1, func(*alarmState) { t.Error("an older epoch has changed the state") })
	s.forget(1, 1)
	s.forget(2, 2)
	s.sweep(func(id wire.RoomID, _ wire.Epoch) bool { return id == 1 || id == 2 })
	if len(s.rooms) != 1 || s.rooms[1] == nil {
		t.Errorf("%d states remain, want only that of room 1", len(s.rooms))
	}
}
