package api

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// MaxPeerLobbies is the maximum number of lobbies that other nodes contribute to a listing.
	MaxPeerLobbies    = 1000
	maxPeerLobbyBytes = 1 << 20

	lobbyCacheTTL  = time.Second
	lobbyCacheSize = 256
)

// WithPeerLobbies wraps local to add the lobbies of other nodes to its listings. It gets those lobbies from fetch and caches
// them briefly, so that unauthenticated requests cannot flood the peers.
func WithPeerLobbies(local Rooms, fetch func(LobbyQuery) []Lobby) Rooms {
	return &peerLobbies{Rooms: local, fetch: fetch}
}

// peerLobbies is a Rooms whose listings include the briefly cached lobbies of other nodes. It is safe for concurrent use.
type peerLobbies struct {
	Rooms                            // of this node; constant, like fetch
	fetch   func(LobbyQuery) []Lobby // asks the other nodes
	fetches singleflight.Group       // at most one runs for each query

	mu    sync.Mutex                   // guards cache
	cache map[LobbyQuery]cachedLobbies // at most lobbyCacheSize entries; nil until the first fetch
}

// LobbyQuery selects an app's public lobbies. An empty Region matches all regions.
type LobbyQuery struct {
	App    wire.AppID `json:"app"`
	Region string     `json:"region"`
}

type cachedLobbies struct {
	list    []Lobby   // newest first, and at most MaxPeerLobbies; read-only
	expires time.Time // lobbyCacheTTL after the fetch
}

// Lobbies returns up to limit public lobbies from all nodes, newest first.
func (r *peerLobbies) Lobbies(app wire.AppID, region string, limit int) []Lobby {
	return newestLobbies(slices.Concat(r.Rooms.Lobbies(app, region, limit), r.cachedFetch(LobbyQuery{app, region})), limit)
}

func newestLobbies(list []Lobby, limit int) []Lobby {
	slices.SortStableFunc(list, func(a, b Lobby) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return slices.Clone(list[:min(len(list), limit)])
}

func (r *peerLobbies) cachedFetch(q LobbyQuery) []Lobby {
	r.mu.Lock()
	known := r.cache[q]
	r.mu.Unlock()
	if time.Now().Before(known.expires) {
		return known.list
	}

	got, _, _ := r.fetches.Do(q.App.String()+q.Region, func() (any, error) {
		list := newestLobbies(r.fetch(q), MaxPeerLobbies)
		now := time.Now()

		r.mu.Lock()
		defer r.mu.Unlock()
		maps.DeleteFunc(r.cache, func(_ LobbyQuery, l cachedLobbies) bool { return now.After(l.expires) })
		if len(r.cache) >= lobbyCacheSize || r.cache == nil {
			r.cache = make(map[LobbyQuery]cachedLobbies)
		}
		r.cache[q] = cachedLobbies{list, now.Add(lobbyCacheTTL)}
		return list, nil
	})
	return got.([]Lobby)
}

// EncodeLobbies encodes list as a JSON array for an RPC. It repeatedly drops the list's second half until at most maxPeerLobbyBytes remain.
func EncodeLobbies(list []Lobby) json.RawMessage {
	if list == nil {
		list = []Lobby{}
	}
	for {
		text, err := json.Marshal(list)
		if err != nil || len(text) <= maxPeerLobbyBytes {
			return text
		}
		list = list[:len(list)/2]
	}
}
