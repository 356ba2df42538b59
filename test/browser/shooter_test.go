//go:build e2e

package browser

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// countDatagrams is a script that counts a page's WebTransport sessions and their datagrams.
const countDatagrams = `
	globalThis.counts = { sessions: 0, sent: 0, received: 0 };
	globalThis.WebTransport = class extends WebTransport {
		constructor(...values) {
			super(...values);
			counts.sessions++;
			const { readable, writable } = this.datagrams, out = writable.getWriter();
			Object.defineProperty(this, "datagrams", { value: {
				readable: readable.pipeThrough(new TransformStream({ transform: (b, next) => (counts.received++, next.enqueue(b)) })),
				writable: new WritableStream({ write: (b) => (counts.sent++, out.write(b)) }),
			} });
		}
	};`

// countSockets is a script that keeps a page's WebSockets to the node.
const countSockets = `
	globalThis.sockets = [];
	globalThis.WebSocket = class extends WebSocket {
		constructor(url, ...values) {
			super(url, ...values);
			if (String(url).includes("/node/")) sockets.push(this);
		}
	};`

// dropUDP is a script that leads WebTransport to a silent address. It notes whether the player is in the match when that fails.
const dropUDP = `
	globalThis.WebTransport = class extends WebTransport {
		constructor(_, options) {
			super("https://%s", options);
			this.ready.catch(() => globalThis.joinedEarly ??= Boolean(document.querySelector("table[aria-label=Scores] .you")));
		}
	};`

func TestShooterIsPlayedThroughACrashAndARestartOverWebTransportAndWithoutUDP(t *testing.T) {
	project := &starterProject{t: t, dir: newShooter(t), ip: harness.NewIP()}
	copyTestdata(t, "shooter.test.js", project.dir)
	project.run("node", "--import", "tsx", "shooter.test.js")
	dev := project.command("npm", "run", "dev", "--", "--port", "0")
	dev.Env = append(dev.Env, "MATCH_SECONDS=3600")
	project.dev = harness.Start(t, "dev", dev, nil)
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	harness.Check(t, err)
	defer silent.Close()

	project.lastPrinted(`(trunkline: attached)`) // an earlier page would warn that there is no backend
	url, browser := project.lastPrinted(`Play at (\S+)`), harness.StartBrowser(t)
	ann, bob := openShooter(t, browser, url), openShooter(t, browser, url)
	ann.Prepare(countDatagrams + countSockets)
	ann.EnterOver("Ann", "webtransport")
	ann.WaitUntil(`sockets.length > 0 && sockets.every(({ readyState }) => readyState === WebSocket.CLOSED)`) // the upgrade leaves none open
	bob.Prepare(fmt.Sprintf(dropUDP, silent.LocalAddr()))
	bob.Enter("Bob", harness.ShooterTransport+` === "websocket" && globalThis.joinedEarly`)
	for _, player := range []harness.ShooterWindow{ann, bob} {
		player.WaitUntil(`$$("table[aria-label=Scores] tbody tr:not(.bot)").length === 2`)
		watchConfirmedShip(player)
		fly(player, "KeyA", 180)
	}

	crash := func() {
		pid := project.backendPID()
		harness.Check(t, syscall.Kill(pid, syscall.SIGKILL))
		harness.WaitFor(t, "the next backend", func() bool { return project.backendPID() != pid })
	}
	playOn := func(key string, degrees int) {
		before := ann.WaitUntil(`JSON.stringify(counts)`)
		fly(ann, key, degrees)
		fly(bob, key, degrees)
		ann.WaitUntil(`(({ sent, received }) => counts.sent > sent + 30 && counts.received > received + 30)(` + before + `)`)
		ann.WaitUntil(`counts.sessions === 1 && ` + harness.ShooterTransport + ` === "webtransport"`)
	}
	crash()
	playOn("KeyS", 90)
	project.edit("server/arena.ts", "step(game);", `step(game); for (const ship of game.ships) if (ship.bot) ship.name = "Edited";`)
	ann.WaitText("table[aria-label=Scores] .bot", "Edited")
	playOn("KeyW", -90)

	// A hot reload runs the new game loop, and the player keeps a ship.
	project.replace("web/play.ts", "if (game) renderer", "globalThis.editedShip = game && shipOf(game, client.user); if (game) renderer")
	ann.WaitUntil(`globalThis.editedShip?.bot === false && globalThis.confirmed`)

	// A reload returns to the match, and its address is an invitation.
	harness.StarterWindow(ann).Reload()
	ann.WaitText("table[aria-label=Scores] .you", "Ann")
	invitation := ann.WaitUntil(`location.href`)
	eve := openShooter(t, browser, invitation)
	eve.Call("Emulation.setTouchEmulationEnabled", harness.Params{"enabled": true, "maxTouchPoints": 2}, nil)
	eve.WaitText("p", "You are invited")
	eve.WaitUntil(`$("small.touch").checkVisibility() && !$("small.mouse").checkVisibility()`)
	eve.Submit("input[name=nickname]", "Eve")
	eve.WaitText("table[aria-label=Scores] .you", "Eve")
	eve.WaitUntil(`$$("table[aria-label=Scores] tbody tr:not(.bot)").length === 3`)
	playByTouch(eve)
	eve.WaitUntil(`(location.hash = "", true)`)
	ann.WaitUntil(`$$("table[aria-label=Scores] tbody tr:not(.bot)").length === 2`)
	for _, player := range []harness.ShooterWindow{ann, bob, eve} { // an open page would warn that its node is gone
		player.Call("Page.navigate", harness.Params{"url": url + "package.json"}, nil)
	}
	project.interruptDev()
}

// newShooter returns the folder of a new project with its packages.
func newShooter(t testing.TB) string {
	testenv.NeedTools(t, "node", "npm", "chromium")
	dir := t.TempDir()
	runIn(t, dir, harness.Binary(t), "new", "--template", "shooter", ".")
	runIn(t, dir, "npm", "install", "--prefer-offline", "--no-audit", "--no-fund")
	return dir
}

func runIn(t testing.TB, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
}

func copyTestdata(t testing.TB, name, dir string) {
	script, err := os.ReadFile(filepath.Join("testdata", name))
	harness.Check(t, err)
	harness.Check(t, os.WriteFile(filepath.Join(dir, name), script, 0o600))
}

// openShooter uses a small screen, because Chromium draws without a GPU.
func openShooter(t testing.TB, browser *harness.Browser, url string) harness.ShooterWindow {
	tab := browser.OpenPrivateWindow(t, url)
	tab.AllowFailedRequests, tab.AllowHints = true, true
	tab.Call("Emulation.setDeviceMetricsOverride", harness.Params{"width": 240, "height": 160, "deviceScaleFactor": 1, "mobile": false}, nil)
	return harness.ShooterWindow{Tab: tab}
}

// watchConfirmedShip keeps the player's ship, as the backend has last sent it, in the global variable `confirmed`.
// `states` has its earlier states too, since a poll can miss a short flight.
func watchConfirmedShip(player harness.ShooterWindow) {
	player.WaitUntil(`import("/web/connection.ts").then(({ client }) => {
		const arena = client.arena(location.hash.slice(1));
		globalThis.states = [];
		arena.subscribe(() => states.push(globalThis.confirmed = arena.state.ships.find(({ id }) => id === client.user)));
	})`)
}

// fly holds a key until the ship that the backend sends points in its direction.
func fly(player harness.ShooterWindow, key string, degrees int) {
	player.Call("Input.dispatchKeyEvent", harness.Params{"type": "keyDown", "code": key}, nil)
	player.WaitUntil(fmt.Sprintf(`Math.round(confirmed.aim * 180 / Math.PI) === %d`, degrees))
	player.Call("Input.dispatchKeyEvent", harness.Params{"type": "keyUp", "code": key}, nil)
}

// playByTouch flies with the left thumb and fires with the right one, and checks the ship that the backend sends.
func playByTouch(player harness.ShooterWindow) {
	touch := func(event string, points ...harness.Params) {
		player.Call("Input.dispatchTouchEvent", harness.Params{"type": event, "touchPoints": append([]harness.Params{}, points...)}, nil)
	}
	left := func(dx int) harness.Params { return harness.Params{"id": 0, "x": 60 + dx, "y": 140} }
	right := func(dy int) harness.Params { return harness.Params{"id": 1, "x": 180, "y": 140 + dy} }
	watchConfirmedShip(player)
	player.WaitUntil(`confirmed.vx === 0`)

	touch("touchStart", left(0))
	touch("touchMove", left(50))
	player.WaitUntil(`states.some(({ vx }) => vx > 1) && confirmed.aim === 0 && confirmed.shots === 0`)

	touch("touchStart", left(50), right(0))
	touch("touchMove", left(-50), right(-50))
	player.WaitUntil(`states.some(({ vx, aim }) => vx < -1 && Math.round(aim * 180 / Math.PI) === -90) && confirmed.shots > 0`)

	// Without a thumb, the ship neither moves nor fires for a second of inputs.
	touch("touchEnd")
	player.WaitUntil(`globalThis.idle?.shots === confirmed.shots && confirmed.health && !confirmed.vx
		? confirmed.inputTick > idle.inputTick + 30 : (globalThis.idle = confirmed, false)`)
}
