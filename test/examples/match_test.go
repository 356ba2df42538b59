//go:build e2e

package examples

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Proves rule processes.3.
func TestMatchEndsOnlyItsOwnRoom(t *testing.T) {
	n := harness.NewLocalDev(t).Start()
	f := agentFixture{T: t, app: harness.NewApp("match"), agentNode: n, clientNode: n}
	f.flags = []string{"--max-rooms", "20", "--", harness.BuildGo(t, "examples/match"), "--port", "{port}"}
	f.startAgent("ws://127.0.0.1:{port}")

	ann, red := f.joinMatch("red", "Ann")
	bob, blue := f.joinMatch("blue", "Bob")
	_, alsoBlue := f.joinMatch("blue", "Cy")
	if red == blue || alsoBlue != blue {
		t.Fatalf("room red has process %d, and room blue has %d and %d, want one for each room", red, blue, alsoBlue)
	}
	bob.expect(ws.OpText, fmt.Sprintf("Cy has joined process %d.", blue))

	ann.send(ws.OpText, "many")
	ann.expect(ws.OpText, "Send a number from 1 to 100.")
	winMatch(ann)
	ann.expectClose(ws.StatusNormalClosure, "")
	bob.send(ws.OpText, "0")
	bob.expect(ws.OpText, "Bob: 0 is too low.")
	if _, next := f.joinMatch("red", "Ann"); next == red {
		t.Errorf("the next match has the same process %d", red)
	}
}

// joinMatch returns a new player, and the process that has greeted it.
func (f agentFixture) joinMatch(room, name string) (player webSocketEnd, pid int) {
	f.Helper()
	token, err := sdk.IssueToken(sdk.Secret(f.app.Secret), sdk.UserToken{User: name, Name: name})
	harness.Check(f.T, err)
	player = f.dialPath("/room/"+room, token)
	_, greeting := player.receive()
	if _, err := fmt.Sscanf(greeting, name+" has joined process %d.", &pid); err != nil {
		f.Fatalf("the greeting is %q: %v", greeting, err)
	}
	return player, pid
}

func winMatch(player webSocketEnd) {
	player.t.Helper()
	for low, high := 1, 100; low <= high; {
		guess := (low + high) / 2
		player.send(ws.OpText, fmt.Sprint(guess))
		switch _, reply := player.receive(); {
		case strings.HasSuffix(reply, "too low."):
			low = guess + 1
		case strings.HasSuffix(reply, "too high."):
			high = guess - 1
		case strings.HasSuffix(reply, "wins!"):
			return
		default:
			player.t.Fatalf("the reply to %d is %q", guess, reply)
		}
	}
	player.t.Fatal("no number from 1 to 100 wins")
}

func TestProcessOutlivesARefusalButNotCloseRoom(t *testing.T) {
	nodes := harness.NewCluster(t, 2, harness.NewDev)
	nodes.Start()
	f := agentFixture{T: t, app: harness.DevApp, agentNode: nodes[0], clientNode: nodes[1]}
	f.flags = []string{"--max-rooms", "20", "--idle", "1h", "--", harness.BuildGo(t, "examples/match"), "--port", "{port}"}
	agent := f.startAgent("ws://127.0.0.1:{port}")
	route := admin.RouteRequest{Host: "match.example.com", Rules: []string{"path:/{room}"}, Login: admin.LoginServer}
	_, err := f.clientNode.AdminAPI().SetRoute(harness.Context(t), f.app.ID, route)
	harness.Check(t, err)

	f.expectResponse(f.begin("GET", "/red", "", "Host: match.example.com"), 400, "")
	time.Sleep(time.Second) // no event shows that the room is not released
	ann, first := f.joinMatch("red", "Ann")
	if log := agent.Log(); strings.Contains(log, "stopped a room's process") {
		t.Errorf("the process was stopped after it had refused a request:\n%s", log)
	}

	_, err = f.clientNode.AdminAPI().DisconnectAll(harness.Context(t), f.app.ID, "red")
	harness.Check(t, err)
	ann.expectClose(4405, "")
	ann, kept := f.joinMatch("red", "Ann")
	if kept != first {
		t.Errorf("the process %d has replaced the process %d, which should be kept", kept, first)
	}

	_, err = f.clientNode.AdminAPI().CloseRoom(harness.Context(t), f.app.ID, "red")
	harness.Check(t, err)
	ann.expectClose(4405, "")
	harness.WaitFor(t, "the process to stop", func() bool { return strings.Contains(agent.Log(), "an operator has closed the room") })
	if _, next := f.joinMatch("red", "Ann"); next == first {
		t.Errorf("the next join has the same process %d", first)
	}
}
