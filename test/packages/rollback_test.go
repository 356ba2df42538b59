//go:build e2e

package packages

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestDeployIsRolledBackByTwoReleases(t *testing.T) {
	w := newInternet(t)
	game, host := w.newGame(), w.boot("fra")
	game.env = append(game.env, "GITHUB_SHA=", "GITHUB_ACTOR=", "GITHUB_TRIGGERING_ACTOR=")
	w.publishRecords("  " + serverName + ". A " + w.address("fra"))
	game.list("processes: 1", "fra")
	game.run("git init -q; git config user.name Ann; git config user.email ann@example.com; git add .; git commit -qm 'Start the game'")
	commit, began := strings.TrimSpace(game.run("git -c safe.directory=$PWD rev-parse HEAD")), time.Now().Truncate(time.Second)
	game.succeeds("deploy")
	first := w.liveRelease()
	match := startMatch(t, w.startBrowser(), gameURL)

	before := w.describe()
	game.run("git commit -q --allow-empty -m 'Change nothing'")
	game.succeeds("deploy")
	if after := w.describe(); after != before {
		t.Errorf("a new commit of the same build changed the machine from\n%s\nto\n%s", before, after)
	}

	game.write("server/main.ts", game.read("server/main.ts")+`console.log("second");`)
	game.run("git commit -qam 'Log a line'")
	game.succeeds("deploy")
	second := w.liveRelease()
	game.write("server/main.ts", game.read("server/main.ts")+`console.log("third");`)
	game.succeeds("deploy")
	third := w.liveRelease()
	match.move()

	kept := game.keptReleases()
	if len(kept) != 3 || kept[0].Name != third || !kept[0].Live || !kept[0].Dirty || kept[1].Live || kept[1].Dirty || kept[1].Subject != "Log a line" {
		t.Fatalf("the releases are %+v", kept)
	}
	original := kept[2]
	if original.Name != first || original.Commit != commit || original.Author != "Ann" || original.DeployedAt.Before(began) {
		t.Errorf("the first release is %+v", original)
	}
	host.run("test -e /opt/game/page/index.html; ! grep -rq " + kept[0].Commit + " /opt/game/page/")

	game.isRejected("rollback --to yesterday", first, second, third, "Nothing was changed")
	game.isRejected("rollback --to "+kept[0].Commit, "several releases", second, third)
	game.interrupt("rollback --to "+commit[:7], "Rolling out", func() {})
	game.succeeds("rollback --to "+commit[:7], "Release "+first+" is live")
	match.move()

	before = w.describe()
	game.succeeds("rollback --to "+first, "Release "+first+" is live")
	if after := w.describe(); after != before {
		t.Errorf("a repeated rollback changed the machine from\n%s\nto\n%s", before, after)
	}
	original.Live = true
	if kept := game.keptReleases(); w.liveRelease() != first || len(kept) != 3 || !kept[0].Reverted || kept[2] != original {
		t.Errorf("after the rollback, the releases are %+v", kept)
	}

	game.succeeds("rollback --to "+third, "Release "+third+" is live")
	match.move()
}

type keptRelease struct {
	Name, Commit, Subject, Author string
	Live, Dirty, Reverted         bool
	DeployedAt                    time.Time
}

func (g *deployedGame) keptReleases() []keptRelease {
	g.t.Helper()
	cmd := g.world.developer.Command(harness.Binary(g.t), "live", "releases", "--json")
	cmd.Dir, cmd.Env, cmd.Stderr = g.dir, g.env, g.t.Output()
	out, err := cmd.Output()
	harness.Check(g.t, err)
	var list struct{ Releases []keptRelease }
	harness.Check(g.t, json.Unmarshal(out, &list))
	return list.Releases
}
