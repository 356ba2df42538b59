//go:build e2e

package packages

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const gameURL = "https://" + serverName

// These are the commands of a project from 0.6.0, which has its own scripts.
const (
	upload        = `scp -r dist deploy "$CLONE/dist/trunkline.deb" root@game.example.com:`
	setup         = "ssh root@game.example.com sh deploy/setup.sh game.example.com you@example.com"
	release       = "ssh root@game.example.com sh deploy/release.sh"
	releaseAgain  = "scp -r dist deploy root@game.example.com:\n" + release
	releaseBefore = release + " --back"
)

// releasedScripts returns the directory deploy of a project from 0.6.0.
func releasedScripts(t *testing.T) string {
	return filepath.Join(testenv.CheckOut(t, "2b01da55"), "cmd/trunkline/starter/templates/shared/deploy")
}

// The scripts of an existing project run with today's package and SDKs.
func TestShooterIsDeployedAndPlayedThroughACrashAndARelease(t *testing.T) {
	t.Parallel()
	deb, host := debianPackage(t), bootServer(t)
	game := newShooter(t, "CLONE="+t.TempDir(), "PATH="+host.remoteTools()+":"+os.Getenv("PATH"))
	game.run(fmt.Sprintf(`mkdir "$CLONE/dist"; ln -s %q "$CLONE/dist/trunkline.deb"`, deb))
	game.run(fmt.Sprintf("cp %q/* deploy", releasedScripts(t)))
	deployFirst(game, host)
	host.checkExposure()
	game.checkImage()
	game.run("cp -r dist ../first")
	changeShooter(game)
	game.run("npm run build") // before the match, whose two windows would slow the build

	browser := host.startBrowser()
	ann, bob := openShooter(t, browser, "/"), openShooter(t, browser, "/")
	ann.EnterOver("Ann", "webtransport")
	bob.EnterOver("Bob", "websocket")
	for _, p := range []pilot{ann, bob} {
		p.WaitUntil(`$$("table[aria-label=Scores] tbody tr:not(.bot)").length === 2`)
		p.watchSockets()
	}
	host.killBackend()
	ann.awaitTicks()
	bob.awaitTicks()

	deployBroken(game, host, releaseAgain)
	ann.awaitTicks()
	variants := releases{game, host, ann.awaitTicks, releaseAgain}
	variants.deployBad(`if (saved) throw new Error("a bad release")`, "load")
	variants.deployBad(`room.every(50, () => { if (room.sessions.length) throw new Error("a bad release"); })`, "every")
	variants.deploySlowAndGoBack()
	deployAgain(game, host, withFlags(releaseAgain, "--watch 1s"))
	for _, p := range []pilot{ann, bob} {
		p.WaitUntil(`$("section[aria-label=Result]")`)
		p.awaitOneMatchEach()
		p.WaitUntil(`sockets.size > 0 && closedSockets === 0`)
	}
	host.killBackend() // the next one would repeat a post that is not settled
	visitor := openShooter(t, browser, "/play/42")
	visitor.WaitUntil(`document.title === "Second release"`)
	visitor.awaitOneMatchEach()
	host.checkExposure()
	variants.failToGoBack()
	for _, p := range []pilot{ann, bob} {
		p.expectFailedLoads()
	}
	variants.deployBadWithoutBackend()
}

func newShooter(t *testing.T, env ...string) project {
	game := project{t, t.TempDir(), append(os.Environ(), env...)}
	game.run(fmt.Sprintf("%q new --template shooter .; npm install --prefer-offline --no-audit --no-fund", harness.Binary(t)))
	return game
}

func deployFirst(game project, host *server) {
	t := game.t
	game.run("npm run build")
	game.run(`sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' deploy/setup.sh deploy/release.sh`) // as an editor on Windows may save them
	game.run(upload)
	host.offerNode("18.20.4")
	game.fails(setup, "the game needs Node 20")
	host.offerNode("20.19.2")
	names := host.startNameServer()
	game.fails(setup, "has no A or AAAA record yet")
	host.run("! systemctl is-active trunkline && ! grep ^acme-domain /etc/trunkline/trunkline.yaml") // so nothing was ordered
	names.set(serverName + ". A " + serverAddr)
	game.run(setup)
	names.set() // a server that has its certificate needs no check
	host.run("echo MATCH_SECONDS=3600 >>/etc/game.env")
	settings := host.run("cat /etc/game.env /etc/trunkline/trunkline.yaml")
	game.run(setup)
	if host.run("cat /etc/game.env /etc/trunkline/trunkline.yaml") != settings {
		t.Error("a second setup has changed the secret or the settings")
	}
	game.run(release)

	// The app has the ID of `trunkline dev`, whose secret everybody knows.
	out, _ := host.machine.Command("sh", "-c", "NODE_URL=localhost:7147 APP_SECRET=dev-secret STORE_DIR=/tmp timeout 60 node /opt/game/releases/*/server/main.js").CombinedOutput()
	if !strings.Contains(string(out), "check the secret") {
		t.Errorf("a backend with the secret of `trunkline dev` was not refused:\n%s", out)
	}
}

func deployBroken(game project, host *server, commands string) {
	service, script := host.backendService(), checkPage(host)
	game.run(`mv dist/server/main.js .; echo 'throw new Error("a broken build")' >dist/server/main.js`)
	game.fails(commands, "Error: a broken build")
	game.run("mv main.js dist/server")
	if checkPage(host) != script || host.backendService() != service {
		game.t.Error("a build that cannot start has replaced the page or the backend")
	}
}

func deployAgain(game project, host *server, commands string) {
	service, script := host.backendService(), checkPage(host)
	host.run("cd /opt/game/releases; mkdir 20000101-1 20000101-2 20000101-3 20000101-4")
	game.run(commands)
	if response, _ := host.get(gameURL + script); checkPage(host) == script || host.backendService() == service || response.StatusCode != 200 {
		game.t.Errorf("the page or the backend is still the old one, or the old page's script has status %d", response.StatusCode)
	}
	if kept := strings.Fields(host.run("ls /opt/game/releases")); len(kept) != 5 || kept[0] != "20000101-2" {
		game.t.Errorf("the releases %q were kept, want the last five", kept)
	}
}

// checkPage returns the path of the page's script.
func checkPage(host *server) string {
	t := host.t
	t.Helper()
	response, page := host.get("http://" + serverName)
	script := regexp.MustCompile(`src="(/assets/.*?\.js)"`).FindStringSubmatch(page)
	if script == nil || response.TLS == nil {
		t.Fatalf("plain HTTP leads to %s, with:\n%s", response.Request.URL, page)
	}
	if response, _ = host.get(gameURL + script[1]); response.StatusCode != 200 || !response.Uncompressed {
		t.Errorf("%s has status %d, or was not compressed", script[1], response.StatusCode)
	}
	return script[1]
}

// changeShooter makes the second release end a running match within seconds. Until then, the match outlasts any delay of the test.
func changeShooter(game project) {
	const anchor = "    step(game);"
	match := game.read("server/arena.ts")
	if !strings.Contains(match, anchor) {
		game.t.Fatalf("server/arena.ts lacks %q", anchor)
	}
	match = strings.Replace(match, "LINGER_MS = 300_000", "LINGER_MS = 3_600_000", 1) // its deletion would close the players' sockets
	game.write("server/arena.ts", strings.Replace(match, anchor, "game.endTick = Math.min(game.endTick, game.tick + 60);\n"+anchor, 1))
	game.write("web/main.tsx", game.read("web/main.tsx")+`document.title = "Second release";`)
}

// pilot is a user of the shooter.
type pilot struct{ harness.ShooterWindow }

func openShooter(t *testing.T, browser *harness.Browser, path string) pilot {
	tab := browser.OpenPrivateWindow(t, gameURL+path)
	tab.AllowFailedRequests = true // a page that gives up on WebTransport logs an error
	return pilot{harness.ShooterWindow{Tab: tab}}
}

// expectFailedLoads allows, from now on, the warning of a player whose match is on a backend that cannot load it.
func (p pilot) expectFailedLoads() {
	p.CheckConsole()
	p.ExpectedWarning = "Room arena:" + p.WaitUntil(`location.hash.slice(1)`) + ": reconnecting. Internal error"
}

// watchSockets returns once it has found the match's WebSocket or the streams of its WebTransport, whose ends it counts.
func (p pilot) watchSockets() {
	p.WaitUntil(`(() => {
		const { send } = WebSocket.prototype, { write } = WritableStreamDefaultWriter.prototype, count = () => closedSockets++;
		Object.assign(globalThis, { sockets: new Set(), closedSockets: 0 });
		WritableStreamDefaultWriter.prototype.write = function (data) {
			if (!sockets.has(this)) this.closed.then(count, count);
			sockets.add(this);
			return write.call(this, data);
		};
		return WebSocket.prototype.send = function (data) {
			sockets.add(this);
			this.addEventListener("close", count);
			send.call(this, data);
		};
	})()`)
	p.WaitUntil(`sockets.size > 0`)
}

// awaitTicks waits for two changes of the clock, because the first may come from a backend that has ended since.
func (p pilot) awaitTicks() {
	const clock = `$("[role=timer]").textContent`
	for range 2 {
		p.WaitUntil(fmt.Sprintf(`%s !== %q`, clock, p.WaitUntil(clock)))
	}
}

func (p pilot) awaitOneMatchEach() {
	p.WaitUntil(`$$("table[aria-label=Leaderboard] tbody tr").map(({ cells }) => cells[0].textContent + " " + [...cells].at(-1).textContent)
		.sort().join() === "Ann 1,Bob 1"`)
}
