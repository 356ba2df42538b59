//go:build e2e

package browser

import (
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 14.4: A JavaScript backend handles messages in order and reports gaps, like a Go backend. A room can move between the
// two kinds.
//
// This test follows the first steps of the README.
func TestWordsTypedDuringACrashArriveOnceAndInOrder(t *testing.T) {
	testenv.CountsMessages(t)
	testenv.NeedTools(t, "node")
	browser, node, dir := harness.StartBrowser(t), harness.NewLocalDev(t).Start(), t.TempDir()
	w := &fixture{t: t, nodes: harness.Cluster{node}}
	backend := w.startExample("first", dir, "node", "chat/backend.mjs")
	windows := map[string]*harness.Tab{}
	for _, name := range []string{"a", "b"} {
		windows[name] = browser.OpenWindow(t, consoleURL(node, "play"))
		windows[name].WaitText("#player-1 .log", "Joined lobby.")
		windows[name].WaitUntil(`window.neverReloaded = true`)
	}
	typeInBoth := func(number string) {
		for name, window := range windows {
			window.Submit("#player-1 input", name+number)
		}
	}
	waitInBoth := func(number string) {
		for _, window := range windows {
			window.WaitText(".received", ": a"+number)
			window.WaitText(".received", ": b"+number)
		}
	}
	typeInBoth("0")
	waitInBoth("0")

	backend.Kill()
	for _, number := range []string{"1", "2", "3"} {
		typeInBoth(number)
	}
	windows["a"].WaitText(".log", "Waiting for the backend")
	windows["a"].WaitText(".status", "waiting: no backend")
	w.startExample("second", dir, "node", "chat/backend.mjs")
	typeInBoth("4")
	waitInBoth("4")
	windows["a"].WaitText(".log", "The room runs again.")

	for name, window := range windows {
		received := window.WaitUntil(`window.neverReloaded && $$(".received").map((entry) => entry.textContent).join("")`)
		words := append(regexp.MustCompile(`a\d`).FindAllString(received, -1), regexp.MustCompile(`b\d`).FindAllString(received, -1)...)
		if got, want := strings.Join(words, " "), "a0 a1 a2 a3 a4 b0 b1 b2 b3 b4"; got != want {
			t.Errorf("window %s shows %q, want %q", name, got, want)
		}
		if log := window.WaitUntil(`$(".log").innerText`); strings.Contains(log, "Reconnected") {
			t.Errorf("window %s lost its connection:\n%s", name, log)
		}
	}
}

func testPlayground(t *testing.T, browser *harness.Browser, node *harness.Node) {
	const room = "Café #1?"
	tab := browser.OpenWindow(t, consoleURL(node, "play"))
	tab.WaitText("#player-1 .log", "Joined lobby.")
	tab.Submit("[name=room]", strings.Repeat("x", 65))
	tab.WaitText("#player-1 .bad", "1 to 64 bytes")
	tab.Submit("[name=room]", room)
	tab.WaitText("#player-1 .log", "Joined "+room)
	tab.Click("#player-2 button", "Join")
	tab.WaitText("#player-2 .log", "Joined")

	tab.Click("#player-1 button", "Drop connection")
	tab.Submit("#player-1 input", markup)
	tab.WaitText("#player-1 .log", "Reconnected.")
	tab.WaitText("#player-2 .received", markup)
	tab.Click("#player-2 button", "Leave")
	tab.WaitText("#player-2 .status", "not joined")

	for _, language := range []string{"JavaScript", "Go", "GDScript", "C#"} {
		tab.Click("nav button", language)
		tab.WaitText("button[aria-current]", language)
		for _, want := range []string{room, harness.DevApp.ID, node.Client} {
			tab.WaitText("pre", want)
		}
	}
	checkFitsPhone(tab)
}

func testPlaygroundRequest(t *testing.T, browser *harness.Browser, node *harness.Node) {
	tab := browser.OpenWindow(t, consoleURL(node, "play"))
	tab.Submit("#request [name=path]", "score")
	tab.WaitText("#request .note", "Status 200")
	tab.WaitText("#request .received", "GET /score")
	tab.WaitUntil(`$("#request select").value = "POST"`)
	tab.Submit("#request [name=body]", markup)
	tab.WaitText("#request .received", "POST /score "+markup)
	checkFitsPhone(tab)

	browser.OpenWindow(t, consoleURL(node, "usage")).WaitText(".legend", "2xx")
}

func testPlaygroundWithRoomHosts(t *testing.T, browser *harness.Browser) {
	node := harness.NewLocalDev(t, "--room", "host").Start()
	(&fixture{t: t, nodes: harness.Cluster{node}}).startEchoBackend()
	tab := browser.OpenWindow(t, consoleURL(node, "play"))
	tab.WaitText("#player-1 .log", "Joined lobby.")
	tab.Submit("[name=room]", "No Label")
	tab.WaitText("#player-1 .log", "Joined No Label")
	tab.Submit("#request [name=path]", "score")
	tab.WaitText("#request .received", "GET /score")
}
