//go:build e2e && nightly

package packages

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// The code never changes, so each release here comes from the keys processes and memory.
func TestDeployedGameChangesItsProcessesWhileBotsPlay(t *testing.T) {
	w, regions := newInternet(t), []string{"fra", "iad", "syd"}
	game := w.newGame()
	game.addLedger()
	for _, region := range regions {
		w.boot(region).run(`echo '` + w.issued.rootPEM + `' >/etc/ssl/certs/issued.pem; mkdir /etc/systemd/system/game@.service.d
			printf '[Service]\nEnvironment=NODE_EXTRA_CA_CERTS=/etc/ssl/certs/issued.pem\n' >/etc/systemd/system/game@.service.d/ca.conf`)
	}
	list := func(settings string) { game.list(withZone+"\n"+settings, regions...) }
	list("processes:")
	w.publishRecords(game.isRejected("deploy", "has no NS records yet"))
	game.succeeds("deploy")
	single := w.requireProcesses(1, "infinity")
	bots := game.startLedger(regions...)

	list("processes: 2\nmemory: 512M")
	game.succeeds("deploy", "2 processes with up to 512 MiB each", "Rolling out")
	double := w.requireProcesses(2, strconv.Itoa(512<<20))
	w.servers["iad"].run("grep -a -e --max-old-space-size=336 /proc/$(systemctl show --value -p MainPID game@" + double + ".2)/cmdline")
	before := w.describe()
	game.succeeds("deploy")
	if w.describe() != before {
		t.Error("a deploy without changes restarted or changed something")
	}

	for _, region := range []string{"syd", "fra"} {
		w.playWithoutNode(region, bots)
	}

	list("processes: 3\nmemory: 256M")
	game.interrupt("deploy --watch 1m", "trying the first rooms", func() {})
	game.succeeds("rollback", "Release "+double+" is live")
	w.requireProcesses(2, strconv.Itoa(512<<20))
	game.succeeds("deploy", "Rolling out")
	triple := w.requireProcesses(3, strconv.Itoa(256<<20))

	game.succeeds("rollback", "Release "+double+" is live")
	w.servers["iad"].run(`systemctl stop 'game@*'; systemctl start $(ls /etc/systemd/system/multi-user.target.wants | grep ^game@)`) // as a reboot does
	w.requireProcesses(2, strconv.Itoa(512<<20))
	game.succeeds("rollback", "Release "+single+" is live")
	w.requireProcesses(1, "infinity")
	const withDropIns = `ls -d /etc/systemd/system/game@[0-9]* | grep -Eo '[0-9]{8}-[0-9]{6}' | sort -u | xargs`
	if got := w.servers["iad"].run(withDropIns); got != double+" "+triple {
		t.Errorf("the releases %s have drop-ins, want only the reverted ones", got)
	}
	bots.awaitProgress()
	bots.check()
}

// requireProcesses returns the live release, and fails unless each machine has that many backends with that MemoryMax.
func (w *internet) requireProcesses(count int, limit string) string {
	w.t.Helper()
	release := w.liveRelease()
	for region, s := range w.servers {
		limits := strings.Fields(s.run(`systemctl show --value -p MemoryMax $(ls /etc/systemd/system/multi-user.target.wants | grep ^game@)`))
		if want := strings.Fields(strings.Repeat(limit+" ", count)); fmt.Sprint(limits) != fmt.Sprint(want) {
			w.t.Errorf("the backends of %s have the limits %q, want %q", region, limits, want)
		}
		harness.WaitFor(w.t, "the backends of "+region, func() bool {
			return s.run(`trunkline backends --json | grep -c '"`+release+`.*-`+region+`-1"' || true`) == strconv.Itoa(count)
		})
	}
	return release
}

// playWithoutNode stops a region's node. Its backends must keep their rooms through another node, and return when it has started again.
func (w *internet) playWithoutNode(region string, bots *ledger) {
	s := w.servers[region]
	since := s.run("date +@%s")
	count := func(text string) string {
		return s.run("journalctl --unit 'game@*' --since " + since + " | grep -c '" + text + "' || true")
	}
	bots.longestPause()
	s.run("systemctl stop trunkline")
	bots.awaitProgress()
	harness.WaitFor(w.t, "both backends to use another node", func() bool { return count("attached to .*:443") == "2" })
	s.run("systemctl start trunkline")
	harness.WaitWithin(w.t, 2*time.Minute, "both backends to return", func() bool { return count("attached to localhost:7147") == "2" })
	bots.awaitProgress()
	w.t.Logf("the longest pause without the node of %s was %v", region, bots.longestPause())
	if count("detached from") != "0" {
		w.t.Errorf("a backend lost its tunnel before it had the next:\n%s", s.run("journalctl --unit 'game@*' --since "+since))
	}
}
