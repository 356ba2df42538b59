//go:build e2e

package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// watchArena is appended to the page's script. It records what the page receives and draws.
const watchArena = `
	const seen = globalThis.seen = { statuses: [], coins: [], scores: {}, lostScores: [] };
	globalThis.room = room;
	globalThis.player = (name) => game.players.find((player) => player.name === name);
	pen.fillText = new Proxy(pen.fillText, { apply: (fill, _, values) => (labels.push(values[0]), fill.apply(pen, values)) });
	pen.clearRect = new Proxy(pen.clearRect, { apply: (clear, _, values) => (globalThis.labels = [], clear.apply(pen, values)) });
	room.on("status", (status, why) => seen.statuses.push(why ? status + " " + why.code : status));
	room.on("message", (message) => {
		const { coin, players } = globalThis.game = JSON.parse(String(message));
		globalThis.ticks = (globalThis.ticks ?? 0) + 1;
		if (seen.coins.at(-1)?.x !== coin.x || seen.coins.at(-1)?.y !== coin.y) seen.coins.push(coin);
		for (const { name, score } of players) {
			if (score < seen.scores[name]) seen.lostScores.push(name + " fell to " + score);
			seen.scores[name] = score;
		}
	});`

type point struct{ X, Y int }

// arenaWindow is one player's window.
type arenaWindow struct {
	*harness.Tab
	t    *testing.T
	name string
	home point // a corner, where no coin is within reach
}

// arenaHistory is what watchArena has recorded.
type arenaHistory struct {
	Statuses, LostScores []string
	Coins                []point
	Scores               map[string]int
}

// openArena opens the example's page for a player who connects to addr. The script setup runs before the page's own.
func openArena(t *testing.T, browser *harness.Browser, name, addr, setup string, home point) *arenaWindow {
	page, err := os.ReadFile("../../examples/arena/page.html")
	harness.Check(t, err)
	html := strings.NewReplacer("localhost:8080", addr, "const room =", setup+"const room =", "</script>", watchArena+"</script>").Replace(string(page))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, html) }))
	t.Cleanup(server.Close)
	w := &arenaWindow{Tab: browser.OpenWindow(t, server.URL+"?name="+name), t: t, name: name, home: home}
	w.WaitUntil(fmt.Sprintf("player(%q)", name))
	w.goHome()
	return w
}

func (w *arenaWindow) read(expression string, value any) {
	w.t.Helper()
	harness.Check(w.t, json.Unmarshal([]byte(w.WaitUntil("JSON.stringify("+expression+")")), value))
}

func (w *arenaWindow) history() (h arenaHistory) {
	w.read("seen", &h)
	return h
}

// pointAt moves the mouse to a point of the field.
func (w *arenaWindow) pointAt(p point) {
	var field struct{ X, Y float64 }
	w.read("field.getBoundingClientRect()", &field)
	w.Call("Input.dispatchMouseEvent", harness.Params{"type": "mouseMoved", "x": field.X + float64(p.X), "y": field.Y + float64(p.Y)}, nil)
}

func (w *arenaWindow) goHome() {
	w.t.Helper()
	w.pointAt(w.home)
	w.WaitUntil(fmt.Sprintf("Math.hypot(player(%q).x - %d, player(%[1]q).y - %[3]d) < 2", w.name, w.home.X, w.home.Y))
}

// chase steers the windows' players to the coin, until the first window shows that they have scored.
func chase(t *testing.T, windows ...*arenaWindow) {
	t.Helper()
	total := func() (sum int) {
		scores := windows[0].history().Scores
		for _, w := range windows {
			sum += scores[w.name]
		}
		return sum
	}
	before := total()
	harness.WaitFor(t, "a point", func() bool {
		for _, w := range windows {
			var coin point
			w.read("game.coin", &coin)
			w.pointAt(coin)
		}
		return total() > before
	})
}

// takeTurns lets each player collect a coin while the other one retreats.
func takeTurns(t *testing.T, a, b *arenaWindow) {
	t.Helper()
	b.pointAt(b.home)
	chase(t, a)
	a.pointAt(a.home)
	chase(t, b)
}

// storedScores reads a copy of the store, because opening a room fences its backend.
func storedScores(t *testing.T, dir string) (map[string]int, error) {
	room, err := wire.RoomOf(wire.AppIDOf(harness.DevApp.Secret), "arena")
	harness.Check(t, err)
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		return nil, err
	}
	_, state, err := store.Open(t.Context(), store.Dir(copied), room, math.MaxUint64)
	if err != nil {
		return nil, err
	}
	var content struct {
		Players []struct {
			Name  string
			Score int
		}
	}
	err = json.Unmarshal(state.Content, &content)
	scores := map[string]int{}
	for _, player := range content.Players {
		scores[player.Name] = player.Score
	}
	return scores, err
}

// compareScores counts the collected coins by the places where the windows have seen a coin, and compares all scores with that.
func compareScores(t *testing.T, dir string, ann, bob arenaHistory) error {
	places := map[point]bool{}
	for _, coin := range append(ann.Coins, bob.Coins...) {
		places[coin] = true
	}
	stored, err := storedScores(t, dir)
	if err != nil {
		return err
	}
	if collected := len(places) - 1; stored["Ann"]+stored["Bob"] != collected || !maps.Equal(stored, ann.Scores) || !maps.Equal(stored, bob.Scores) {
		return fmt.Errorf("after %d coins, Ann sees %v, Bob sees %v, and the store has %v", collected, ann.Scores, bob.Scores, stored)
	}
	return nil
}

func TestArenaCountsEveryCoinOnceThroughACrash(t *testing.T) {
	testenv.CountsMessages(t)
	testenv.NeedTools(t, "node")
	browser, n, dir := harness.StartBrowser(t), harness.NewLocalDev(t).Start(), t.TempDir()
	backends := map[string]*harness.Process{}
	for _, name := range []string{"first", "second"} {
		backend := harness.Start(t, name, exec.Command("node", "../../examples/arena/backend.mjs", dir, n.Tunnel), nil)
		backends[strconv.Itoa(backend.PID())] = backend
	}
	harness.WaitFor(t, "both backends to attach", func() bool { return len(n.Backends(harness.DevApp)) == 2 })
	proxy := faultnet.StartTCPProxy(t, n.Client)
	ann := openArena(t, browser, "Ann", n.Client, "", point{1, 10})
	bob := openArena(t, browser, "Bob", proxy.Addr, "delete globalThis.WebTransport;", point{638, 10})
	// Coins and new players appear away from the edges, so only Ann's move can paint her corner.
	for _, w := range []*arenaWindow{ann, bob} {
		w.WaitUntil(`field.getContext("2d").getImageData(2, 10, 1, 1).data[3] > 0`)
	}

	takeTurns(t, ann, bob)
	killed := ann.WaitUntil("game.backend")
	chase(t, ann, bob)
	backends[killed].Kill() // directly after a point was shown, when it is most likely to be lost
	for _, w := range []*arenaWindow{ann, bob} {
		w.WaitUntil("game.backend !== " + killed + " && game.players.length === 2")
	}
	takeTurns(t, ann, bob)
	ann.goHome()
	bob.goHome()
	harness.Retry(t, harness.Timeout, func() error { return compareScores(t, dir, ann.history(), bob.history()) })
	for _, w := range []*arenaWindow{ann, bob} {
		if h := w.history(); len(h.LostScores) > 0 || strings.Join(h.Statuses, ",") != "connected" {
			t.Errorf("%s's window has lost the scores %q and had the statuses %q, want no loss and one connection", w.name, h.LostScores, h.Statuses)
		}
	}

	checkDroppedPlayer(t, ann, bob, proxy)
	checkBadMessage(t, ann, bob)
}

// checkDroppedPlayer cuts Bob's connection while he crosses the field.
func checkDroppedPlayer(t *testing.T, ann, bob *arenaWindow, proxy *faultnet.TCPProxy) {
	bob.AllowFailedRequests = true
	bob.pointAt(ann.home)
	ann.WaitUntil(`player("Bob").x < 630`)
	proxy.Up.SetCut(true)
	proxy.Reset()
	ann.WaitUntil(`labels.some((label) => /^Bob: \d+ \(away\)$/.test(label))`)
	stopped := ann.WaitUntil(`player("Bob").x`)
	ann.WaitUntil("ticks > 5 + " + ann.WaitUntil("ticks"))
	if now := ann.WaitUntil(`player("Bob").x`); now != stopped {
		t.Errorf("Bob has moved from x = %s to %s while he was away", stopped, now)
	}
	proxy.Up.SetCut(false)
	proxy.Reset()
	ann.WaitUntil(`labels.some((label) => /^Bob: \d+$/.test(label))`)
	bob.goHome()
}

// checkBadMessage lets Bob send nonsense. A reload of the room would give Ann's page the event `moved` or `gap`.
func checkBadMessage(t *testing.T, ann, bob *arenaWindow) {
	ann.WaitUntil(`["moved", "gap"].map((event) => room.on(event, () => seen.statuses.push(event)))`)
	bob.WaitUntil(`room.send("north"), true`)
	bob.WaitUntil(`seen.statuses.at(-1) === "closed 4601"`)
	ann.WaitUntil(`!player("Bob")`)
	chase(t, ann)
	if statuses := ann.history().Statuses; len(statuses) != 1 {
		t.Errorf("Ann's window has had the events %q, want only its first connection", statuses)
	}
}
