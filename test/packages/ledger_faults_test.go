//go:build e2e

package packages

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// localLedger is the starter on one node, with its rooms in a directory. Its bots call only during awaitProgress.
type localLedger struct {
	*ledger
	game    project
	backend *harness.Process
}

func startLocalLedger(t *testing.T, game project) *localLedger {
	node := harness.NewLocalDev(t).Start()
	game.t = t
	game.env = append(slices.Clip(game.env), "NODE_URL="+node.Tunnel, "APP_SECRET=dev-secret", "STORE_DIR="+t.TempDir())
	l := &localLedger{game: game}
	l.startBackend()
	l.ledger = game.startBots(nil, ledgerOptions{Groups: []botGroup{{"local", []string{"http://" + node.Client}}}, UnloadMS: 3000})
	return l
}

func (l *localLedger) startBackend(env ...string) {
	l.backend = l.game.start("backend", "env "+strings.Join(env, " ")+" node --import tsx server/main.ts")
}

// finds expects each pattern to match a problem.
func (l *localLedger) finds(patterns ...string) {
	l.t.Helper()
	problems := l.audit().Problems
	for _, pattern := range patterns {
		if !slices.ContainsFunc(problems, regexp.MustCompile(pattern).MatchString) {
			l.t.Errorf("no problem matches %q: %q", pattern, problems)
		}
	}
}

func TestLedgerFindsLostAndDuplicatedCalls(t *testing.T) {
	t.Parallel()
	game := (&internet{t: t}).newGame()
	game.addLedger()
	game.replace("server/main.ts", "{ store,", "{ store, rejoinWait: 500, releaseAfter: 1000,")
	for file, effect := range map[string]string{"server/ledger.ts": "this.state.entries.push(id);", "server/match.ts": "play(game, column);"} {
		game.replace(file, effect, fmt.Sprintf("%s if (process.env.TWICE) %[1]s", effect))
	}
	game.replace("server/ledger.ts", "(id) => {", "(id) => { if (process.env.DELETE) this.delete();")

	t.Run("a crash is only a pause", func(t *testing.T) {
		l := startLocalLedger(t, game.project)
		l.backend.Kill()
		const outage = time.Second
		l.backend = l.game.start("backend", "sh -c 'sleep 2; exec node --import tsx server/main.ts'") // longer than the outage to measure
		l.awaitProgress()
		if pause := l.longestPause(); pause < outage {
			t.Errorf("the longest pause is %v, want at least %v", pause, outage)
		}
		if pause := l.longestPause(); pause != 0 {
			t.Errorf("idle bots paused for %v", pause)
		}
		l.check()
	})

	const backUp, putBack = `cp -a "$STORE_DIR" "$STORE_DIR.old"`, `rm -r "$STORE_DIR"; mv "$STORE_DIR.old" "$STORE_DIR"`
	t.Run("an older store", func(t *testing.T) {
		l := startLocalLedger(t, game.project)
		l.backend.Kill()
		l.game.run(backUp)
		l.startBackend()
		l.awaitProgress()
		l.backend.Kill()
		l.game.run(putBack)
		l.startBackend()
		l.awaitProgress()
		l.finds("writer0: lost: call-1 ", "writer1: lost: call-1 ", "pair: lost: move 2 ")
	})

	t.Run("calls that run twice", func(t *testing.T) {
		l := startLocalLedger(t, game.project)
		l.backend.Kill()
		l.startBackend("TWICE=1")
		l.awaitProgress()
		l.finds("writer0: duplicated: call-1 ", "writer1: duplicated: call-1 ", "pair: wrong board")
	})

	t.Run("a room that closes", func(t *testing.T) {
		l := startLocalLedger(t, game.project)
		l.backend.Kill()
		l.startBackend("DELETE=1")
		l.awaitProgress()
		l.finds("writer0: closed: ledger:.*deleted")
	})
}

func TestLedgerFindsLostAndDuplicatedResultsOfTheShooter(t *testing.T) {
	t.Parallel()
	game := (&internet{t: t}).newGameFrom("shooter")
	game.addLedger()
	game.env = append(game.env, "MATCH_SECONDS=2", "LEADERBOARD_TIMEOUT_MS=3000")
	game.replace("server/main.ts", "{ store,", "{ store, rejoinWait: 500, releaseAfter: 1000,")
	game.replace("server/leaderboard.ts", "old.matches + 1", "old.matches + Number(process.env.COUNT)")

	for count, problem := range map[string]string{"0": "shooter0: lost: the leaderboard", "2": "shooter0: duplicated: the leaderboard", "1": ""} {
		t.Run("a match counts as "+count, func(t *testing.T) {
			project := game.project
			project.env = append(slices.Clip(project.env), "COUNT="+count)
			if l := startLocalLedger(t, project); problem == "" {
				l.check()
			} else {
				l.finds(problem)
			}
		})
	}
}
