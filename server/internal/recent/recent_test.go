package recent

import (
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestAppendKeepsTheLastItemsAndZeroesTheOthers(t *testing.T) {
	array := make([]int, 5)
	list := array[:0]
	for item := 1; item <= 5; item++ {
		list = Append(list, item, 3)
	}

	if !slices.Equal(list, []int{3, 4, 5}) || !slices.Equal(array[:2], []int{0, 0}) {
		t.Errorf("the list is %v, in the array %v", list, array)
	}
}

func TestEachGroupDropsItsLeastRecentlyTouchedRoom(t *testing.T) {
	var rooms Rooms[wire.RoomID]
	for id := wire.RoomID(1); id <= 4; id++ {
		record, _ := rooms.FindOrAdd(id)
		*record = id
	}
	if record, isNew := rooms.FindOrAdd(2); isNew || *record != 2 {
		t.Errorf("a known room has the record %v, and is new: %v", *record, isNew)
	}

	rooms.Touch(1, 0)
	rooms.Touch(3, 1)
	if rooms.Len() != 4 || rooms.GroupLen(0) != 3 || rooms.GroupLen(1) != 1 {
		t.Fatalf("%d rooms are in groups of %d and %d", rooms.Len(), rooms.GroupLen(0), rooms.GroupLen(1))
	}

	var dropped []wire.RoomID
	for _, group := range []Group{1, 0, 0, 0} {
		dropped = append(dropped, *rooms.DropOldest(group))
	}
	if want := []wire.RoomID{3, 2, 4, 1}; !slices.Equal(dropped, want) {
		t.Errorf("dropped %v, want %v", dropped, want)
	}
	if rooms.Len() != 0 || rooms.Find(1) != nil {
		t.Errorf("%d rooms are left", rooms.Len())
	}
}
