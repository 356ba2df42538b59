//go:build e2e

package compat

import (
	"fmt"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// Rule 21.1: Any node accepts creates, clients, lookups, logins and backends. Each message makes at most one hop between nodes.
// A token from one node is valid at all nodes.
//
// The test uses a three-node cluster like the one in the README. The backend connects to the first node, a WebSocket client
// to the second and a TCP client to the third.
func TestThreeNodesActAsOne(t *testing.T) {
	t.Parallel()
	nodes, a := harness.NewCluster(t, 3, harness.NewServe).Start(), newApp()
	one, two, three := singleNode(nodes[0]), singleNode(nodes[1]), singleNode(nodes[2])
	backend := a.startBackend(t, one, "store-1")

	token, user := a.Login(t, two.web, "")
	room := a.CreateRoom(t, two.web, token, []byte("made at the second node"))
	backend.await(t, "newState", isUserEvent("newState", room, user))
	alice := a.joinAs(t, two, room, token, user)
	backend.await(t, "alice", isUserEvent("subscribe", room, user))

	bob := a.joinTCP(t, three, room) // the third node issues this token
	backend.await(t, "bob", isUserEvent("subscribe", room, bob.user))
	bob.send(t, "all together")
	alice.expect(t, "together")
	bob.expect(t, "\x00")
	bob.expect(t, "together")
	alice.checkEcho(t, "alone")

	// A user who is connected through two nodes stays subscribed until both connections have closed.
	second := a.joinAs(t, three, room, token, user)
	second.checkEcho(t, "both here")
	alice.Close()
	second.checkEcho(t, "still here")
	if gone := backend.events("unsubscribe"); len(gone) > 0 {
		t.Errorf("unsubscribed with a tab left: %+v", gone)
	}
	second.Close()
	backend.await(t, "unsubscribeUser", isUserEvent("unsubscribe", room, user))
}

func TestLobbiesOfAllNodesAreListed(t *testing.T) {
	t.Parallel()
	nodes, a := harness.NewCluster(t, 3, harness.NewServe).Start(), newApp()
	a.startBackend(t, singleNode(nodes[0]), "store-1")
	var rooms []string
	var clients []*program
	for _, url := range nodes.URLs() {
		c := startScript(t, "client.mjs", "API_BASE="+url, "APP_ID="+a.ID)
		clients = append(clients, c)
		c.runCommand(t, map[string]any{"do": "login"})
		rooms = append(rooms, c.runCommand(t, map[string]any{"do": "createPublic", "region": "London", "initialConfig": map[string]any{"capacity": 4}}).Room)
	}
	for i, c := range clients {
		n := nodes[i]
		listed := c.runCommand(t, map[string]any{"do": "lobbies", "region": "London"}).Lobbies
		var got []string
		for _, l := range listed {
			got = append(got, l["roomId"].(string))
			if config := fmt.Sprint(l["initialConfig"]); config != "map[capacity:4]" {
				t.Errorf("%s lists the initialConfig %s", n.IP, config)
			}
		}
		for i, room := range rooms {
			if !slices.Contains(got, room) {
				t.Errorf("%s lists %v, not %s of node %d", n.IP, got, room, i+1)
			}
		}
	}
}
