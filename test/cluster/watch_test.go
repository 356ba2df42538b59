//go:build e2e

package cluster

import (
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func (l *workload) events(op string) []event {
	return l.history.Filter(func(e event) bool { return e.Op == op })
}

// waitForReplies waits until every player has received a reply to a message sent after this call began.
func (l *workload) waitForReplies() {
	l.t.Helper()
	now := time.Now()
	for user := range l.players {
		sent := 0
		_, _, err := l.history.Wait(harness.Context(l.t), 0, func(e event) bool {
			if e.User == user && e.Op == "sent" && sent == 0 && e.Time().After(now) {
				sent = e.N
			}
			return e.User == user && e.Op == "reply" && sent > 0 && e.N >= sent
		})
		if err != nil {
			l.t.Fatalf("wait for a reply to %s: %v", user, err)
		}
	}
}

// playersAvoiding returns the connected players whose messages do not pass through n.
func (l *workload) playersAvoiding(n *harness.Node) (users []string) {
	rooms, addrs := n.Rooms(l.app), map[string]string{}
	for _, e := range l.history.All() {
		if e.Op == "connected" || e.Op == "disconnected" {
			addrs[e.User] = e.Addr
		}
	}
	for user, addr := range addrs {
		if addr != "" && !strings.Contains(addr, n.IP+":") && rooms[l.players[user].Room].NodeID != n.Name {
			users = append(users, user)
		}
	}
	return users
}

// checkNoPause checks that the players have received replies continuously since a given time.
func (l *workload) checkNoPause(since time.Time, users []string) {
	l.t.Helper()
	limit := time.Second
	if !harness.InFakeTime(l.t) {
		limit += harness.Slack
	}
	for _, user := range users {
		last, end := since, event{At: time.Now().UnixNano(), User: user}
		for _, e := range append(l.events("reply"), end) {
			if e.User != user || e.Time().Before(since) {
				continue
			}
			if pause := e.Time().Sub(last); pause > limit {
				l.t.Errorf("%s waited %v for a reply", user, pause)
			}
			last = e.Time()
		}
	}
}

// checkNoDisconnect checks that all players have stayed connected since a given time.
func (l *workload) checkNoDisconnect(since time.Time) {
	l.t.Helper()
	for _, e := range l.events("disconnected") {
		if e.Time().After(since) {
			l.t.Errorf("%s was disconnected: %s", e.User, e.Text)
		}
	}
}

// checkNoMove checks that every confirmed room in before has kept its epoch. It skips other rooms, because a pending create
// may have been rolled back.
func (l *workload) checkNoMove(n *harness.Node, before map[string]admin.Room) {
	l.t.Helper()
	after := n.Rooms(l.app)
	for id, room := range before {
		if room.Status == "firm" && after[id].Epoch != room.Epoch {
			l.t.Errorf("the epoch of room %s changed from %d to %d", id, room.Epoch, after[id].Epoch)
		}
	}
}
