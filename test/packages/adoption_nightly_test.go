//go:build e2e && nightly

package packages

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The cluster stays at the old feature level throughout.
func TestDeployUpgradesThreeHostsWhileBotsPlay(t *testing.T) {
	upgradeLastRelease(t, "fra", "iad", "syd")
}

// A single node raises its feature level as it starts, while the old backends still run.
func TestDeployUpgradesOneHostWhileBotsPlay(t *testing.T) { upgradeLastRelease(t, "fra") }

// upgradeLastRelease follows the upgrade guide for a game that 0.8.0 has deployed. The bots keep that release's client.
func upgradeLastRelease(t *testing.T, regions ...string) {
	program, deb := buildRelease(t, "265c167fb")
	w := newInternet(t)
	g := w.newGameOf(program)
	g.addLedger()
	w.bootForBackends(regions)
	g.list(withZone, regions...)
	g.run("git init --quiet; " + commitAll)
	w.publishRecords(g.isRejected("deploy --package "+deb, "has no NS records yet"))
	g.succeeds("deploy --package " + deb)

	operate := func(args ...string) string {
		t.Helper()
		cmd := w.developer.Command("npm", append([]string{"run", "--silent"}, args...)...)
		cmd.Dir, cmd.Env = g.dir, g.env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("npm run %q: %v\n%s", args, err, out)
		}
		return string(out)
	}
	operate("admin", "--", "users", "ban", "cheater", "--for=24h")
	browser := w.startBrowser()
	match := startMatch(t, browser, gameURL)
	bots := g.startLedger(regions...)

	g.run(fmt.Sprintf("PATH=%q:$PATH\n%s", filepath.Dir(harness.Binary(t)), installPage(t, "trunkline upgrade")))
	g.replace("server/main.ts", `storeGuard: "always", `, "") // the changelog's only step for this starter
	g.run(commitAll)
	g.env = append(g.env, "TRUNKLINE="+harness.Binary(t))
	g.hasProblems("health-unknown") // the new command, with the old hosts
	g.succeeds("deploy --upgrade", "upgrading node", "Rolling out")
	w.liveRelease()
	bots.awaitProgress()
	t.Logf("the upgrade paused a bot for up to %v", bots.longestPause())

	// The guests keep their seats, first in the old client, and then in the new one.
	match.move()
	for _, player := range match.players {
		player.Reload()
	}
	match.move()
	match.move()
	startMatch(t, browser, gameURL) // new guests

	operate("status")
	if bans := operate("admin", "--", "users", "bans"); !strings.Contains(bans, "cheater") {
		t.Errorf("the ban is lost:\n%s", bans)
	}
	operate("admin", "--", "users", "unban", "cheater")
	operate("admin", "--", "store", "list")
	for _, host := range w.servers {
		host.run("trunkline status; runuser -u trunkline -- trunkline status")
	}
	w.servers["fra"].run("systemctl start game-backup; tar -tf /var/backups/game/*.tar.gz | grep room-")
	bots.check()
}

// bootForBackends boots machines whose backends trust the nodes' certificates, which they need to reach another host's node.
func (w *internet) bootForBackends(regions []string) {
	for _, region := range regions {
		w.boot(region).run(`echo '` + w.issued.rootPEM + `' >/etc/ssl/certs/issued.pem; mkdir /etc/systemd/system/game@.service.d
			printf '[Service]\nEnvironment=NODE_EXTRA_CA_CERTS=/etc/ssl/certs/issued.pem\n' >/etc/systemd/system/game@.service.d/ca.conf`)
	}
}

// The bots and the browsers keep the client of 0.7.0 throughout, and the nodes keep its package until the last deploy.
func TestDeployAdoptsTheHostsOfAnOlderRelease(t *testing.T) {
	testenv.NeedTools(t, "patroni", "etcd", "etcdctl")
	program, deb := buildRelease(t, "414f93e5")
	w, regions := newInternet(t), []string{"fra", "iad", "syd"}
	g := &replicatedGame{deployedGame: w.newOlderGame(program), holders: regions[:2]}
	w.bootForBackends(regions)
	g.list(withZone, regions...)
	g.replace("deploy.yaml", "processes: auto\n", "")
	olderFile := g.read("deploy.yaml")
	w.publishRecords(g.isRejected("deploy --package "+deb, "has no NS records yet"))
	g.succeeds("deploy --package " + deb)
	g.ledger = g.startLedger(regions...)
	match := w.startOlderMatch()
	keepsPlaying := func(after string) {
		t.Helper()
		g.measure(after)
		match.move()
		for _, region := range g.holders {
			w.servers[region].run(`rm -f /var/backups/game/*; systemctl start game-backup || { journalctl --no-pager --unit game-backup; exit 1; }
				tar -tf /var/backups/game/*.tar.gz | grep room-`)
		}
	}

	g.env = append(g.env, "TRUNKLINE="+harness.Binary(t))
	before := w.describe()
	g.succeeds("deploy", "single point of failure")
	if after := w.describe(); after != before {
		t.Errorf("a deploy of the unchanged project changed the machines from\n%s\nto\n%s", before, after)
	}
	keepsPlaying("the unchanged project")

	g.write("server/main.ts", g.read("server/main.ts")+`console.log("second release");`)
	g.succeeds("deploy", "Rolling out")
	w.requireProcesses(1, "infinity")
	keepsPlaying("a release with the older packages")

	g.write("deploy.yaml", olderFile+"processes: 2\nmemory: 512M\ndatabase: [fra, iad]\n")
	g.isRejected("deploy", "must call openPostgresPool", "Nothing was changed")
	g.run(fmt.Sprintf("PATH=%q:$PATH\n%s", filepath.Dir(harness.Binary(t)), installPage(t, "trunkline upgrade")))
	g.succeeds("deploy", "restarting PostgreSQL under Patroni", "2 processes with up to 512 MiB each", "Rolling out")
	w.requireProcesses(2, strconv.Itoa(512<<20))
	keepsPlaying("the new packages and settings")

	g.awaitStandby()
	w.playWithoutNode("syd", g.ledger)
	g.isRejected("rollback", "with a single host", "the game stays as it was") // the older SDK cannot use the standby

	g.succeeds("deploy --upgrade", "upgrading node")
	keepsPlaying("the upgrade of the nodes")

	found := g.ledger.audit()
	if len(found.Problems) > 0 || found.Calls == 0 {
		t.Fatalf("%d calls had %d problems:\n%.6000s", found.Calls, len(found.Problems), strings.Join(found.Problems, "\n"))
	}
	t.Logf("%d acknowledged calls are each in the store once", found.Calls)
}

// buildRelease returns the command and the Debian package of a commit.
func buildRelease(t *testing.T, commit string) (program, deb string) {
	source := project{t, testenv.CheckOut(t, commit), os.Environ()}
	source.run("go run ./deploy/package deb " + runtime.GOARCH)
	return filepath.Join(source.dir, ".build/release/linux_"+runtime.GOARCH, "trunkline"), filepath.Join(source.dir, "dist/trunkline.deb")
}

// newGameOf returns a project of an older command, which its scripts run.
func (w *internet) newGameOf(program string) *deployedGame {
	env := append(os.Environ(), "DATABASE_URL=", "npm_config_update_notifier=false", "TRUNKLINE="+program)
	g := &deployedGame{project: project{w.t, w.t.TempDir(), env}, world: w}
	g.run(fmt.Sprintf("%q new .; npm install --prefer-offline --no-audit --no-fund", program))
	g.replace("server/game.ts", "TURN_MS = 30_000", "TURN_MS = 3_600_000")
	return g
}

// newOlderGame returns a project of 0.7.0. Its bots only write to ledgers, because the others need today's starter.
func (w *internet) newOlderGame(program string) *deployedGame {
	g := w.newGameOf(program)
	g.addLedger()
	g.replace("bots/main.mjs", "@trunkline/rooms/play", "@trunkline/rooms/client")
	g.replace("bots/main.mjs", `import { Pair } from "./pair.mjs";`, "")
	g.replace("bots/main.mjs", "pairs.push(new Pair(`${name}-pair`, games));", "")
	// The older client's handles have no id.
	g.replace("bots/writer.mjs", "this.#game.ledger(`", "this.#game.ledger(this.roomId = `")
	g.replace("bots/writer.mjs", "this.#room.id", "this.roomId")
	return g
}

// startOlderMatch is startMatch for the starter of 0.7.0, whose button works only once the lobby has loaded.
func (w *internet) startOlderMatch() *match {
	browser, m := w.startBrowser(), &match{}
	for i, next := range []string{"Waiting for an opponent", ""} {
		m.players[i] = openPlayer(w.t, browser, gameURL)
		m.players[i].WaitText("nav", fmt.Sprint("Matches: ", i))
		m.players[i].Click("nav button", "Find me a match")
		m.players[i].WaitText("h2", next)
	}
	m.move()
	return m
}
