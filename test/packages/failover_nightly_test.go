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
			if round == 0 { // it must return even if its shutdown hangs
				w.servers[primary].run("pkill -STOP -f '^postgres: .*background writer'")
			}
		})
		// The former primary must not take over again after it has acted on its own etcd member's stale data.
		g.playFor(15 * time.Second)
		w.network.Heal()
	}

	_, standby := g.awaitStandby()
	g.survive("killing the standby in "+standby, func() { w.kill(standby) })
	w.revive(standby)
	g.awaitStandby()
	if spared, killed := g.ledger.reconnections("syd"), g.ledger.reconnections("fra"); spared > 0 || killed == 0 {
		t.Errorf("the bots reconnected %d times at a host that never failed, and %d times at one that was killed", spared, killed)
	}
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
		if g.query(region, "SELECT current_setting('max_connections')::int > 2 * 3 * 60") != "t" {
			t.Errorf("max_connections in %s does not cover two releases", region)
		}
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

// The nodes keep running, so that only the database needs a recovery.
func TestDeployedDatabaseRecoversFromOneCopy(t *testing.T) {
	testenv.NeedTools(t, "patroni", "etcd", "etcdctl")
	w, regions := newInternet(t), []string{"fra", "iad", "syd"}
	g := &replicatedGame{deployedGame: w.newGame()}
	for _, region := range regions {
		w.boot(region)
	}
	g.list("database: [fra, iad]", regions...)
	w.publishRecords(g.isRejected("deploy", "7432/tcp 7433/tcp 7434/tcp 7435/tcp"))
	if out := g.succeeds("deploy", "to each commit"); strings.Contains(out, "single point of failure") {
		t.Error("a replicated database is called a single point of failure")
	}
	if s := g.hasProblems(""); s.Hosts[0].Copy != "primary" || s.Hosts[1].Copy != "synchronous-standby" {
		t.Errorf("the status of a replicated database is %+v", s)
	}
	g.query("fra", "CREATE TABLE witness AS SELECT 'committed' AS word")

	for _, region := range []string{"syd", "fra"} {
		w.servers[region].run("systemctl disable --now game-etcd; rm -r /var/lib/game-etcd")
	}
	w.servers["fra"].run("systemctl disable --now game-patroni; rm -r /var/lib/postgresql/*/game /etc/game/failover /etc/game/database")
	g.expect("deploy", false, "etcd has no quorum", "#if-two-hosts-are-lost")
	w.servers["iad"].run("systemctl stop game-etcd; rm -r /var/lib/game-etcd/member")
	g.succeeds("deploy", "primary is "+w.address("iad"), "to each commit")
	if got := g.query("fra", "SELECT word FROM witness"); got != "committed" {
		t.Errorf("the new standby has %q", got)
	}

	// The first host, which makes the backups, is now the standby.
	backup := w.servers["fra"].run("systemctl start game-backup; ls /var/backups/game")
	g.succeeds("restore "+backup, "Restored the backup")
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
		out, _ := g.world.servers[g.holders[1]].machine.Command("sh", "-c", "sleep 1; "+patronictl+" list --format json").Output() // the interval of polling
		var members []struct{ Member, Role, State string }
		_ = json.Unmarshal(out, &members)
		regions := map[string]string{}
		for _, m := range members {
			if slices.Contains([]string{"running", "streaming"}, m.State) {
				regions[m.Role], _, _ = strings.Cut(m.Member, "-")
			}
		}
		primary, standby = regions["Leader"], regions["Sync Standby"]
		// After a partition, the list may be stale.
		return primary != "" && standby != "" && g.query(primary, "SELECT sync_state FROM pg_stat_replication") == "sync"
	})
	g.measure("the wait for a standby")
	return primary, standby
}

// query returns nothing if the region's server is down.
func (g *replicatedGame) query(region, statement string) string {
	out, _ := g.world.servers[region].machine.Command("runuser", "-u", "postgres", "--", "psql", "-p", "7432", "-Atc", statement).Output()
	return strings.TrimSpace(string(out))
}

func (g *replicatedGame) playFor(duration time.Duration) {
	for start := time.Now(); time.Since(start) < duration; {
		g.ledger.awaitProgress()
	}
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
	// etcd's peer port offers HTTP/2, but does not speak it.
	status := func(arguments string) string {
		return iad.run("curl --http1.1 -s -m 5 -o /dev/null -w '%{http_code}' --cacert /etc/game/failover/ca.crt " + arguments + " || true")
	}
	const certificate = "--cert /etc/game/failover/patroni.crt --key /etc/game/failover/patroni.key "
	for _, url := range []string{fra + ":7433/patroni", fra + ":7434/version", fra + ":7435/v2/keys/service/game/leader"} {
		trusted, anonymous, plain := status(certificate+"https://"+url), status("https://"+url), status("http://"+url)
		if trusted != "200" || anonymous == "200" || plain == "200" {
			t.Errorf("%s responds with %s to a certificate, %s to none, and %s without TLS", url, trusted, anonymous, plain)
		}
	}
	for _, port := range []string{"7432", "7433", "7434", "7435"} {
		if w.developer.Command("timeout", "2", "bash", "-c", ": <>/dev/tcp/"+fra+"/"+port).Run() == nil {
			t.Errorf("a computer that is not listed can connect to port %s", port)
		}
	}
	const encrypted = "SELECT ssl FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)"
	if got := g.query("fra", encrypted); got != "t" {
		t.Errorf("%s: got %q", encrypted, got)
	}

	password := iad.run("cat /etc/game/failover/password")
	public := g.said.String() + iad.run(`cat /proc/[0-9]*/cmdline 2>/dev/null || true; journalctl --no-pager; find /etc/game -type f -perm /o=r -exec cat {} +`)
	if len(password) < 32 || strings.Contains(public, password) || strings.Contains(public, "PRIVATE KEY") {
		t.Error("the replication password is short, or it or a key is in the output, a command line, a log or a public file")
	}
}
