//go:build e2e

package browser

import (
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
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
	tab.WaitText(".problem", `1 room is failing in "load".`)
	tab.WaitText(".problem a", room)
	tab.WaitText(".problem code", "trunkline rooms why ")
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

// The overview shows the node's judgment, and is never green while an app has no backend, even if that app has no rooms.
func testAppWithoutBackend(t *testing.T, browser *harness.Browser) {
	node, shop, arcade := harness.NewServe(t).Start(), harness.NewApp("shop"), harness.NewApp("arcade")
	for _, app := range []harness.App{shop, arcade} {
		_, err := node.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: app.Secret, Settings: admin.Settings{Name: app.Name}})
		harness.Check(t, err)
	}
	shop.StartBackend(t, sdk.Handlers{}, node.Tunnel)
	backend := arcade.StartBackend(t, sdk.Handlers{}, node.Tunnel)
	tab := openAsOperator(t, browser, node, "overview")
	tab.WaitText(".problems .good", "Players can play")
	tab.WaitUntil(`new MutationObserver(() => {
		globalThis.wasWrong ||= document.querySelectorAll(".backend").length === 1 && document.querySelector(".problems .good");
	}).observe(document.body, { childList: true, subtree: true }), true`)

	backend.Stop()
	tab.WaitText(".problem", "App arcade: Players cannot play.")
	health, err := node.AdminAPI().Problems(t.Context(), arcade.ID)
	harness.Check(t, err)
	for _, problem := range health[0].Problems {
		tab.WaitText(".problem", problem.Message)
		tab.WaitText(".problem code", problem.Next)
		tab.WaitText(".problem code", problem.NextInProject)
	}
	tab.WaitText("header a.bad", "Players cannot play")
	if health[0].Playable || tab.WaitUntil(`String(Boolean(globalThis.wasWrong))`) != "false" {
		t.Errorf("the node judges %+v, or the overview was green without the backend", health[0])
	}
	checkFitsPhone(tab)

	restarted := arcade.StartBackend(t, sdk.Handlers{}, node.Tunnel)
	tab.WaitUntil(`$(".problems .good") && !$("header .bad")`)
	restarted.Stop()
	tab.WaitText(".problem", "App arcade")
	harness.Check(t, node.AdminAPI().DeleteApp(t.Context(), arcade.ID))
	tab.WaitText(".problems .good", "Players can play")
}
