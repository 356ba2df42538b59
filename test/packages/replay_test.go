//go:build e2e

package packages

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestDeployStopsABrokenInputAndReportsAnotherRule(t *testing.T) {
	t.Parallel()
	w := newInternet(t)
	game := w.newGameFrom("shooter")
	game.write("deploy.env", "MATCH_SECONDS=3600\n")
	play := game.deployForBots("shooter")

	game.stopsTypo("server/arena.ts", "shipOf(this.state, this.user)!, steering", "shipOf(this.state, this.userName)!, steering", "arena.steer")
	play()

	game.replace("server/bots.ts", "Math.cos(course) * 0.6", "Math.cos(course) * 0.5")
	game.succeeds("deploy", "Replayed 1 recording", "arena.tick differs", "is live")
	play()
}

func TestDeployStopsABrokenCallButNotTheFixOfAnOutage(t *testing.T) {
	t.Parallel()
	w := newInternet(t)
	game := w.newGame()
	play := game.deployForBots("four-in-a-row")

	game.replace("server/game.ts", "TURN_MS = 3_600_000", "TURN_MS = 3_500_000") // so that the replay restarts, without the private field
	game.stopsTypo("server/match.ts", "play(game, column);", "play(game, -1 - column);", "match.drop")
	play()

	// The live release now throws in a replay too, and only there. It needs its data file to load.
	game.write("server/words.txt", "word")
	game.write("server/rooms.ts", game.read("server/rooms.ts")+`import { readFileSync } from "node:fs"; readFileSync(new URL("words.txt", import.meta.url));`)
	game.replace("server/match.ts", "import { Room,", "import { isDryRun, Room,")
	game.replace("server/match.ts", "play(game, column);", `if (isDryRun()) throw new Error("only in a replay"); play(game, column);`)
	game.succeeds("deploy --skip-replay", "Skipping the replay", "is live")
	game.succeeds("deploy", "Warning: match.drop fails", "the live release fails there too")
	if out := game.succeeds("rollback", "is live"); strings.Contains(strings.ToLower(out), "replay") {
		t.Error("a rollback has run the replay")
	}
	play()
	game.isRejected("deploy", "only in a replay")

	w.servers["fra"].run("systemctl stop 'game@*'")
	game.succeeds("deploy", "Warning: the replay could not run", "is live")
	play()
}

// deployForBots deploys the game, and lets two bots play a round of one match. The result plays another.
func (g *deployedGame) deployForBots(template string) (play func()) {
	w, t := g.world, g.world.t
	g.env = append(g.env, "NODE_EXTRA_CA_CERTS="+w.rootFile, "TEMPLATE="+template)
	w.boot("fra")
	w.publishRecords("  " + serverName + ". A " + w.address("fra"))
	g.list("processes: 1", "fra")
	g.succeeds("deploy", "Nothing to replay")

	script, err := os.ReadFile("../released/testdata/starter-players.mjs")
	harness.Check(t, err)
	g.write("bots.mjs", string(script))
	cmd := w.players.Command("node", "bots.mjs", wire.AppIDOf("dev-secret").String(), gameURL)
	cmd.Dir, cmd.Env = g.dir, g.env
	bots, round := harness.Start(t, "bots", cmd, nil), 0
	play = func() {
		round++
		_, err := fmt.Fprintln(bots.Stdin, "play")
		harness.Check(t, err)
		awaitPrinted(t, bots, fmt.Sprintf("played round (%d)", round))
	}
	play()
	return play
}

// newestRecording returns the first ID that the deployed game lists, or "".
func (g *deployedGame) newestRecording() string {
	return regexp.MustCompile(`\b[0-9a-f]{16}\b`).FindString(g.succeeds("replay list"))
}

// stopsTypo expects that a change does not reach the host, and that the command in the error fails until it is reverted.
func (g *deployedGame) stopsTypo(file, correct, typo, function string) {
	g.replace(file, correct, typo)
	harness.WaitFor(g.t, "a recording with "+function, func() bool {
		id := g.newestRecording()
		return id != "" && g.npmRun("replay test "+id).Run() != nil
	})

	out := g.isRejected("deploy", function+" fails on a recording", "Nothing was changed")
	reproduce := "replay " + group(g.t, `\n  npm run replay -- (test .*)`, out)
	g.expect(reproduce, false, function, "TypeError")
	g.replace(file, typo, correct)
	g.succeeds(reproduce)
}
