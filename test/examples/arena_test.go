//go:build e2e

package examples

import (
	"encoding/json"
	"net"
	"os"
	"os/exec"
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
	testenv.NeedTools(t, "node")
	for name, playerCommand := range map[string]func(*testing.T, *harness.Node) *exec.Cmd{"Godot": godotPlayer, "C# bot": csharpPlayer} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, dir := harness.NewLocalDev(t).Start(), t.TempDir()
			startBackend := func(logName string) *harness.Process {
				cmd := exec.Command("node", "../../examples/arena/backend.mjs", n.Tunnel)
				cmd.Env = append(os.Environ(), "TMPDIR="+dir)
				return harness.Start(t, logName, cmd, nil)
			}
			first := startBackend("first")
			observer := join(t, n, "ws://"+n.Client, "arena", app.IssueToken(t, n, "observer"))
			harness.Start(t, "player", playerCommand(t, n), nil)
			before := waitForScore(t, observer, first, name, 1)

			first.Kill()
			second := startBackend("second")
			after := waitForScore(t, observer, second, name, 0)
			if after < before {
				t.Errorf("score after the crash is %d, want at least %d", after, before)
			}
			waitForScore(t, observer, second, name, after+1)
		})
	}
}
