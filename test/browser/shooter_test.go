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

// dropUDP is a script that leads WebTransport to a silent address. It notes whether the page has closed a session before that has failed.
const dropUDP = `
	globalThis.WebTransport = class extends WebTransport {
		#failed = false;
		constructor(_, options) {
			super("https://%s", options);
			this.ready.catch(() => this.#failed = true);
		}
		close() {
			globalThis.gaveUpEarly = !this.#failed;
			super.close();
		}
	};`

func TestShooterIsPlayedThroughACrashOverWebTransportAndWithoutUDP(t *testing.T) {
	project := &starterProject{t: t, dir: newShooter(t), ip: harness.NewIP()}
	copyTestdata(t, "shooter.test.js", project.dir)
	project.run("node", "--import", "tsx", "shooter.test.js")
	dev := project.command("npm", "run", "dev", "--", "--port", "0")
	dev.Env = append(dev.Env, "MATCH_SECONDS=3600")
	project.dev = harness.Start(t, "dev", dev, nil)
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	harness.Check(t, err)
	defer silent.Close()

	url, browser := project.lastPrinted(`Play at (\S+)`), harness.StartBrowser(t)
	ann, bob := openShooter(t, browser, url), openShooter(t, browser, url)
	ann.Prepare(countDatagrams)
	ann.EnterOver("Ann", "webtransport")
	bob.Prepare(fmt.Sprintf(dropUDP, silent.LocalAddr()))
	bob.Enter("Bob", harness.ShooterTransport+` === "websocket" && globalThis.gaveUpEarly`)
	for _, player := range []harness.ShooterWindow{ann, bob} {
		player.WaitUntil(`$$("table[aria-label=Scores] tbody tr:not(.bot)").length === 2`)
		watchConfirmedShip(player)
		fly(player, "KeyA", 180)
	}

	before := ann.WaitUntil(`JSON.stringify(counts)`)
	harness.Check(t, syscall.Kill(project.backendPID(), syscall.SIGKILL))
	fly(ann, "KeyS", 90)
	fly(bob, "KeyS", 90)
	ann.WaitUntil(`(({ sessions, sent, received }) =>
		counts.sessions === sessions && counts.sent > sent + 30 && counts.received > received + 30)(` + before + `)`)

	// A hot reload runs the new game loop, and the player keeps a ship.
	project.replace("web/play.ts", "own.reconcile(ship);", "own.reconcile(ship); globalThis.editedShip = ship;")
	ann.WaitUntil(`globalThis.editedShip?.bot === false && globalThis.confirmed`)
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
func watchConfirmedShip(player harness.ShooterWindow) {
	player.WaitUntil(`import("/web/prediction.ts").then(({ Prediction: { prototype } }) => {
		const { reconcile } = prototype;
		prototype.reconcile = function (ship) {
			globalThis.confirmed = ship;
			reconcile.call(this, ship);
		};
	})`)
}

// fly holds a key until the ship that the backend sends points in its direction.
func fly(player harness.ShooterWindow, key string, degrees int) {
	player.Call("Input.dispatchKeyEvent", harness.Params{"type": "keyDown", "code": key}, nil)
	player.WaitUntil(fmt.Sprintf(`Math.round(confirmed.aim * 180 / Math.PI) === %d`, degrees))
	player.Call("Input.dispatchKeyEvent", harness.Params{"type": "keyUp", "code": key}, nil)
}
