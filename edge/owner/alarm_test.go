package owner

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestAlarmSetFreesTheRoomsThatHaveLeft(t *testing.T) {
	var s alarmSet
	for id := range wire.RoomID(3 * sweptAlarms) {
		s.update(id, 2, func(*alarmState) {})
	}
	s.update(1, 1, func(*alarmState) { t.Error("an older epoch has changed the state") })
	s.forget(1, 1)
	s.forget(2, 2)
	s.sweep(func(id wire.RoomID, _ wire.Epoch) bool { return id == 1 || id == 2 })
	if len(s.states) != 1 || s.states[1] == nil {
		t.Errorf("%d states remain, want only that of room 1", len(s.states))
	}
}
