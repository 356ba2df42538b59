//go:build e2e

package browser

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// markup must appear as text wherever the console shows it.
const markup = "<img src=x>"

func consoleURL(node *harness.Node, hash string) string { return "http://" + node.Admin + "/#" + hash }

func checkFitsPhone(tab *harness.Tab) {
	tab.Call("Emulation.setDeviceMetricsOverride", harness.Params{"width": 360, "height": 740, "deviceScaleFactor": 1, "mobile": true}, nil)
	tab.WaitUntil(`innerWidth === 360 && document.documentElement.scrollWidth <= 360`)
}

// Every subtest also fails if a page logs an error, such as a violation of the content security policy.
func TestConsole(t *testing.T) {
	browser, node := harness.StartBrowser(t), harness.NewLocalDev(t).Start()
	t.Run("no backend", func(t *testing.T) {
		browser.OpenWindow(t, consoleURL(node, "play")).WaitText("main", "trunkline new my-game")
	})
	(&fixture{t: t, nodes: harness.Cluster{node}}).startEchoBackend()
	t.Run("playground", func(t *testing.T) { testPlayground(t, browser, node) })
	t.Run("request", func(t *testing.T) { testPlaygroundRequest(t, browser, node) })
	t.Run("rooms with hosts", func(t *testing.T) { testPlaygroundWithRoomHosts(t, browser) })
	t.Run("bad network", func(t *testing.T) { testBadNetwork(t, browser) })
	t.Run("room and disconnects", func(t *testing.T) { testRoomAndDisconnects(t, browser, node) })
	t.Run("names with a direction or dots", func(t *testing.T) { testAwkwardNames(t, browser, node) })
	t.Run("alarm", func(t *testing.T) { testAlarmOfARoom(t, browser) })
	t.Run("failed handler and gone backend", func(t *testing.T) { testFailedHandlerAndGoneBackend(t, browser) })
	t.Run("failing room and orderly stop", func(t *testing.T) { testFailingRoomAndOrderlyStop(t, browser) })
	t.Run("one of two apps without a backend", func(t *testing.T) { testAppWithoutBackend(t, browser) })
	t.Run("ticks and errors", func(t *testing.T) { testTicksAndErrors(t, browser) })
	t.Run("eight tabs", func(t *testing.T) { testEightTabs(t, browser, node) })
	t.Run("overview and dev actions", func(t *testing.T) { testOverviewWithBots(t, browser) })
	t.Run("login and restart", func(t *testing.T) { testLoginAndRestart(t, browser) })
	t.Run("share link", func(t *testing.T) { testShareLink(t, browser) })
}

func testRoomAndDisconnects(t *testing.T, browser *harness.Browser, node *harness.Node) {
	const room = "a/b " + markup
	for _, name := range []string{markup, "Cleo"} {
		token, err := sdk.IssueToken(sdk.Secret(harness.DevApp.Secret), sdk.UserToken{User: "id of " + name, Name: name})
		harness.Check(t, err)
		client := harness.DevApp.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: room, Token: token})
		harness.WaitNext(t, "the client to join", &client.Connects)
	}
	tab := browser.OpenWindow(t, consoleURL(node, ""))
	tab.WaitText(".room-tiles a", room+" 2")
	tab.WaitUntil(`!$(".backend button")`) // dev actions need --bots
	tab.WaitText(".problems .good", "Players can play")
	tab.WaitText(".figure", "Messages a second")
	tab.WaitText("h2", "Traffic · per minute")
	tab.WaitUntil(`!$(".map")`)
	tab.Click("nav a", "Rooms")
	tab.WaitText("[data-heading=Status]", "running")
	tab.WaitText("td a", room)
	checkFitsPhone(tab)
	tab.Click("td a", room)
	tab.WaitText("h1", room)
	for heading, want := range map[string]string{"Name": markup, "Node": node.Status().NodeID, "Transport": "websocket", "Round trip": " ms"} {
		tab.WaitText("tr:first-child [data-heading='"+heading+"']", want)
	}
	checkFitsPhone(tab)

	tab.Click("td button", "Disconnect")
	tab.WaitUntil(`$$("tbody tr").length === 1`)
	tab.Click("button", "Close this room")
	tab.WaitText("[data-heading=Code]", "4405")
	tab.Submit("[name=user]", markup)
	tab.WaitUntil(`$$("tbody tr").length === 1`)
	for heading, want := range map[string]string{"User": markup, "Room": room, "Code": "4404", "Reason": "operator", "Whose fault": "operator"} {
		tab.WaitText("[data-heading='"+heading+"']", want)
	}
	checkFitsPhone(tab)
}

func testAlarmOfARoom(t *testing.T, browser *harness.Browser) {
	node, app := harness.NewLocalDev(t).Start(), harness.DevApp
	cfg := sdk.BackendConfig{
		Addrs: []string{node.Tunnel}, Plain: true, Secret: sdk.Secret(app.Secret), Store: store.Dir(t.TempDir()), ReleaseAfter: time.Second,
	}
	backend, err := sdk.NewBackend(cfg, sdk.Handlers{
		Load:  func(r *sdk.Room) error { return r.SetAlarm(time.Date(2100, 6, 1, 0, 0, 0, 0, time.UTC)) },
		Save:  func(*sdk.Room) ([]byte, error) { return []byte("content"), nil },
		Alarm: func(*sdk.Room, sdk.AlarmInfo) error { return nil },
	})
	harness.Check(t, err)
	ended := make(chan error, 1)
	go func() { ended <- backend.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	harness.WaitFor(t, "the backend", func() bool { return len(node.Backends(app)) == 1 })
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "auction", Token: app.IssueToken(t, node, "ann")})
	harness.WaitNext(t, "the client to join", &client.Connects)

	const showsAlarm = `$("p.muted time")?.dateTime === "2100-06-01T00:00:00.000Z"`
	tab := browser.OpenWindow(t, consoleURL(node, "room?room=auction"))
	tab.WaitText(".figure", "Players1")
	tab.WaitText(".figure", "no game loop")
	tab.WaitUntil(showsAlarm)
	tab.Click("td button", "Disconnect")
	tab.WaitText("p.muted", "This room is resting")
	tab.WaitUntil(showsAlarm)
}

func testFailedHandlerAndGoneBackend(t *testing.T, browser *harness.Browser) {
	node, app := harness.NewLocalDev(t).Start(), harness.DevApp
	backend := app.StartBackend(t, sdk.Handlers{
		Message: func(*sdk.Room, *sdk.Session, []byte) { panic("secret-move") },
		Error:   func(*sdk.Room, sdk.Failure) sdk.Recovery { return sdk.Reload },
	}, node.Tunnel)
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "duel", Token: app.IssueToken(t, node, "ann")})
	client.SendText(t, "secret-move")

	tab := browser.OpenWindow(t, consoleURL(node, "room?room=duel"))
	tab.WaitText("p.bad", `The handler "message" of this room failed on backend`)
	tab.WaitText("li", `: the handler "message" failed.`)
	tab.WaitText(".errors [data-heading=Outcome]", "unloaded")
	tab.WaitText("p.muted", "on backend")
	tab.WaitUntil(`!/secret-move|released the room|is gone/.test(document.body.textContent)`)

	backend.Stop()
	tab.WaitText("p.bad", "is gone")
	tab.Click("nav a", "Rooms")
	tab.WaitText("[data-heading=Status]", "backend gone")
	checkFitsPhone(tab)
	tab.Click("nav a", "Overview")
	tab.WaitText(".room-tiles a", "backend gone")
	for _, problem := range []string{"Players cannot play. No backend is connected.", `Room duel: the handler "message" failed`} {
		tab.WaitText(".problems p", problem)
	}
	checkFitsPhone(tab)
}

func testTicksAndErrors(t *testing.T, browser *harness.Browser) {
	node, app := harness.NewLocalDev(t).Start(), harness.DevApp
	var hang sync.Mutex
	mayHang := func() {
		hang.Lock()
		defer hang.Unlock()
	}
	app.StartBackend(t, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			mayHang()
			r.Every(200*time.Millisecond, func(time.Duration) { mayHang() })
			return nil
		},
		Message: func(*sdk.Room, *sdk.Session, []byte) { panic("secret-move") },
		Error:   func(*sdk.Room, sdk.Failure) sdk.Recovery { return sdk.Continue },
	}, node.Tunnel)
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "duel", Token: app.IssueToken(t, node, "ann")})
	harness.WaitNext(t, "the client to join", &client.Connects)
	tab := browser.OpenWindow(t, consoleURL(node, "room?room=duel"))
	const rate = `$$(".figure strong")[1]`
	tab.WaitText(".figure", "the room asks for 5")
	tab.WaitUntil(`Math.round(` + rate + `.textContent) === 5 && !$(".errors")`)

	client.SendText(t, "secret-move")
	client.SendText(t, "secret-move")
	tab.WaitText(".figure", "2 survived")
	tab.WaitText(".errors [data-heading=Handler]", "message")
	tab.WaitUntil(`!document.body.textContent.includes("secret-move")`)
	checkFitsPhone(tab)
	why, err := node.CLI("rooms", "why", "duel", "--admin", node.Admin)
	harness.Check(t, err)
	for _, want := range []string{"with an interval of 200.0 ms", `loaded: 2. The last was in its handler "message"`} {
		if !strings.Contains(string(why), want) {
			t.Errorf("'rooms why' lacks %q:\n%s", want, why)
		}
	}

	hang.Lock()
	defer hang.Unlock()
	tab.WaitUntil(rate + `.matches(".bad")`)
	app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "late", Token: app.IssueToken(t, node, "bob")})
	tab.Click("nav a", "Overview")
	tab.Click(".room-tiles a.bad", "late 1 waiting")
	tab.WaitText("p.bad", "This room is waiting: the backend is loading the room.")
}

// Chromium allows six connections per host, so the seventh tab loads only if hidden tabs close their streams.
func testEightTabs(t *testing.T, browser *harness.Browser, node *harness.Node) {
	var tabs []*harness.Tab
	for range 8 {
		tab := browser.OpenTab(t, consoleURL(node, "rooms"))
		tab.WaitText("header", "1 node")
		tabs = append(tabs, tab)
	}
	tabs[0].WaitUntil(`document.hidden`)
	token := harness.DevApp.IssueToken(t, node, "latecomer")
	harness.DevApp.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "opened meanwhile", Token: token})
	tabs[0].Call("Page.bringToFront", harness.Params{}, nil)
	tabs[0].WaitText("td a", "opened meanwhile")
}

// startDevCluster starts `trunkline dev` with flags that give it several nodes, and returns the first.
func startDevCluster(t *testing.T, flags ...string) *harness.Node {
	node := harness.NewLocalDev(t, append(testnet.FixedPortFlags(t), flags...)...)
	node.Args = slices.DeleteFunc(node.Args, func(arg string) bool { return arg == "--bind-addr" || arg == node.IP })
	return node.Start()
}

func testOverviewWithBots(t *testing.T, browser *harness.Browser) {
	node := startDevCluster(t, "--nodes=2", "--rtt=us,eu", "--bots=8")
	tab := browser.OpenWindow(t, consoleURL(node, ""))
	tab.WaitText("header", "2 nodes")
	tab.WaitText(".map text", "dev-2")
	tab.WaitUntil(`$$(".figure strong").slice(0, 4).every((figure) => parseInt(figure.textContent) > 0)`)
	tab.WaitUntil(`$(".chart .color-0").points.length > 1`)
	tab.WaitText(".room-tiles a", "arena-1")

	tab.WaitText(".map .link:not(.bad)", "dev-1 – dev-2")
	tab.Click("button", "Cut this link")
	tab.WaitText(".map .link.bad", "dev-1 – dev-2")
	tab.Click(".backend:has(a) button", "Stop this backend")
	tab.WaitText(".events .bad", "The link between dev-1 and dev-2")
	tab.WaitUntil(`$$(".events li > span:not(.bad)").some(({ textContent }) => /Backend bot-backend-\d has stopped/.test(textContent))`)

	checkFitsPhone(tab)
	for scheme, color := range map[string]string{"light": "rgb(246, 245, 242)", "dark": "rgb(13, 16, 20)"} {
		features := []harness.Params{{"name": "prefers-color-scheme", "value": scheme}}
		tab.Call("Emulation.setEmulatedMedia", harness.Params{"features": features}, nil)
		tab.WaitUntil(`getComputedStyle(document.body).backgroundColor === "` + color + `"`)
	}
}

func testLoginAndRestart(t *testing.T, browser *harness.Browser) {
	tokenFile := filepath.Join(t.TempDir(), "admin-token")
	harness.Check(t, os.WriteFile(tokenFile, []byte(strings.Repeat("0123456789abcdef", 2)), 0o600))
	node := harness.NewServe(t, "--admin-token-file", tokenFile).Start()
	shop, arcade := harness.NewApp("shop"), harness.NewApp("arcade")
	shop.StartBackend(t, sdk.Handlers{}, node.Tunnel)
	arcade.StartBackend(t, sdk.Handlers{}, node.Tunnel)
	link, err := node.CLI("console", "--admin", "http://"+node.Admin, "--admin-token-file", tokenFile)
	harness.Check(t, err)

	tab := browser.OpenWindow(t, strings.TrimSpace(string(link)))
	tab.WaitUntil(`$$(".backend").length === 2 && !location.hash`)
	named, err := node.CLI("apps", "create", "chess", "--json", "--admin", node.Admin, "--admin-token-file", tokenFile)
	harness.Check(t, err)
	var chess admin.CreatedApp
	harness.Check(t, json.Unmarshal(named, &chess))
	harness.App{ID: chess.ID, Secret: chess.Secret}.StartBackend(t, sdk.Handlers{}, node.Tunnel)
	tab.WaitText(".backend", "app chess") // the app is newer than the page
	tab.WaitUntil(`$("select").value = "` + arcade.ID + `", $("select").dispatchEvent(new Event("change"))`)
	tab.WaitUntil(`$$(".backend").length === 1 && (globalThis.isOld = true)`)
	tab.Call("Page.reload", harness.Params{}, nil)
	tab.WaitUntil(`!globalThis.isOld && $$(".backend").length === 1 && $("select").value === "` + arcade.ID + `"`)
	tab.AllowFailedRequests = true
	tab.Click("button", "Log out")
	tab.WaitText("h1", "Log in")
	tab.Call("Page.navigate", harness.Params{"url": strings.TrimSpace(string(link))}, nil)
	tab.WaitText(".alert", "already used")
	tab.Submit("[name=appSecret]", "wrong")
	tab.WaitText(".alert", "no app has this secret")
	checkFitsPhone(tab)

	tab.Submit("[name=appSecret]", shop.Secret)
	tab.WaitText("header", "App "+shop.ID[:12])
	tab.WaitUntil(`$$(".backend").length === 1 && !$("select") && !$(".alert")`)
	tab.Click("nav a", "Playground")
	tab.Click("#player-1 button", "Join")
	tab.WaitText(".log", "Joined lobby.")

	node.Kill()
	tab.WaitText("header", "No connection to the node")
	node.Start()
	tab.WaitText("header .good", "1 node")
}
