//go:build e2e

package packages

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

const gameURL = "https://" + serverName

func TestShooterIsDeployedAndPlayedThroughACrashAndARelease(t *testing.T) {
	t.Parallel()
	w := newInternet(t)
	game, host := w.newGameFrom("shooter"), w.boot("syd")
	r := releases{deployedGame: game, host: host}
	host.shareBootID()
	r.deployFirst()
	host.checkExposure()
	game.checkImage()
	r.buildSecond()
	r.deployWithoutRecords()

	// The developer mode lets WebTransport accept a root that is not a public one.
	browser := w.startBrowser("--window-size=500,400", "--webtransport-developer-mode")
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

	r.deployBroken()
	ann.awaitTicks()
	r.deployBad(failToLoad, "load")
	ann.awaitTicks()
	r.deployBad(`room.every(50, () => { if (room.sessions.length) throw new Error("a bad release"); })`, "every")
	ann.awaitTicks()
	r.deploySlow()
	ann.awaitTicks()
	r.rollBack()
	ann.awaitTicks()
	r.deploySecond()
	for _, p := range []pilot{ann, bob} {
		p.WaitUntil(`$("section[aria-label=Result]")`)
		p.awaitOneMatchEach()
		if closed := p.WaitUntil(`JSON.stringify(closedSockets)`); closed != "[]" {
			t.Errorf("a player's sockets were closed: %s", closed)
		}
	}
	host.killBackend() // the next one would repeat a post that is not settled
	visitor := openShooter(t, browser, "/play/42")
	visitor.WaitUntil(`document.title === "Second release"`)
	visitor.awaitOneMatchEach()
	host.checkExposure()
	r.failToRollBack()
	for _, p := range []pilot{ann, bob} {
		p.expectFailedLoads()
	}
	r.deployBadWithoutBackend()
}

// checkPage returns the path of the page's script.
func (w *internet) checkPage() string {
	t := w.t
	t.Helper()
	response, page := w.get("http://" + serverName)
	script := regexp.MustCompile(`src="(/assets/.*?\.js)"`).FindStringSubmatch(page)
	if script == nil || response.TLS == nil {
		t.Fatalf("plain HTTP leads to %s, with:\n%s", response.Request.URL, page)
	}
	if response, _ = w.get(gameURL + script[1]); response.StatusCode != 200 || !response.Uncompressed {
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

// watchSockets returns once it has found the match's WebSocket or the streams of its WebTransport, whose ends it records.
func (p pilot) watchSockets() {
	p.WaitUntil(`(() => {
		const { send } = WebSocket.prototype, { write } = WritableStreamDefaultWriter.prototype;
		const record = (what) => closedSockets.push(new Date().toISOString() + " " + what);
		Object.assign(globalThis, { sockets: new Set(), closedSockets: [] });
		WritableStreamDefaultWriter.prototype.write = function (data) {
			if (!sockets.has(this)) this.closed.then(() => record("WebTransport"), (error) => record("WebTransport " + error));
			sockets.add(this);
			return write.call(this, data);
		};
		return WebSocket.prototype.send = function (data) {
			if (!sockets.has(this)) this.addEventListener("close", ({ code, reason }) => record(["WebSocket", code, reason].join(" ")));
			sockets.add(this);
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
