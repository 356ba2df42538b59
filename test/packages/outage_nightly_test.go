//go:build e2e && nightly

package packages

import (
	"bufio"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestDeployAndRollbackSkipAHostThatIsDown(t *testing.T) {
	testenv.NeedTools(t, "patroni", "etcd", "etcdctl", "curl")
	w := newInternet(t)
	g := w.newGame()
	fra, iad, syd := w.boot("fra"), w.boot("iad"), w.boot("syd")
	g.list("database: [iad, syd]\nprocesses: 1", "fra", "iad", "syd")
	w.publishRecords(g.isRejected("deploy", "has no A or AAAA record yet"))
	g.markPage("first")
	g.succeeds("deploy")
	first := w.liveRelease()

	// A partition leaves the host's node and backend running.
	const setup = `sha256sum /etc/trunkline/trunkline.yaml /etc/game/failover/* /etc/game/backups; grep -e ^DATABASE_URL -e FALLBACK /etc/game.env
		systemctl show -p Id,MainPID trunkline game-etcd game-patroni; ls /etc/systemd/system/timers.target.wants 2>/dev/null || true`
	before := fra.run(setup) + iad.run(setup)
	w.lose("syd")
	g.markPage("second")
	g.write("deploy.env", "GREETING=second")
	g.isRejected("deploy --upgrade", "cannot skip a host while it upgrades")
	g.succeeds("deploy", "skipping "+w.address("syd"), w.address("syd")+" was skipped")
	if after := fra.run(setup) + iad.run(setup); after != before {
		t.Errorf("the deploy changed the setup from\n%s\nto\n%s", before, after)
	}
	second := fra.run("ls /opt/game/releases | tail -n 1")
	w.network.Heal()
	w.awaitOnlyRelease("syd", "second", first)
	g.succeeds("rollback --to "+second, "catching up")
	if syd.run("grep -x GREETING=second /etc/game.env"); w.liveRelease() != second {
		t.Error("the host did not catch up")
	}

	// The first host loses power, and boots with the release that was rolled back.
	w.kill("fra")
	g.succeeds("rollback", "Release "+first+" is live", w.address("fra")+" was skipped")
	w.revive("fra")
	w.awaitOnlyRelease("fra", "first", second)
	g.markPage("third")
	g.succeeds("deploy", "catching up")
	third := w.liveRelease()

	fra.fillDisk()
	g.expect("deploy", false, "the disk at /opt/game is full", "Nothing was changed")
	g.succeeds("rollback", "the disk at /opt/game is full", "Release "+first+" is live")
	w.awaitOnlyRelease("fra", "first", "")
	if backends := iad.run("trunkline backends"); strings.Contains(backends, third) {
		t.Errorf("the backends are\n%s", backends)
	}
}

func TestRollbackEndsAnIncidentOnOneHost(t *testing.T) {
	w := newInternet(t)
	g, host := w.newGame(), w.boot("fra")
	w.publishRecords("  " + serverName + ". A " + w.address("fra"))
	g.list("processes: 2", "fra")
	g.replace("server/match.ts", "  join() {", "  start() { this.state.moves++; }\n  join() {")
	g.succeeds("deploy")
	good := w.liveRelease()
	g.checkRebalanceAfterBoot(host, good)
	g.checkDroppedLinesAreShown(host)

	// It sleeps in its loop only to spare the CPU.
	g.write("server/main.ts", g.read("server/main.ts")+`import { existsSync } from "node:fs";
		setInterval(() => { while (existsSync("/run/hang")) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100); }, 100).unref();`)
	g.pressCtrlC("deploy --watch 1m", "Rolling out")
	g.succeeds("deploy")

	host.run("touch /run/hang")
	host.fillDisk()
	began := time.Now()
	g.succeeds("rollback --watch 2s", "the disk at /opt/game is full", "Release "+good+" is live")
	if took := time.Since(began); took > 30*time.Second || w.liveRelease() != good {
		t.Errorf("the rollback took %v", took)
	}
}

func (g *deployedGame) checkRebalanceAfterBoot(host *server, release string) {
	host.run("systemctl stop game@" + release + ".2; systemctl start game-rebalance")
	startMatches(g, host)
	host.run("systemctl start game@" + release + ".2")
	harness.WaitWithin(g.t, time.Minute, "a room on the late process", func() bool {
		return strings.Contains(host.run("trunkline rooms --json"), release+".2-")
	})
}

// journald reports dropped lines when the service next logs.
func (g *deployedGame) checkDroppedLinesAreShown(host *server) {
	// The flood must outlast the interval of the rate limit.
	const flood = `'ExecStart=sh -c "sleep 1; seq 1000; sleep 4; echo end; sleep 1"'`
	host.run(`cd /run/systemd/system; printf '%s\n' '[Service]' Type=oneshot LogRateLimitIntervalSec=2s LogRateLimitBurst=5 \
		` + flood + ` >game@flood.service; systemctl start game@flood`)
	g.expectLive("", 0, `game@flood +Suppressed \d+ messages`, "logs", "--grep", "nothing has this")
}

func (g *deployedGame) markPage(mark string) {
	page, _, _ := strings.Cut(g.read("index.html"), "<!--mark ")
	g.write("index.html", page+"<!--mark "+mark+"-->")
}

// awaitOnlyRelease waits until a returning host serves the page with a mark, and the cluster has rejected a backend of the old release, if
// one is named. It fails if the host serves another page meanwhile.
func (w *internet) awaitOnlyRelease(region, mark, old string) {
	w.t.Helper()
	harness.WaitWithin(w.t, 3*time.Minute, "the live page in "+region, func() bool {
		page, _ := w.players.Command("curl", "-sk", "-m", "5", "--resolve", serverName+":443:"+w.address(region), gameURL).Output()
		isLive := strings.Contains(string(page), "<!--mark "+mark)
		if !isLive && strings.Contains(string(page), "<!--mark ") {
			w.t.Fatalf("%s served %s", region, page)
		}
		return isLive
	})
	if old == "" {
		return
	}
	harness.WaitWithin(w.t, 3*time.Minute, "the rejection of its backend", func() bool {
		if backends := w.servers[region].run("trunkline backends"); strings.Contains(backends, old) {
			w.t.Fatalf("the backends are\n%s", backends)
		}
		return strings.Contains(w.servers[region].run("journalctl --no-pager --unit trunkline"), "outdated_host")
	})
}

// fillDisk leaves no space in /opt/game and /var/tmp. The machine's other files share the memory of the test's own.
func (s *server) fillDisk() {
	s.run(`mount -t tmpfs -o size=1M none /var/tmp; mkdir /run/disk; mount -t tmpfs -o size=100M none /run/disk
		cp -a /opt/game/. /run/disk; mount --bind /run/disk /opt/game
		cat /dev/zero >/opt/game/filler || true; cat /dev/zero >/var/tmp/filler || true`)
}

// pressCtrlC signals a command and its ssh once it has printed a text, as a terminal does.
func (g *deployedGame) pressCtrlC(script, text string) {
	cmd := g.npmRun(script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	pipe, err := cmd.StdoutPipe()
	harness.Check(g.t, err)
	cmd.Stderr = cmd.Stdout
	harness.Check(g.t, cmd.Start())
	out := bufio.NewReader(pipe)
	for line := ""; !strings.Contains(line, text); {
		line, err = out.ReadString('\n')
		harness.Check(g.t, err)
	}
	harness.Check(g.t, syscall.Kill(-cmd.Process.Pid, syscall.SIGINT))
	rest, _ := io.ReadAll(out)
	_ = cmd.Wait()
	if !strings.Contains(string(rest), "interrupted; run the same command") || strings.Contains(string(rest), "SSH") {
		g.t.Errorf("after Ctrl-C, npm run %s printed\n%s", script, rest)
	}
}
