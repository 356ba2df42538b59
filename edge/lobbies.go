package edge

import (
	"slices"
	"strings"
	"sync"

	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/wire"
)

// lobbyStore keeps the lobbies created on this node, oldest first. It removes the lobbies of ended rooms lazily, when the
// app's lobbies are listed or the store is full.
type lobbyStore struct {
	maxWeight  int                                // Config.MaxLobbies; never changes
	roomExists func(wire.AppID, wire.RoomID) bool // whether the table has the room; never changes

	mu          sync.Mutex
	byApp       map[wire.AppID][]api.Lobby // has no empty list
	appWeight   map[wire.AppID]int         // the lobbyWeight of each list
	totalWeight int                        // the sum of appWeight
}

// lobbyWeight returns how much the given lobbies count against Config.MaxLobbies. Each lobby counts as 1, plus 1 per 256 bytes of
// initialConfig.
func lobbyWeight(list ...api.Lobby) (n int) {
	for i := range list {
		n += 1 + len(list[i].InitialConfig)/256
	}
	return n
}

func (l *lobbyStore) init(limit int, exists func(wire.AppID, wire.RoomID) bool) {
	l.maxWeight = limit
	l.roomExists = exists
	l.byApp = make(map[wire.AppID][]api.Lobby)
	l.appWeight = make(map[wire.AppID]int)
}

func (l *lobbyStore) add(app wire.AppID, id wire.RoomID, lobby api.Lobby) {
	lobby.Room = id
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.totalWeight >= l.maxWeight {
		l.makeSpaceLocked()
	}
	l.byApp[app] = append(l.byApp[app], lobby)
	l.appWeight[app] += lobbyWeight(lobby)
	l.totalWeight += lobbyWeight(lobby)
}

// makeSpaceLocked reduces the total weight of the stored lobbies to at most three quarters of the limit. It drops the lobbies of ended
// rooms first, and then, as often as needed, the older half of the lobbies of the app with the most weight.
func (l *lobbyStore) makeSpaceLocked() {
	for app := range l.byApp {
		l.pruneLocked(app)
	}

	for l.totalWeight > l.maxWeight*3/4 {
		var largest wire.AppID
		for app, size := range l.appWeight {
			if size > l.appWeight[largest] {
				largest = app
			}
		}
		list := l.byApp[largest]
		l.replaceLocked(largest, append([]api.Lobby(nil), list[(len(list)+1)/2:]...))
	}
}

// pruneLocked drops the lobbies of the app's ended rooms and returns the rest.
func (l *lobbyStore) pruneLocked(app wire.AppID) []api.Lobby {
	kept := slices.DeleteFunc(l.byApp[app], func(lobby api.Lobby) bool { return !l.roomExists(app, lobby.Room) })
	l.replaceLocked(app, kept)
	return kept
}

func (l *lobbyStore) replaceLocked(app wire.AppID, kept []api.Lobby) {
	size := lobbyWeight(kept...)
	l.totalWeight += size - l.appWeight[app]
	l.byApp[app] = kept
	l.appWeight[app] = size
	if size == 0 {
		delete(l.byApp, app)
		delete(l.appWeight, app)
	}
}

// listPublic returns up to limit of an app's public lobbies, newest first, and only those of region unless that is empty. As a side
// effect, it drops the app's lobbies whose room has ended.
func (l *lobbyStore) listPublic(app wire.AppID, region string, limit int) []api.Lobby {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := l.pruneLocked(app)
	var out []api.Lobby
	for i := len(kept) - 1; i >= 0 && len(out) < limit; i-- {
		if lobby := kept[i]; lobby.Visibility == "public" && (region == "" || strings.EqualFold(region, lobby.Region)) {
			out = append(out, lobby)
		}
	}
	return out
}
