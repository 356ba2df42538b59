//go:build e2e

package packages

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// migrationReport is the output of testdata/migration-bots.mjs.
type migrationReport struct {
	Moves, Refused int
	// Migrated counts the matches that an old client played on both versions of the room.
	Migrated int
	// Probes are saved calls between the moves.
	SlowestMoveMs, SlowestProbeMs int
}

func TestTutorialMigrationRefusesNoMove(t *testing.T) {
	game, first := prepareMigration(t)
	game.run("npx tsc && npm test")
	report := rollOutDuringMatches(game, first, buildBackend(game, "second"), "--watch 1s")
	if report.Refused > 0 || report.Migrated == 0 {
		t.Errorf("got %+v, want migrated matches and no refused move", report)
	}
}

func BenchmarkTutorialMigration(b *testing.B) {
	game, first := prepareMigration(b)
	b.Logf("with oldestClient: %+v", rollOutDuringMatches(game, first, buildBackend(game, "second"), ""))
	applyHunk(game, "server/game.ts", "-export const OLDEST_CLIENT = Math.max(VERSION - 1, 1);\n+export const OLDEST_CLIENT = VERSION;\n")
	b.Logf("without oldestClient: %+v", rollOutDuringMatches(game, first, buildBackend(game, "strict"), ""))
}

// prepareMigration builds a new project's backend, and then makes the tutorial's change.
func prepareMigration(t testing.TB) (game project, first string) {
	testenv.NeedTools(t, "node", "npm")
	game = project{t, t.TempDir(), os.Environ()}
	game.run(fmt.Sprintf("%q new . && npm install --prefer-offline --no-audit --no-fund", harness.Binary(t)))
	bots, err := os.ReadFile("testdata/migration-bots.mjs")
	harness.Check(t, err)
	game.write("bots.mjs", string(bots))

	first = buildBackend(game, "first")
	renameField(game)
	return game, first
}

func buildBackend(game project, name string) (program string) {
	game.run("npx vite build --ssr server/main.ts --outDir dist/" + name)
	return filepath.Join("dist", name, "main.js")
}

// rollOutDuringMatches replaces one backend with another while bots play, and then publishes the new client, as a deploy does.
func rollOutDuringMatches(game project, before, after, flags string) (report migrationReport) {
	t := game.t
	node, app := harness.NewDev(t).Start(), harness.NewApp("game")
	defer node.Stop()
	environment := fmt.Sprintf("env NODE_URL=http://%s APP_SECRET=%s STORE_DIR=%s ", node.Client, app.Secret, t.TempDir())
	startBackend := func(name, program string, count int) *harness.Process {
		backend := game.start(name, environment+"BACKEND_NAME="+name+" node "+program)
		harness.WaitFor(t, "the backend "+name, func() bool { return len(node.Backends(app)) == count })
		return backend
	}
	rollout := func(args string) {
		game.run(fmt.Sprintf("%q rollout --admin %s --app %s %s", harness.Binary(t), node.Admin, app.ID, args))
	}

	old := startBackend("old", before, 1)
	published := filepath.Join(t.TempDir(), "published")
	bots := game.start("bots", environment+"node --experimental-websocket bots.mjs "+published)
	awaitPrinted(t, bots, `(all matches are running)`)

	rollout("--prepare new")
	defer startBackend("new", after, 2).Stop()
	start := time.Now()
	rollout(flags + " new")
	t.Logf("the rollout took %v", time.Since(start).Round(100*time.Millisecond))
	harness.Check(t, os.WriteFile(published, nil, 0o600))
	old.Stop()

	harness.Check(t, bots.Wait())
	harness.Check(t, json.Unmarshal([]byte(group(t, `report: (.*)`, bots.Log())), &report))
	return report
}
