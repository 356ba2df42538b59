//go:build e2e

package examples

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func godotPlayer(t *testing.T, n *harness.Node) *exec.Cmd {
	testenv.NeedTools(t, "godot3-server")
	_, clientPort, _ := net.SplitHostPort(n.Client)
	_, udpPort, _ := net.SplitHostPort(n.UDP)
	cmd := exec.Command("godot3-server", "--path", "../../examples/godot")
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir(),
		"ARENA_CA_FILE="+n.CAFile, "ARENA_CLIENT_PORT="+clientPort, "ARENA_UDP_PORT="+udpPort)
	return cmd
}

func csharpPlayer(t *testing.T, n *harness.Node) *exec.Cmd {
	testenv.NeedTools(t, "dotnet")
	return exec.Command("dotnet", "../../.build/csharp/bin/Bot/release/Bot.dll", "http://"+n.Client) // `make csharp` builds it
}

func startArena(t *testing.T, logName, dir string, n *harness.Node) *harness.Process {
	return harness.Start(t, logName, exec.Command("node", "../../examples/arena/backend.mjs", dir, n.Tunnel), nil)
}

// waitForScore reads broadcasts until backend reports at least minScore for the named player. It returns the reported score.
func waitForScore(t *testing.T, observer *harness.Client, backend *harness.Process, name string, minScore int) int {
	t.Helper()
	ctx := harness.Context(t)
	for {
		message, err := observer.Messages.Next(ctx)
		if err != nil {
			t.Fatalf("wait for %s to reach score %d: %v", name, minScore, err)
		}
		var game struct {
			Backend int
			Players []struct {
				Name  string
				Score int
			}
		}
		harness.Check(t, json.Unmarshal([]byte(message), &game))
		for _, player := range game.Players {
			if game.Backend == backend.PID() && player.Name == name && player.Score >= minScore {
				return player.Score
			}
		}
	}
}

// Each player has its own node, because two bots in one arena could keep each other from scoring.
func TestArenaKeepsScoresAfterACrash(t *testing.T) {
	testenv.CountsMessages(t)
	testenv.NeedTools(t, "node")
	for name, playerCommand := range map[string]func(*testing.T, *harness.Node) *exec.Cmd{"Godot": godotPlayer, "C# bot": csharpPlayer} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, dir := harness.NewLocalDev(t).Start(), t.TempDir()
			first := startArena(t, "first", dir, n)
			observer := join(t, n, "ws://"+n.Client, "arena", app.IssueToken(t, n, "observer"))
			harness.Start(t, "player", playerCommand(t, n), nil)
			before := waitForScore(t, observer, first, name, 1)

			first.Kill()
			second := startArena(t, "second", dir, n)
			after := waitForScore(t, observer, second, name, 0)
			if after < before {
				t.Errorf("score after the crash is %d, want at least %d", after, before)
			}
			waitForScore(t, observer, second, name, after+1)
		})
	}
}

// A player whom the room has forgotten gets a new colour and position.
func TestArenaRemembersAHundredPlayersWithOneSessionEach(t *testing.T) {
	testenv.NeedTools(t, "node")
	n := harness.NewLocalDev(t).Start()
	startArena(t, "backend", t.TempDir(), n)
	type player struct {
		User      string
		Hue, X, Y int
	}
	visit := func(user string) player {
		client := join(t, n, "ws://"+n.Client, "arena", app.IssueToken(t, n, user))
		defer client.Stop()
		for {
			var game struct{ Players []player }
			harness.Check(t, json.Unmarshal([]byte(harness.WaitNext(t, "a tick", &client.Messages)), &game))
			if len(game.Players) == 1 && game.Players[0].User == user {
				return game.Players[0]
			}
		}
	}
	var players []player
	for i := range 101 {
		players = append(players, visit(fmt.Sprint("user", i)))
	}
	if again := visit("user1"); again != players[1] {
		t.Errorf("the 100th latest player has returned as %v, want %v", again, players[1])
	}
	if again := visit("user0"); again == players[0] {
		t.Errorf("the 101st latest player has returned as %v, want a new player", again)
	}

	token := app.IssueToken(t, n, "twice")
	earlier := join(t, n, "ws://"+n.Client, "arena", token)
	join(t, n, "ws://"+n.Client, "arena", token)
	if _, err := earlier.Connects.Next(harness.Context(t)); !strings.Contains(fmt.Sprint(err), "4602") {
		t.Errorf("the user's earlier session has ended with %v, want code 4602", err)
	}
}
