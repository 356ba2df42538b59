package edge

import (
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/wire"
)

// At the limit, the lobbies of ended rooms are dropped first, and then the oldest lobbies of the largest app.
func TestLobbiesAreBoundedOverAllApps(t *testing.T) {
	const most = 100
	gone := map[wire.RoomID]bool{}
	lives := func(_ wire.AppID, id wire.RoomID) bool { return !gone[id] }
	l := &lobbyStore{}
	l.init(most, lives)
	add := func(app string, room int) {
		l.add(wire.AppIDOf(app), wire.RoomID(room), api.Lobby{Visibility: "public"})
		kept := 0
		for _, list := range l.byApp {
			kept += len(list)
		}
		if kept != l.totalWeight || kept > most {
			t.Fatalf("after room %d: %d lobbies are kept, %d counted, at most %d are allowed", room, kept, l.totalWeight, most)
		}
	}
	for i := range 10 * most { // each lobby has its own app and ends immediately
		add(fmt.Sprint(i), i)
		gone[wire.RoomID(i)] = true
	}
	clear(gone)
	l = &lobbyStore{}
	l.init(most, lives)
	for i := range 10 {
		add("few", i)
	}
	for i := range 10 * most {
		add("many", 1000+i)
	}
	few, many := l.listPublic(wire.AppIDOf("few"), "", most), l.listPublic(wire.AppIDOf("many"), "", most)
	if len(few) != 10 || len(many) < most/4 || many[0].Room != 1000+10*most-1 {
		t.Errorf("an app with few lobbies has %d of 10, the one with many %d, the newest %v", len(few), len(many), many[0].Room)
	}
}

func TestLobbiesOfARegionAreFoundInAnyLetterCase(t *testing.T) {
	l := &lobbyStore{}
	l.init(10, func(wire.AppID, wire.RoomID) bool { return true })
	l.add(wire.AppIDOf("game"), 1, api.Lobby{Visibility: "public", Region: "London"})
	if got := l.listPublic(wire.AppIDOf("game"), "LONDON", 10); len(got) != 1 || got[0].Region != "London" {
		t.Errorf("got %+v", got)
	}
}

func TestConfigsOfLobbiesAreBounded(t *testing.T) {
	const most = 100
	l := &lobbyStore{}
	l.init(most, func(wire.AppID, wire.RoomID) bool { return true })
	l.add(wire.AppIDOf("small"), 1, api.Lobby{Visibility: "public", InitialConfig: []byte(`{"capacity":4}`)})
	for i := range 10 * most {
		l.add(wire.AppIDOf("large"), wire.RoomID(i), api.Lobby{Visibility: "public", InitialConfig: make([]byte, api.MaxLobbyConfig)})
		kept := 0
		for _, lobby := range l.byApp[wire.AppIDOf("large")] {
			kept += len(lobby.InitialConfig)
		}
		if kept > 256*most {
			t.Fatalf("the lobbies of one app keep %d bytes", kept)
		}
	}
	if got := l.listPublic(wire.AppIDOf("small"), "", most); len(got) != 1 || string(got[0].InitialConfig) != `{"capacity":4}` {
		t.Errorf("the other app has %+v", got)
	}
	if got := l.listPublic(wire.AppIDOf("large"), "", most); len(got) == 0 {
		t.Error("the app with large configs has no lobby at all")
	}
}
