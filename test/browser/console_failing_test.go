//go:build e2e

package browser

import (
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func testFailingRoomAndOrderlyStop(t *testing.T, browser *harness.Browser) {
	const room = "bag:" + markup
	node, app := harness.NewLocalDev(t).Start(), harness.DevApp
	var isMended atomic.Bool
	backend := app.StartBackend(t, sdk.Handlers{Load: func(*sdk.Room) error {
		if !isMended.Load() {
			panic("a bug")
		}
		return nil
	}}, node.Tunnel)
	app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: room, Token: app.IssueToken(t, node, "ann")})

	tab := browser.OpenWindow(t, consoleURL(node, ""))
	tab.WaitText(".problems p", "Room "+room+": failing, because it cannot be loaded.")
	tab.Click("nav a", "Rooms")
	tab.WaitText("[data-heading=Status] .bad", "failing")
	tab.Click("td a", room)
	tab.WaitText("p.bad", "This room is failing: it cannot be loaded")

	isMended.Store(true)
	tab.WaitText("p.muted .good", "running")
	tab.WaitUntil(`!$("p.bad")`)

	tab.Click("td button", "Disconnect")
	tab.WaitText("p.muted", "Nobody is in this room")
	backend.Stop()
	tab.WaitText("p.muted", "has shut down in order")
	tab.WaitText("h1", room)
	tab.WaitUntil(`!$("p.bad, .dot.bad")`)
	tab.Click("nav a", "Overview")
	tab.WaitText("h2", "Stopped rooms")
	tab.WaitText("main", "has stopped.")
	tab.WaitText(".room-tiles a", room)
	tab.WaitUntil(`!$(".room-tiles .bad") && !/is gone/.test(document.body.textContent)`)
}
