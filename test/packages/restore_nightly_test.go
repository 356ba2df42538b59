//go:build e2e && nightly

package packages

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	backupPage = "operations/backup.md"
	// retryBackup does what the hourly timer does, and waits for the success.
	retryBackup = `systemctl start game-backup-retry
		timeout 120 sh -c 'while [ -e /var/lib/game-backup.unfinished ] || [ "$(systemctl is-active game-backup)" != inactive ]; do sleep 0.2; done'` // polls
	// The hourly timer would interfere with a test's failed backups. It gets another schedule, because a deploy restarts a stopped timer.
	pauseRetries = `printf '[Timer]\nOnCalendar=\nOnCalendar=2199-01-01\n' |
		install -D -m 644 /dev/stdin /etc/systemd/system/game-backup-retry.timer.d/pause.conf
		systemctl daemon-reload; systemctl restart game-backup-retry.timer; `
)

// The commands come from the manual. Nobody joins a room between the restore and the check of the store.
func TestDeployedGameIsRestoredAfterADisaster(t *testing.T) {
	w := newInternet(t)
	game := newTradingGame(w)
	for _, region := range []string{"fra", "iad"} {
		w.boot(region).run("touch /etc/vault-closed")
	}
	game.list("", "fra", "iad")
	game.write("deploy.env", "GREETING=from-the-backup")
	w.publishRecords(game.isRejected("deploy", "has no A or AAAA record yet"))
	game.succeeds("deploy", "keeps daily backups")
	w.servers["iad"].run("systemctl is-active game-backup.timer game-backup-retry.timer")

	backup := game.backUpUnderLoad()
	saved := game.roomsInBackup(backup)
	t.Logf("the backup has %+v", saved)
	if saved.alarms == 0 || saved.deletedWithPosts != 1 || saved.inVault != 0 {
		t.Fatal("the backup lacks pending alarms, or the deleted room with its unsent post")
	}

	// The developer's copy of the project has changed since, and has lost its variables.
	harness.Check(t, os.Remove(game.dir+"/deploy.env"))
	game.write("server/main.ts", "nonsense();")
	for _, region := range []string{"fra", "iad"} {
		w.replace(region)
	}
	game.rejectCorruptCopies(backup)
	game.follow("npm run restore -- ~/", "20270103-041500.tar.gz", filepath.Base(backup), "restore -- ", "restore -- --package "+debianPackage(t)+" ")
	w.liveRelease()
	clocks := w.awaitWholeGame(saved.clocks)
	w.servers["iad"].run("grep -x GREETING=from-the-backup /etc/game.env; trunkline members | grep fra-1")
	game.trader("join").must()

	game.undoMistake(clocks)
	game.checkBackupSecrets()
	game.checkFailingBackups()
}

func TestDeployedGameReturnsAfterItsFirstHostIsLost(t *testing.T) {
	w := newInternet(t)
	game, bucket := newTradingGame(w), w.startBucket()
	game.replace("server/match.ts", "  join() {", "  start() { this.state.moves++; }\n  join() {")
	fra, iad := w.boot("fra"), w.boot("iad")
	syd := w.boot("syd")
	game.list(bucket, "fra", "iad", "syd")
	game.isRejected("deploy", "backup-bucket needs")
	game.write("deploy.env", bucketKeys+"wrong")
	w.publishRecords(game.isRejected("deploy", "has no A or AAAA record yet"))
	game.isRejected("deploy", "SignatureDoesNotMatch", "Nothing was changed")
	game.write("deploy.env", bucketKeys)
	game.succeeds("deploy", w.address("iad")+" keeps daily backups in /var/backups/game, and uploads them")
	fra.run("! grep -r " + bucketSecret + " /etc/game.env /opt/game")
	syd.run("test ! -e /etc/game/backup-bucket.conf && ! systemctl is-active game-backup.timer")

	game.list("backups: 2", "fra", "iad", "syd")
	game.isRejected("deploy", "backup-bucket is not set", "older than 2 days", "--drop")
	game.list(bucket, "fra", "iad", "syd")

	clocks := 0
	wind := func() {
		game.trader("wind", fmt.Sprint(clocks)).must()
		clocks++
		harness.WaitFor(t, "the clock", func() bool { return w.storedRooms("game").clocks == clocks })
	}
	wind()
	game.env = append(game.env, "NODE_EXTRA_CA_CERTS="+w.rootFile)
	startMatches(game, fra)
	var recording string
	harness.WaitFor(t, "a recording", func() bool {
		recording = game.newestRecording()
		return recording != ""
	})
	fra.run("systemctl start game-backup")
	wind()

	// The upload fails, and its retry makes no second backup.
	newest := iad.run(pauseRetries + `sed -i 's/^secret_access_key.*/&x/' /etc/game/backup-bucket.conf
		if systemctl start game-backup 2>/dev/null; then exit 1; fi; ls /var/backups/game`)
	game.succeeds("deploy", "Warning: the last backup failed on "+w.address("iad"))
	if got := iad.run(retryBackup + "; ls /var/backups/game"); got != newest {
		t.Fatalf("after the retry, the host has %q, want %q", got, newest)
	}
	game.isRejected("restore", "still has its rooms", "npm run restore -- "+newest)
	fra.run("systemctl stop 'postgresql@*'")
	game.expect("restore", false, "is not lost", "Nothing was changed")

	restore := func(place, region string) {
		t.Helper()
		game.succeeds("restore", "Using the backup "+newest+" "+place, "min old")
		w.liveRelease()
		if got := w.roomsOn(region, "game").clocks; got != clocks {
			t.Fatalf("the game from the backup %s has %d clocks, want %d", place, got, clocks)
		}
		game.trader("join").must()
		game.succeeds("replay list", recording)
		game.succeeds("replay test " + recording)
	}
	goOnWithout := func(lost string, regions ...string) {
		harness.Check(t, w.servers[lost].machine.Close())
		w.servers[lost].machine = nil
		delete(w.servers, lost)
		game.list(bucket, regions...)
		var records string
		for _, region := range regions {
			records += fmt.Sprintf("  %s. A %s\n", serverName, w.address(region))
		}
		w.publishRecords(records)
	}

	// The cluster survives, and the new first host gets the backup from the other one.
	goOnWithout("fra", "syd", "iad")
	iad.run(`timeout 120 sh -c 'until trunkline backends --json >/root/backends && ! grep -q "nodeId.: *.fra-1" /root/backends; do sleep 1; done'`) // polls
	game.expect("deploy", false, "npm run restore", "Nothing was changed")
	restore("on "+w.address("iad"), "syd")

	// The last host has no quorum.
	goOnWithout("syd", "iad")
	iad.run("timeout 120 sh -c 'while trunkline health; do sleep 1; done'") // polls
	restore("on "+w.address("iad"), "iad")

	w.replace("iad")
	restore("in the bucket", "iad")
	if strings.Contains(game.said.String(), bucketSecret) {
		t.Error("the bucket's secret key is in the output")
	}
}

// A loop in the database responds to probes as a backend of another cluster would.
func TestDeployedGameLeavesAnotherClustersStoreAlone(t *testing.T) {
	w := newInternet(t)
	game, fra, hosted := newTradingGame(w), w.boot("fra"), w.boot("iad")
	delete(w.servers, "iad")
	hosted.run(`version=$(ls /usr/lib/postgresql | tail -n 1); cd /tmp
		openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=hosted -addext subjectAltName=IP:` + w.address("iad") + ` -keyout /etc/hosted.key -out /etc/hosted.crt
		chown postgres /etc/hosted.key
		pg_createcluster --port 6543 -o listen_addresses='*' -o ssl=on -o ssl_cert_file=/etc/hosted.crt -o ssl_key_file=/etc/hosted.key $version hosted
		echo 'hostssl all all all scram-sha-256' >>/etc/postgresql/$version/hosted/pg_hba.conf
		systemctl start postgresql@$version-hosted
		echo "CREATE ROLE ann LOGIN PASSWORD 'word'; CREATE DATABASE rooms OWNER ann" | runuser -u postgres -- psql -p 6543`)
	game.write("ca.pem", hosted.run("cat /etc/hosted.crt"))
	game.write("deploy.env", "DATABASE_URL=postgres://ann:word@"+w.address("iad")+":6543/rooms?sslmode=verify-full&sslrootcert=ca.pem")
	game.list("", "fra")
	w.publishRecords(game.isRejected("deploy", "has no A or AAAA record yet"))
	game.succeeds("deploy")
	game.trader("join").must()
	backup := fra.run("systemctl start game-backup; ls /var/backups/game")

	besideAnotherCluster := func(try func(inUse string)) {
		presence := "running-" + strings.Repeat("a", 32) + "-" + strings.Repeat("1", 16)
		run := func(statement string) {
			hosted.run(`cd /; runuser -u postgres -- psql -p 6543 -c "` + statement + `" rooms`)
		}
		run("INSERT INTO trunkline_files (prefix, folder, name, data) VALUES ('game', 'store', '" + presence + "', '{}')")
		try("serves the cluster aaaaaaaaaaaa")
		run("DELETE FROM trunkline_files WHERE name = '" + presence + "'")
	}

	besideAnotherCluster(func(inUse string) { game.isRejected("restore "+backup, inUse, "Nothing was changed") })
	game.succeeds("restore " + backup)
	game.trader("join").must()

	game.write("deploy.env", "")
	besideAnotherCluster(func(inUse string) { game.isRejected("deploy --move-store", inUse, "Nothing was changed") })
	game.trader("join").must()
	game.succeeds("deploy --move-store", "Stopping the backends")
	game.trader("join").must()
}

const (
	bucketSecret = "word+word/word"
	bucketKeys   = "TRUNKLINE_BACKUP_ACCESS_KEY=game\nTRUNKLINE_BACKUP_SECRET_KEY=" + bucketSecret
)

// startBucket starts MinIO with an empty bucket, and returns the line for deploy.yaml.
func (w *internet) startBucket() string {
	testenv.NeedTools(w.t, "minio", "rclone")
	dir, host, address := w.t.TempDir(), w.network.Host("provider"), w.address("provider")+":9000"
	harness.Check(w.t, os.Mkdir(dir+"/saves", 0o755))
	cmd := host.Command("minio", "server", "--quiet", "--address", address, dir)
	cmd.Env = append(os.Environ(), "HOME="+w.t.TempDir(), "MINIO_ROOT_USER=game", "MINIO_ROOT_PASSWORD="+bucketSecret, "MINIO_UPDATE=off", "MINIO_BROWSER=off")
	harness.Start(w.t, "minio", cmd, nil)
	harness.WaitFor(w.t, "MinIO", func() bool {
		return host.Command("curl", "--fail", "--noproxy", "*", address+"/minio/health/cluster").Run() == nil
	})
	return "backup-bucket: http://" + address + "/saves"
}

func newTradingGame(w *internet) *deployedGame {
	g := w.newGame()
	source, err := filepath.Abs("testdata/trading")
	harness.Check(g.t, err)
	g.run(fmt.Sprintf("cp %q/trading.ts server; cp %[1]q/trader.mjs .", source))
	g.write("server/rooms.ts", `import { trading } from "./trading.ts";`+g.read("server/rooms.ts"))
	g.replace("server/rooms.ts", "match: Match", "match: Match, ...trading")
	g.write("root.pem", w.issued.rootPEM)
	return g
}

// follow runs the manual's code block that has a text on the developer's computer, with the given pairs of replacements.
func (g *deployedGame) follow(text string, replacements ...string) {
	g.t.Helper()
	commands := strings.NewReplacer(replacements...).Replace(blockOf(g.t, backupPage, text))
	commands = strings.NewReplacer("~/game-backups", g.downloads(), "--download", "--to "+g.downloads()).Replace(commands)
	cmd := g.world.developer.Command("sh", "-ec", commands)
	cmd.Dir, cmd.Env = g.dir, g.env
	out, err := cmd.CombinedOutput()
	g.said.Write(out)
	g.t.Logf("%s:\n%s", cmd.Args[len(cmd.Args)-1], out)
	harness.Check(g.t, err)
}

// downloads stands in for ~/game-backups. It is next to the project, in the test's temporary directory.
func (g *deployedGame) downloads() string { return g.dir + "-backups" }

type trader struct {
	*exec.Cmd
	t *testing.T
}

func (g *deployedGame) trader(args ...string) trader {
	cmd := g.world.developer.Command("node", append([]string{"--experimental-websocket", "trader.mjs", gameURL}, args...)...)
	cmd.Dir, cmd.Env = g.dir, append(slices.Clone(g.env), "NODE_EXTRA_CA_CERTS=root.pem")
	return trader{cmd, g.world.t}
}

func (r trader) must() {
	r.t.Helper()
	p := harness.Start(r.t, "trader", r.Cmd, nil)
	defer time.AfterFunc(time.Minute, func() { p.Kill() }).Stop()
	harness.Check(r.t, p.Wait())
}

// backUpUnderLoad returns the path of the backup's copy on the developer's computer.
func (g *deployedGame) backUpUnderLoad() string {
	w := g.world
	g.trader("ship").must()
	load := harness.Start(g.t, "load", g.trader("trade").Cmd, nil)
	harness.WaitWithin(g.t, 2*time.Minute, "the load, and the courier's deletion", func() bool {
		now := w.storedRooms("game")
		return now.clocks >= 100 && now.deletedWithPosts == 1
	})
	g.follow("npm run backup -- --download")
	after := w.storedRooms("game").clocks
	harness.WaitFor(g.t, "the load to outlast the backup", func() bool { return w.storedRooms("game").clocks > after })
	load.Kill()

	copies, err := filepath.Glob(g.downloads() + "/*/*.tar.gz")
	if err != nil || len(copies) != 1 {
		g.t.Fatalf("got the copies %q, %v", copies, err)
	}
	return copies[0]
}

func (g *deployedGame) rejectCorruptCopies(backup string) {
	g.run(fmt.Sprintf(`head -c -20 %[1]q >short.tar.gz; mkdir edited; tar -xzf %[1]q -C edited
		rm -r "$(ls -d edited/rooms/room-* | head -n 1)"; tar -czf edited.tar.gz -C edited .`, backup))
	g.isRejected("restore short.tar.gz", "incomplete, corrupt or not a backup", "Nothing was changed")
	g.isRejected("restore edited.tar.gz", "a backup that has only", "Nothing was changed")
	g.isRejected("restore absent.tar.gz", "neither a file on this computer nor a backup")
}

// undoMistake restores one of the host's backups onto the running game, with an interruption.
func (g *deployedGame) undoMistake(clocks int) {
	w, fra := g.world, g.world.servers["fra"]
	name := fra.run("systemctl is-active --quiet game-backup.timer; systemctl start game-backup; ls /var/backups/game")
	g.isRejected("restore", "still has its rooms", "npm run restore -- "+name)

	// This guest's token has a key that the backup lacks.
	for _, s := range w.servers {
		s.run("systemctl restart trunkline; until trunkline health; do sleep 1; done") // polls
	}
	harness.Check(g.t, os.Remove(g.dir+"/token"))
	g.trader("wind").must()
	harness.WaitFor(g.t, "the later clock", func() bool { return w.storedRooms("game").clocks == clocks+1 })

	g.interrupt("restore "+name, "Restoring the rooms", func() {
		harness.WaitFor(g.t, "the rooms to be set aside", func() bool { return len(w.asidePrefixes()) == 1 })
	})
	g.isRejected("deploy", "a restore is unfinished")
	g.isRejected("rollback", "a restore is unfinished")
	fra.run("! systemctl start game-backup")
	g.follow("npm run restore -- 2027", "20270103-041500.tar.gz", name)
	w.liveRelease()
	if got := w.awaitWholeGame(clocks); got != clocks {
		g.t.Errorf("the restored game has %d clocks, want %d", got, clocks)
	}
	if aside := w.storedRooms(w.asidePrefixes()[0]); aside.clocks != clocks+1 {
		g.t.Errorf("the rooms that were set aside have %d clocks, want %d", aside.clocks, clocks+1)
	}
	g.trader("join").must()
}

func (g *deployedGame) checkBackupSecrets() {
	fra := g.world.servers["fra"]
	// The wrapper records the command lines of the backup, which are too brief to find in /proc.
	fra.run(`printf '#!/bin/sh\necho "$*" >>/root/commands; exec /usr/bin/trunkline "$@"\n' | install /dev/stdin /usr/local/bin/trunkline
		systemctl start game-backup; rm /usr/local/bin/trunkline; grep -q 'store copy' /root/commands
		test -z "$(find /var/backups/game ! -user root -o -perm /go=rwx)"`)
	public := g.said.String() + fra.run("cat /root/commands; journalctl --no-pager; systemctl show game-backup")
	for secret := range strings.FieldsSeq(fra.run(`cat /etc/game/database/password; . /etc/game.env; echo " $APP_SECRET"`)) {
		if strings.Contains(public, secret) {
			g.t.Error("a secret is in the output, a command line or the journal")
		}
	}
}

func (g *deployedGame) checkFailingBackups() {
	fra := g.world.servers["fra"]
	g.write("server/main.ts", `import { serve } from "@trunkline/rooms"; import { rooms } from "./rooms.ts"; import { store } from "./store.ts";
		serve(rooms, { store, login: { anonymous: true, nickname: true } });`)
	fra.run(pauseRetries + `mount -t tmpfs -o size=40m,mode=700 none /var/backups/game; cd /var/backups/game
		for day in 1 2 3 4 5 6 7 8 9; do touch -d "2020-01-0$day" 2020010$day-040000.tar.gz; done
		head -c 35M /dev/zero >filler; if systemctl start game-backup; then exit 1; fi
		journalctl --unit game-backup | grep 'nearly full'; rm filler; test "$(ls -A | wc -l)" = 9`)
	g.succeeds("deploy", "Warning: the last backup failed")

	fra.run("systemctl reset-failed game-backup; touch -h -d '3 days ago' /etc/systemd/system/timers.target.wants/game-backup.timer")
	g.succeeds("deploy", "Warning: there has been no backup for 72 hours")
	if kept := strings.Fields(fra.run(retryBackup + "; ls -A /var/backups/game")); len(kept) != 7 || kept[0] != "20200104-040000.tar.gz" {
		g.t.Errorf("the backups %q were kept, want the last seven", kept)
	}

	g.list("backups: off", "fra", "iad")
	g.isRejected("deploy", "the daily backups", "--drop")
	g.succeeds("deploy --drop")
	fra.run("! systemctl is-enabled game-backup.timer && ! systemctl is-enabled game-backup-retry.timer")
}

// tradingRooms summarizes a store of the trading game.
type tradingRooms struct {
	items, distinctItems, inVault   int
	clocks, rungOnce                int
	alarms, posts, deletedWithPosts int
}

func summarize(t testing.TB, list string) (sum tradingRooms) {
	var store struct {
		Rooms []struct {
			Kind, Status, Content string
			Alarm                 any
			UnsentPosts           int
		}
	}
	harness.Check(t, json.Unmarshal([]byte(list), &store))
	seen := map[string]bool{}
	for _, room := range store.Rooms {
		var saved struct {
			State struct {
				Items []string
				Rings int
			}
		}
		if room.Content != "" {
			harness.Check(t, json.Unmarshal([]byte(room.Content), &saved))
		}
		for _, item := range saved.State.Items {
			seen[item] = true
		}
		sum.items += len(saved.State.Items)
		sum.posts += room.UnsentPosts
		if room.Alarm != nil {
			sum.alarms++
		}
		switch {
		case room.Status == "deleted" && room.UnsentPosts > 0:
			sum.deletedWithPosts++
		case room.Kind == "vault":
			sum.inVault = len(saved.State.Items)
		case room.Kind == "clock":
			sum.clocks++
			if saved.State.Rings == 1 {
				sum.rungOnce++
			}
		}
	}
	sum.distinctItems = len(seen)
	return sum
}

func (w *internet) storedRooms(prefix string) tradingRooms { return w.roomsOn("fra", prefix) }

func (w *internet) roomsOn(region, prefix string) tradingRooms {
	return summarize(w.t, w.servers[region].run(
		"runuser -u postgres -- trunkline store list --json --limit 10000 --store 'host=/run/postgresql port=7432 dbname=game role=game' --prefix "+prefix))
}

func (g *deployedGame) roomsInBackup(file string) tradingRooms {
	return summarize(g.t, g.run(fmt.Sprintf("cd %q; tar -xzf %q; %q store list --json --limit 10000 --store rooms 2>/dev/null",
		g.t.TempDir(), file, harness.Binary(g.t))))
}

func (w *internet) asidePrefixes() []string {
	return strings.Fields(w.servers["fra"].run(`cd /; runuser -u postgres -- psql -At -p 7432 game -c "SELECT DISTINCT prefix FROM trunkline_files
		WHERE prefix LIKE 'game-before-%' ORDER BY 1"`))
}

// awaitWholeGame waits until every item exists once, and every alarm and post has taken effect. Posts in a backup may wind more clocks.
func (w *internet) awaitWholeGame(minClocks int) (clocks int) {
	w.t.Helper()
	harness.Retry(w.t, 2*time.Minute, func() error {
		time.Sleep(time.Second) // each try reads the whole store
		got := w.storedRooms("game")
		clocks = max(got.clocks, minClocks)
		if want := (tradingRooms{items: 100, distinctItems: 100, inVault: 1, clocks: clocks, rungOnce: clocks}); got != want {
			return fmt.Errorf("the store has %+v, want %+v", got, want)
		}
		return nil
	})
	return clocks
}
