//go:build e2e

package examples

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gobwas/ws"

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
