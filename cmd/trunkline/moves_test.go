package main

import (
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestRebalanceEvensOutByCapacityWithinAGroup(t *testing.T) {
	var backends []admin.Backend
	rooms := map[uint64][]admin.Room{}
	for i, b := range []admin.Backend{
		{Rooms: 12, Capacity: 10},
		{Capacity: 30},
		{Region: "far"},
		{Version: "2"},
		{App: "other"},
		{Draining: true},
		{Region: "even", Rooms: 3},
		{Region: "even", Rooms: 2},
	} {
		b.ID, b.Kind, b.Connected = uint64(i+1), "native", true
		backends = append(backends, b)
		for j := range b.Rooms {
			rooms[b.ID] = append(rooms[b.ID], admin.Room{Room: fmt.Sprint(j), Backend: b.ID, Status: "firm", Sessions: 20 - j})
		}
	}
	var got []string
	for _, p := range planRebalance(backends, rooms) {
		got = append(got, fmt.Sprint(p.Room, ":", p.From, ">", p.To))
	}
	if want := "[11:1>2 10:1>2 9:1>2 8:1>2 7:1>2 6:1>2 5:1>2 4:1>2 3:1>2]"; fmt.Sprint(got) != want {
		t.Errorf("plan is %v, want %s", got, want)
	}
}

func TestDrainReportsARoomThatItsTargetHasNotLoaded(t *testing.T) {
	rooms := map[uint64][]admin.Room{
		1: {{Room: "stays"}, {Room: "new"}},
		2: {{Room: "moved"}, {Room: "unloaded"}, {Room: "moved-by-another"}},
	}
	failed := []plannedMove{
		{Room: "stays", Error: "pending"},
		{Room: "unloaded", Error: "load failed", attempted: true},
		{Room: "moved-by-another", Error: "not on backend 1"},
		{Room: "ended", Error: "assignment changed", attempted: true},
	}
	var got []string
	for _, p := range leftByDrain(1, rooms, failed) {
		got = append(got, p.Room+": "+p.Error)
	}
	if want := "[stays: pending new: room new arrived during the drain; repeat the command unloaded: load failed]"; fmt.Sprint(got) != want {
		t.Errorf("left: %v, want %s", got, want)
	}
}
