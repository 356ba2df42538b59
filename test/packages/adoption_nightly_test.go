//go:build e2e && nightly

package packages

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The cluster stays at the old feature level throughout.
func TestDeployUpgradesThreeHostsWhileBotsPlay(t *testing.T) {
	upgradeLastRelease(t, "fra", "iad", "syd")
}

// A single node raises its feature level as it starts, while the old backends still run.
func TestDeployUpgradesOneHostWhileBotsPlay(t *testing.T) { upgradeLastRelease(t, "fra") }

// upgradeLastRelease follows the upgrade guide for a game that the last release has deployed. The bots keep that release's client.
func upgradeLastRelease(t *testing.T, regions ...string) {
	program, deb := buildRelease(t, testenv.LastRelease)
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
	spareExpired := time.After(time.Minute)
	bots := g.startLedger(regions...)

	g.run(fmt.Sprintf("%q upgrade", harness.Binary(t)))
	g.replace("server/main.ts", `storeGuard: "always", `, "") // the changelog's only step for this starter
	g.run(commitAll)
	g.env = append(g.env, "TRUNKLINE="+harness.Binary(t))
	g.hasProblems("health-unknown") // the new command, with the old hosts
	g.succeeds("deploy --upgrade", "the live release cannot record", "upgrading node", "Rolling out")
	w.liveRelease()
	bots.awaitProgress()
	t.Logf("the upgrade paused a bot for up to %v", bots.longestPause())

	// The guests keep their seats, first in the old client, and then in the new one.
	match.move()
	// Chromium opens a spare connection to a distant host, and keeps it for a minute. A 0.8.0 node writes an HTTP/1.1 408 to it, which
	// fails the first page load after the node's restart.
	<-spareExpired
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
