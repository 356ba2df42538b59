package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/edge"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// lobbyTime is how long other nodes may take to say which lobbies they know, lobbyLife how long that is good for.
	lobbyTime = time.Second
	lobbyLife = time.Second
	// maxLobbyLists is the maximum number of lists that are kept meanwhile, maxLobbies that of lobbies in a list, and maxLobbyAnswer
	// that of bytes in a node's answer.
	maxLobbyLists  = 256
	maxLobbies     = 1000
	maxLobbyAnswer = 1 << 20
)

// rooms are the router's, with the lobbies that other nodes have made beside its own: a lobby is remembered by the node
// that was asked for it. Listing them is open to anybody, so what others have said is good for a moment.
type rooms struct {
	*edge.Router
	node *node
	asks singleflight.Group

	mu    sync.Mutex
	lists map[lobbyQuestion]lobbyList
}

// lobbyQuestion asks a node for the lobbies that it remembers.
type lobbyQuestion struct {
	App    wire.AppID `json:"app"`
	Region string     `json:"region"`
}

type lobbyList struct {
	list  []api.Lobby
	until time.Time
}

// Lobbies returns up to limit public lobbies, of all nodes, newest first.
func (r *rooms) Lobbies(app wire.AppID, region string, limit int) []api.Lobby {
	return newest(slices.Concat(r.Router.Lobbies(app, region, limit), r.others(lobbyQuestion{app, region})), limit)
}

// newest returns the limit newest lobbies of a list.
func newest(list []api.Lobby, limit int) []api.Lobby {
	slices.SortStableFunc(list, func(a, b api.Lobby) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return slices.Clone(list[:min(len(list), limit)])
}

// others are the lobbies that other nodes know, as of a moment ago.
func (r *rooms) others(q lobbyQuestion) []api.Lobby {
	r.mu.Lock()
	known := r.lists[q]
	r.mu.Unlock()
	if time.Now().Before(known.until) {
		return known.list
	}
	got, _, _ := r.asks.Do(q.App.String()+q.Region, func() (any, error) {
		list := r.ask(q)
		now := time.Now()
		r.mu.Lock()
		defer r.mu.Unlock()
		maps.DeleteFunc(r.lists, func(_ lobbyQuestion, l lobbyList) bool { return now.After(l.until) })
		if len(r.lists) >= maxLobbyLists || r.lists == nil {
			r.lists = make(map[lobbyQuestion]lobbyList)
		}
		r.lists[q] = lobbyList{list, now.Add(lobbyLife)}
		return list, nil
	})
	return got.([]api.Lobby)
}

// ask asks all other nodes. One that does not answer in time has no lobbies this time.
func (r *rooms) ask(q lobbyQuestion) []api.Lobby {
	ctx, cancel := context.WithTimeout(context.Background(), lobbyTime)
	defer cancel()
	var all []api.Lobby
	r.node.askOthers(ctx, methodLobbies, q, func(answer []byte) {
		var list []api.Lobby
		if json.Unmarshal(answer, &list) == nil {
			all = append(all, list...)
		}
	})
	return newest(all, maxLobbies)
}

// answerLobbies says which lobbies this node remembers.
func (n *node) answerLobbies(_ context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
	var q lobbyQuestion
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("a question for lobbies: %w", err)
	}
	if !n.joined.Load() {
		return nil, errNotUp
	}
	return encodeLobbies(n.router.Lobbies(q.App, q.Region, maxLobbies))
}

// encodeLobbies encodes the first lobbies of the list, as many as fit into a call.
func encodeLobbies(list []api.Lobby) ([]byte, error) {
	if list == nil {
		list = []api.Lobby{}
	}
	for {
		text, err := json.Marshal(list)
		if err != nil || len(text) <= maxLobbyAnswer {
			return text, err
		}
		list = list[:len(list)/2]
	}
}
