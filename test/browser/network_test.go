//go:build e2e

package browser

import (
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// The node starts without a bad network, and its player stays connected through all changes.
func testBadNetwork(t *testing.T, browser *harness.Browser) {
	node := harness.NewLocalDev(t).Start()
	(&fixture{t: t, nodes: harness.Cluster{node}}).startEchoBackend()
	player := browser.OpenWindow(t, consoleURL(node, "play"))
	player.WaitText("#player-1 .log", "Joined lobby.")

	tab := browser.OpenWindow(t, consoleURL(node, "overview"))
	tab.WaitUntil(`$("#network [name=jitterMillis]").value = "20", $("#network [name=lossPercent]").value = "2.5"`)
	tab.Submit("#network [name=lagMillis]", "300")
	player.WaitText("header a", "300 ms lag, 20 ms jitter, 2.5% loss")
	want := admin.DevNetwork{LagMillis: 300, JitterMillis: 20, LossPercent: 2.5}
	if got, err := node.AdminAPI().DevNetwork(t.Context()); err != nil || got != want {
		t.Errorf("the node has %+v (%v), want %+v", got, err, want)
	}
	checkFitsPhone(tab)

	room := browser.OpenWindow(t, consoleURL(node, "room?room=lobby"))
	const roundTrip = `parseFloat($("[data-heading='Round trip']").textContent)`
	player.Submit("#player-1 input", "slow")
	player.WaitText("#player-1 .received", "slow")
	room.WaitUntil(roundTrip + " >= 300")

	tab.Click("#network button", "Turn off")
	tab.WaitUntil(`$("#network [name=lagMillis]").value === "0" && !$("header").textContent.includes("Bad network")`)
	player.Submit("#player-1 input", "fast")
	room.WaitUntil(roundTrip + " < 300")
	player.WaitUntil(`$("#player-1 .log").textContent.includes("fast") && !$("#player-1 .log").textContent.includes("Reconnected")`)
}
