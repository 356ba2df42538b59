//go:build e2e && nightly

package packages

import (
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var failoverRounds = flag.Int("failover-rounds", 5, "how often the database's primary is killed, and then partitioned")

const (
	maxPause   = 45 * time.Second
	patronictl = "patronictl -c /etc/game/failover/patroni.yaml"
	withCopies = withZone + "\ndatabase: [fra, iad]"
)

// replicatedGame is a game with bots, whose database has a primary and a standby.
type replicatedGame struct {
	*deployedGame
	ledger  *ledger
	holders []string // regions
}

func TestDeployedDatabaseFailsOver(t *testing.T) {
	g := convertWhileBotsPlay(t)
	w := g.world
	for round := range *failoverRounds {
		primary, _ := g.awaitStandby()
		g.survive(fmt.Sprintf("round %d: killing the primary in %s", round+1, primary), func() { w.kill(primary) })
		w.revive(primary)

		// Its players still reach it, so they would get any reply that it sent without the standby.
		primary, standby := g.awaitStandby()
		g.survive(fmt.Sprintf("round %d: partitioning the primary in %s", round+1, primary), func() {
			w.network.Cut(w.network.Host(primary), w.network.Host(standby), w.network.Host("syd"))
		})
		w.network.Heal()
	}

	_, standby := g.awaitStandby()
	g.survive("killing the standby in "+standby, func() { w.kill(standby) })
	w.revive(standby)
	g.awaitStandby()
	g.ledger.check()
}

func TestDeployedDatabaseGetsNewHosts(t *testing.T) {
	g := convertWhileBotsPlay(t)
	w := g.world
	g.checkExposure()
	g.checkFailoverExposure()

	before := w.describe()
	g.succeeds("deploy")
	if w.describe() != before {
		t.Error("a deploy without changes restarted or changed something")
	}
	g.list(withZone, "fra", "iad", "syd")
	g.isRejected("deploy", "restore that line")
	g.list(withZone+"\ndatabase: [syd]", "fra", "iad", "syd")
	g.isRejected("deploy", "no host in 'database' has the saved rooms")
	g.list(withZone+"\ndatabase: [iad, syd]", "fra", "iad", "syd")
	g.isRejected("deploy", "it is the database's primary")

	g.survive("killing the primary", func() { w.kill("fra") })
	w.boot("ams")
	g.holders = []string{"iad", "ams"}
	g.list(withZone+"\ndatabase: [iad, ams]", "iad", "syd", "ams")
	g.write("deploy.env", "DATABASE_POOL=60")
	w.publishRecords(g.succeeds("deploy", "Removing the former etcd member", "copying the database", "to each commit"))
	for _, region := range g.holders {
		w.servers[region].run(`test "$(runuser -u postgres -- psql -p 7432 -Atc 'SHOW max_connections')" -gt 360`)
	}
	g.measure("replacing a host and raising max_connections")

	// A blank machine takes over the address of the next one to die.
	g.awaitStandby()
	w.servers["syd"].run("trunkline force-remove fra-1 --yes")
	g.survive("killing the second primary", func() { w.kill("iad") })
	w.replace("iad")
	w.network.Heal()
	w.lose("fra")
	w.publishRecords(g.succeeds("deploy", "Removing the former etcd member", "copying the database", "to each commit"))
	g.awaitStandby()
	g.ledger.check()
}

// convertWhileBotsPlay deploys a game to three regions, and then adds a standby.
func convertWhileBotsPlay(t *testing.T) *replicatedGame {
	testenv.NeedTools(t, "patroni", "etcd", "etcdctl", "curl")
	w, regions := newInternet(t), []string{"fra", "iad", "syd"}
	g := &replicatedGame{deployedGame: w.newGame(), holders: regions[:2]}
	for _, region := range regions {
		w.boot(region)
	}
	g.addLedger()
	g.list(withZone, regions...)
	w.publishRecords(g.isRejected("deploy", "has no NS records yet"))
	g.succeeds("deploy", "single point of failure")
	g.ledger = g.startLedger(regions...)

	g.list(withZone+"\ndatabase: [iad, syd]", regions...)
	g.isRejected("deploy", "the saved rooms are on "+w.address("fra"))
	g.list(withCopies, regions...)
	g.succeeds("deploy", "restarting PostgreSQL under Patroni", "Its standby "+w.address("iad")+" (iad) adds ")
	g.measure("the conversion")
	return g
}

// awaitStandby waits until Patroni could fail over, and the bots are playing.
func (g *replicatedGame) awaitStandby() (primary, standby string) {
	g.t.Helper()
	harness.WaitWithin(g.t, 3*time.Minute, "a synchronous standby", func() bool {
		out, _ := g.world.servers[g.holders[1]].machine.Command("sh", "-c", "sleep 1; "+patronictl+" list --format json").Output()
		var members []struct{ Member, Role, State string }
		_ = json.Unmarshal(out, &members)
		regions := map[string]string{}
		for _, m := range members {
			if slices.Contains([]string{"running", "streaming"}, m.State) {
				regions[m.Role], _, _ = strings.Cut(m.Member, "-")
			}
		}
		primary, standby = regions["Leader"], regions["Sync Standby"]
		return primary != "" && standby != ""
	})
	g.measure("the wait for a standby")
	return primary, standby
}

func (g *replicatedGame) survive(what string, fault func()) {
	g.t.Helper()
	fault()
	g.measure(what)
}

// measure waits until all bots play, and checks their longest pause since the last measurement.
func (g *replicatedGame) measure(what string) {
	g.t.Helper()
	g.ledger.awaitProgress()
	pause := g.ledger.longestPause()
	g.t.Logf("%s paused the game for %.1f s", what, pause.Seconds())
	if pause > maxPause {
		g.t.Errorf("that is longer than %v", maxPause)
	}
}

// checkFailoverExposure checks who can reach etcd, Patroni and replication.
func (g *replicatedGame) checkFailoverExposure() {
	t, w := g.t, g.world
	fra, iad := w.address("fra"), w.servers["iad"]
	const curl = "curl --silent --fail --max-time 5 --cacert /etc/game/failover/ca.crt "
	const certificate = "--cert /etc/game/failover/patroni.crt --key /etc/game/failover/patroni.key "
	for _, url := range []string{fra + ":7433/patroni", fra + ":7434/version", "127.0.0.1:7435/version"} {
		iad.run(curl + certificate + "https://" + url)
		iad.run("if " + curl + "https://" + url + " || " + curl + "http://" + url + "; then exit 1; fi")
	}
	for _, port := range []string{"7432", "7433", "7434", "7435"} {
		if w.developer.Command("timeout", "2", "bash", "-c", ": <>/dev/tcp/"+fra+"/"+port).Run() == nil {
			t.Errorf("a computer that is not listed can connect to port %s", port)
		}
	}
	const encrypted = "SELECT ssl FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)"
	if got := w.servers["fra"].run("cd /; runuser -u postgres -- psql -p 7432 -Atc '" + encrypted + "'"); got != "t" {
		t.Errorf("%s: got %q", encrypted, got)
	}

	password := iad.run("cat /etc/game/failover/password")
	public := g.said.String() + iad.run(`cat /proc/[0-9]*/cmdline 2>/dev/null || true; journalctl --no-pager; find /etc/game -type f -perm /o=r -exec cat {} +`)
	if len(password) < 32 || strings.Contains(public, password) || strings.Contains(public, "PRIVATE KEY") {
		t.Error("the replication password is short, or it or a key is in the output, a command line, a log or a public file")
	}
}
