//go:build e2e && nightly

package packages

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// updatePostgres runs the package's scripts as dpkg does for an update, because the machines have no mirror.
const updatePostgres = `version=$(ls /var/lib/postgresql/*/game/PG_VERSION | cut -d / -f 5); rm -f /usr/sbin/policy-rc.d
	export DPKG_MAINTSCRIPT_PACKAGE=postgresql-$version DEBIAN_FRONTEND=noninteractive
	DPKG_MAINTSCRIPT_NAME=prerm /var/lib/dpkg/info/postgresql-$version.prerm upgrade $version.1
	DPKG_MAINTSCRIPT_NAME=postinst /var/lib/dpkg/info/postgresql-$version.postinst configure $version.0`

func TestDeployedGameSurvivesUpdatesAndTheLossOfBothDatabaseHosts(t *testing.T) {
	testenv.NeedTools(t, "patroni", "etcd", "etcdctl")
	w, regions := newInternet(t), []string{"fra", "iad", "syd"}
	game := newTradingGame(w)
	for _, region := range regions {
		w.boot(region)
	}
	clocks := 0
	wind := func() {
		game.trader("wind", fmt.Sprint(clocks)).must()
		clocks++
		harness.WaitFor(t, "the clock", func() bool { return w.storedRooms("game").clocks == clocks })
	}

	game.list("", regions...)
	w.publishRecords(game.isRejected("deploy", "has no A or AAAA record yet"))
	game.succeeds("deploy")
	w.servers["fra"].run(updatePostgres)
	wind()

	game.list("database: [fra, iad]", regions...)
	game.succeeds("deploy", "to each commit", w.address("syd")+" keeps daily backups")
	for _, region := range regions[:2] {
		w.servers[region].run(updatePostgres + "; test -s /etc/needrestart/conf.d/game-database.conf")
	}
	wind()
	harness.WaitWithin(t, time.Minute, "the metric of the standby", func() bool {
		return w.servers["fra"].run("sleep 1; cat /var/lib/prometheus/node-exporter/game-database.prom") == "game_database_synchronous_standbys 1" // the polling interval
	})

	game.follow("npm run backup -- --download", "--download", "--download --host syd")
	backup := w.servers["syd"].run("ls /var/backups/game")
	if got := game.roomsInBackup(game.downloads() + "/" + serverName + "/" + backup).clocks; got != clocks {
		t.Errorf("the download has %d clocks, want %d", got, clocks)
	}

	for _, region := range regions[:2] {
		w.replace(region)
	}
	w.servers["syd"].run("timeout 120 sh -c 'while trunkline health; do sleep 1; done'") // polls
	out := game.succeeds("restore", "Using the backup "+backup+" on "+w.address("syd"))
	if !strings.Contains(out, "to each commit") {
		t.Error("the restored database has no standby")
	}
	wind()
}
