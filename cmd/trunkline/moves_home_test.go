package main

import (
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

// Proves rule 45.3.
func TestRebalanceBringsRoomsHomeAndThenRests(t *testing.T) {
	backends := []admin.Backend{
		{Region: "iad"},
		{Region: "iad"},
		{Region: "syd", Capacity: 2},
		{Region: "syd", Draining: true},
		{Region: "syd", Health: "degraded"},
		{Region: "syd", OtherStore: true},
		{Region: "syd", App: "other"},
		{Region: "fra", Version: "2"},
	}
	for i := range backends {
		backends[i].ID, backends[i].Kind, backends[i].Connected = uint64(i+1), "native", true
	}
	all := []admin.Room{
		{Room: "small", Sessions: 1, Home: admin.RoomHome{Region: "syd", Source: admin.HomeOfPlayers}},
		{Room: "large", Sessions: 9, Home: admin.RoomHome{Region: "syd", Source: admin.HomeOfOperator}},
		{Room: "named", Home: admin.RoomHome{Region: "syd", Source: admin.HomeNamed}},
		{Room: "any-version", Home: admin.RoomHome{Region: "fra"}},
		{Room: "own-version", Sessions: 2, RequiredVersion: "1", Home: admin.RoomHome{Region: "fra"}},
		{Room: "local", Sessions: 3, Home: admin.RoomHome{Region: "iad"}},
	}
	movedTo := map[string]uint64{}
	for _, want := range []string{"[named>3 home large>3 home any-version>8 home small>2 load]", "[]"} {
		rooms := map[uint64][]admin.Room{}
		for _, r := range all {
			r.Backend = max(movedTo[r.Room], 1)
			r.Status, r.Region = "firm", backends[r.Backend-1].Region
			rooms[r.Backend] = append(rooms[r.Backend], r)
		}
		var got []string
		for _, p := range planRebalance(backends, rooms) {
			got = append(got, fmt.Sprint(p.Room, ">", p.To, " ", p.Reason))
			movedTo[p.Room] = p.To
		}
		if fmt.Sprint(got) != want {
			t.Errorf("plan is %v, want %s", got, want)
		}
	}
}
