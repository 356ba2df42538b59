//go:build e2e && nightly

package packages

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// offerUpdates gives the machines some of the updates in testdata/offer-updates.sh.
func (w *internet) offerUpdates(updates string) {
	for _, s := range w.servers {
		s.install("testdata/offer-updates.sh", "/usr/local/bin/offer-updates")
		s.run("offer-updates " + updates)
	}
}

func TestDeployedSingleHostIsUpdated(t *testing.T) {
	w := newInternet(t)
	g, machine := w.newGame(), w.bootWithDisk("fra")
	host := w.servers["fra"]
	w.publishRecords("  " + serverName + ". A " + w.address("fra"))
	g.list("", "fra")
	g.succeeds("deploy")
	g.succeeds("update-hosts", "is up to date")
	g.isRejected("retire fra --yes", "it is the only host")
	g.isRejected("update-hosts --host iad", "no host in deploy.yaml matches")

	host.run("echo deb file:/srv/missing ./ >/etc/apt/sources.list")
	g.isRejected("update-hosts --yes", "check for updates", "/srv/missing")

	w.offerUpdates("data forbidden")
	const versions = "dpkg-query --show trunkline postgresql 'postgresql-[0-9]*'"
	before, installed := w.describe(), host.run(versions)
	g.isRejected("update-hosts", "has updates for example-data\n", "all players are disconnected", "pass --yes")
	g.expectLive("yes\n", 0, "needs no restart", "update-hosts")
	if host.run("cat /usr/share/example-data") != "2" || w.describe() != before || host.run(versions) != installed {
		t.Errorf("a harmless update is missing, restarted a service, or changed the versions to\n%s", host.run(versions))
	}

	// This is what an unattended upgrade does to a program that is running.
	host.run("cp /usr/local/bin/node /usr/local/bin/node.new; mv /usr/local/bin/node.new /usr/local/bin/node")
	g.succeeds("update-hosts --yes", "has no updates, but must restart", "restarting the game's services", "is back")
	w.offerUpdates("postgresql")
	g.succeeds("update-hosts --yes", "has updates for postgresql-")
	g.succeeds("update-hosts", "is up to date")
	if machine.Boots() != 1 {
		t.Errorf("the host has booted %d times without a need", machine.Boots())
	}

	w.offerUpdates("kernel")
	g.succeeds("update-hosts --yes", "rebooting, because it has a new kernel", "is back")
	g.succeeds("update-hosts", "is up to date")
	g.awaitProblems("")
	if machine.Boots() != 2 {
		t.Errorf("the host has booted %d times, want 2", machine.Boots())
	}
}

func TestDeployedHostsAreRetired(t *testing.T) {
	testenv.NeedTools(t, "patroni", "etcd", "etcdctl")
	w := newInternet(t)
	g := &replicatedGame{deployedGame: w.newGame(), holders: []string{"fra", "iad"}}
	retired := w.bootWithDisk("fra")
	for _, region := range []string{"iad", "syd", "ams"} {
		w.boot(region)
	}
	g.addLedger()
	g.list(withCopies, "fra", "iad", "syd", "ams")
	w.publishRecords(g.isRejected("deploy", "has no NS records yet"))
	g.succeeds("deploy", "to each commit")
	g.ledger = g.startLedger("fra", "iad", "syd")

	g.isRejected("retire lhr --yes", "no host in deploy.yaml matches")
	g.isRejected("retire fra", "the database will have no standby", "pass --yes")
	w.servers["syd"].run("systemctl stop game-etcd")
	g.isRejected("retire fra --yes", "its etcd member is down")
	w.servers["syd"].run("systemctl start game-etcd")

	// It has the primary, and the spare host takes over its etcd member.
	g.interrupt("retire fra --yes", "removing node fra-1", func() {})
	w.publishRecords(g.succeeds("retire fra --yes", w.address("ams")+": joining etcd", "is retired"))
	g.measure("retiring the primary's host")
	if text := g.read("deploy.yaml"); strings.Contains(text, "fra") || !strings.Contains(text, "database: [iad]") {
		t.Errorf("deploy.yaml is now:\n%s", text)
	}
	if members := w.servers["iad"].run("trunkline raft peers"); strings.Contains(members, "fra-1") {
		t.Errorf("the cluster still has the node:\n%s", members)
	}

	fra := w.servers["fra"]
	const running = "systemctl list-units --plain --no-legend --state active,activating 'game*.service' 'game*.timer' 'trunkline*' 'postgresql@*'"
	afterRetiring := fra.run(running)
	harness.Check(t, retired.CutPower())
	harness.Check(t, retired.PowerOn())
	harness.WaitWithin(t, time.Minute, "the boot", func() bool { return retired.Command("systemctl", "is-active", "multi-user.target").Run() == nil })
	if afterBoot := fra.run(running); afterRetiring != "" || afterBoot != "" {
		t.Errorf("the retired host runs %q, and after a boot %q", afterRetiring, afterBoot)
	}
	fra.run("ls /var/lib/postgresql/*/game/PG_VERSION /var/lib/game-etcd/retired /var/lib/trunkline/node /opt/game/page/index.html")

	g.succeeds("deploy")
	g.isRejected("retire iad --yes", "it has the only copy of the database")

	// etcd shrinks to two members, and then to one.
	w.publishRecords(g.succeeds("retire ams --yes", "with fewer than three hosts"))
	g.measure("retiring one of three hosts")
	w.publishRecords(g.succeeds("retire syd-1 --yes"))
	g.measure("retiring one of two hosts")
	g.ledger.check()
}
