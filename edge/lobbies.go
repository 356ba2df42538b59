package edge

import (
	"sync"

	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/wire"
)

// Lobbies returns up to limit of the app's public lobbies that were created on this node, newest first. An empty region
// matches all regions.
func (r *Router) Lobbies(app wire.AppID, region string, limit int) []api.Lobby {
	return r.lobbies.newest(app, region, limit)
}

// lobbyStore holds the lobbies created on this node, oldest first. The lobby of an ended room stays in memory until the
// app's next listing, or until the store is full.
type lobbies struct {
	max    int
	exists func(wire.AppID, wire.RoomID) bool

	mu    sync.Mutex
	app   map[wire.AppID][]api.Lobby
	size  map[wire.AppID]int
	total int
}

// weight returns how much the given lobbies count against Config.MaxLobbies. Each lobby counts as 1, plus 1 per 256 bytes of
// initialConfig.
func weight(list ...api.Lobby) (n int) {
	for i := range list {
		n += 1 + len(list[i].InitialConfig)/256
	}
	return n
}

func (l *lobbies) init(limit int, exists func(wire.AppID, wire.RoomID) bool) {
	l.max, l.exists, l.app = limit, exists, make(map[wire.AppID][]api.Lobby)
	l.size = make(map[wire.AppID]int)
}

func (l *lobbies) add(app wire.AppID, id wire.RoomID, lobby api.Lobby) {
	lobby.Room = id
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= l.max {
		l.makeSpaceLocked()
	}
	l.app[app] = append(l.app[app], lobby)
	l.size[app] += weight(lobby)
	l.total += weight(lobby)
}

// makeSpaceLocked reduces the total weight to at most three quarters of the limit. It drops the lobbies of ended rooms
// first, and then the oldest lobbies of the app with the most weight.
func (l *lobbies) makeSpaceLocked() {
	for app := range l.app {
		l.pruneLocked(app)
	}
	for l.total > l.max*3/4 {
		var largest wire.AppID
		for app, size := range l.size {
			if size > l.size[largest] {
				largest = app
			}
		}
		list := l.app[largest]
		l.keepLocked(largest, append([]api.Lobby(nil), list[(len(list)+1)/2:]...))
	}
}

// pruneLocked drops the lobbies of an app's ended rooms, and returns the remaining lobbies.
func (l *lobbies) pruneLocked(app wire.AppID) []api.Lobby {
	list := l.app[app]
	kept := list[:0]
	for _, lobby := range list {
		if l.exists(app, lobby.Room) {
			kept = append(kept, lobby)
		}
	}
	dropped := list[len(kept):]
	l.keepLocked(app, kept)
	clear(dropped)
	return kept
}

func (l *lobbies) keepLocked(app wire.AppID, kept []api.Lobby) {
	size := weight(kept...)
	l.total += size - l.size[app]
	if l.app[app], l.size[app] = kept, size; size == 0 {
		delete(l.app, app)
		delete(l.size, app)
	}
}

// listPublic returns up to limit public lobbies, newest first. It also drops the lobbies of the app's ended rooms.
func (l *lobbies) newest(app wire.AppID, region string, limit int) []api.Lobby {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := l.pruneLocked(app)
	var out []api.Lobby
	for i := len(kept) - 1; i >= 0 && len(out) < limit; i-- {
		if lobby := kept[i]; lobby.Visibility == "public" && (region == "" || region == lobby.Region) {
			out = append(out, lobby)
		}
	}
	return out
}
