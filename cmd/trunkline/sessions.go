package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/wire"
)

// sessionsTime is the time that other nodes have to answer. Sessions of a node that takes longer are not counted.
const sessionsTime = time.Second

// countAtOnce is the largest number of backends in one question: more would not fit in a call between nodes.
const countAtOnce = 40_000

// sessionsQuestion asks a node for the number of its own clients' sessions in rooms and with backends.
type sessionsQuestion struct {
	Rooms    map[string][]string `json:"rooms"` // ids by app
	Backends []wire.BackendID    `json:"backends"`
}

// sessionCounts is the answer, in the order of the question.
type sessionCounts struct {
	Rooms    map[string][]int `json:"rooms"`
	Backends []int            `json:"backends"`
}

func (n *node) ownSessions(q sessionsQuestion) sessionCounts {
	out := sessionCounts{Rooms: make(map[string][]int, len(q.Rooms))}
	for text, rooms := range q.Rooms {
		app, err := wire.ParseAppID(text)
		counts := make([]int, len(rooms))
		for i, room := range rooms {
			if id, wrong := wire.ParseRoomID(room); err == nil && wrong == nil {
				counts[i] = n.router.SessionsIn(app, id)
			}
		}
		out.Rooms[text] = counts
	}
	for _, id := range q.Backends {
		out.Backends = append(out.Backends, n.router.Attachment(id).Sessions)
	}
	return out
}

func (n *node) answerSessions(_ context.Context, _ nodeport.Peer, body []byte) ([]byte, error) {
	var q sessionsQuestion
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("a question for sessions: %w", err)
	}
	if !n.joined.Load() {
		return nil, errNotUp
	}
	return json.Marshal(n.ownSessions(q))
}

// countSessions sets the session counts of a listing to the sums over all nodes.
func (n *node) countSessions(ctx context.Context, rooms []*admin.Room, backends []*admin.Backend) {
	q := sessionsQuestion{Rooms: make(map[string][]string)}
	for _, s := range rooms {
		q.Rooms[s.App] = append(q.Rooms[s.App], s.Room)
	}
	for _, in := range backends {
		q.Backends = append(q.Backends, wire.BackendID(in.ID))
	}
	add := func(c sessionCounts) {
		next := make(map[string]int)
		for _, s := range rooms {
			if i := next[s.App]; i < len(c.Rooms[s.App]) {
				s.Sessions += c.Rooms[s.App][i]
			}
			next[s.App]++
		}
		for i, in := range backends {
			if i < len(c.Backends) {
				in.Sessions += c.Backends[i]
			}
		}
	}
	add(n.ownSessions(q))
	ctx, cancel := context.WithTimeout(ctx, sessionsTime)
	defer cancel()
	n.askOthers(ctx, methodSessions, q, func(answer []byte) {
		var c sessionCounts
		if json.Unmarshal(answer, &c) == nil {
			add(c)
		}
	})
}
