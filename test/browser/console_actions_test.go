//go:build e2e

package browser

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// movableEcho is a backend whose rooms can move.
var movableEcho = sdk.Handlers{
	Save:    func(*sdk.Room) ([]byte, error) { return []byte("state"), nil },
	Message: func(r *sdk.Room, _ *sdk.Session, data []byte) { _ = r.Broadcast(data) },
}

func TestConsoleActions(t *testing.T) {
	browser := harness.StartBrowser(t)
	t.Run("move", func(t *testing.T) { testMoveRoom(t, browser) })
	t.Run("drain a backend", func(t *testing.T) { testDrainBackend(t, browser) })
	t.Run("drain that leaves a room", func(t *testing.T) { testDrainThatLeavesARoom(t, browser) })
	t.Run("drain a node", func(t *testing.T) { testDrainNode(t, browser) })
	t.Run("ban and unban", func(t *testing.T) { testBanAndUnban(t, browser) })
	t.Run("ban without events", func(t *testing.T) { testBanWithoutEvents(t, browser) })
	t.Run("limited logins", func(t *testing.T) { testLimitedLogins(t, browser) })
}

// joinAs connects a user whose ID is "id-" and the name.
func joinAs(t *testing.T, node *harness.Node, app harness.App, name, room string) *harness.Client {
	t.Helper()
	token, err := sdk.IssueToken(sdk.Secret(app.Secret), sdk.UserToken{User: "id-" + name, Name: name})
	harness.Check(t, err)
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: room, Token: token})
	harness.WaitNext(t, "the client to join", &client.Connects)
	return client
}

// openAsOperator logs a private window in with the link of `trunkline console`, and opens a page.
func openAsOperator(t *testing.T, browser *harness.Browser, node *harness.Node, hash string) *harness.Tab {
	t.Helper()
	code, err := node.AdminAPI().CreateLoginCode(t.Context())
	harness.Check(t, err)
	return openLink(t, browser, consoleURL(node, "once="+code.Code), hash)
}

func openLink(t *testing.T, browser *harness.Browser, link, hash string) *harness.Tab {
	t.Helper()
	tab := browser.OpenPrivateWindow(t, link)
	tab.WaitText("header button", "Log out")
	goTo(tab, hash)
	return tab
}

func goTo(tab *harness.Tab, hash string) { tab.WaitUntil(fmt.Sprintf(`location.hash = %q`, "#"+hash)) }

// checkAsksFirst clicks a button and declines its question, which must contain want. The page must then have sent no write.
func checkAsksFirst(t *testing.T, tab *harness.Tab, selector, label, want string) {
	t.Helper()
	tab.WaitUntil(`globalThis.spy = { confirm, fetch, question: "", writes: 0 },
		globalThis.confirm = (text) => void (spy.question = text),
		globalThis.fetch = (url, options) => (spy.writes += options.method !== "GET", spy.fetch.call(window, url, options))`)
	tab.Click(selector, label)
	question := tab.WaitUntil(`spy.question.replace(/[\u2068\u2069]/g, "")`)
	writes := tab.WaitUntil(`globalThis.confirm = spy.confirm, globalThis.fetch = spy.fetch, String(spy.writes)`)
	if !strings.Contains(question, want) || writes != "0" {
		t.Errorf("%s asked %q and sent %s writes, want %q and none", label, question, writes, want)
	}
}

func choose(tab *harness.Tab, name, option string) {
	tab.WaitUntil(fmt.Sprintf(`$$("[name=%s] option").find(({ text }) => text === %q).selected = true`, name, option))
}

// addBackend starts a backend of the dev app, and returns its name.
func addBackend(t *testing.T, node *harness.Node, handlers sdk.Handlers) (name string) {
	before := node.Backends(harness.DevApp)
	harness.DevApp.StartBackend(t, handlers, node.Tunnel)
	harness.WaitFor(t, "the backend", func() bool {
		for name = range node.Backends(harness.DevApp) {
			if _, isOld := before[name]; !isOld {
				return true
			}
		}
		return false
	})
	return name
}

func checkStayedConnected(t *testing.T, client *harness.Client) {
	t.Helper()
	client.SendText(t, "still here")
	harness.WaitNext(t, "the echo", &client.Messages)
	if connects := len(client.Connects.All()); connects != 1 {
		t.Errorf("the client connected %d times, want once", connects)
	}
}

func testMoveRoom(t *testing.T, browser *harness.Browser) {
	const room = "a/b " + markup
	node := harness.NewServe(t).Start()
	first := addBackend(t, node, movableEcho)
	client := joinAs(t, node, harness.DevApp, "Ann", room)
	tab := openAsOperator(t, browser, node, "room?room="+url.QueryEscape(room))

	tab.AllowFailedRequests = true
	tab.Click("form button", "Move")
	tab.WaitText(".alert", "move room")

	addBackend(t, node, movableEcho)
	third := addBackend(t, node, movableEcho)
	choose(tab, "to", third)
	checkAsksFirst(t, tab, "form button", "Move", "Move "+room+" from "+first+" to "+third+"?")
	tab.Click("form button", "Move")
	tab.WaitText(".notice", "Moved "+room+" from "+first+" to "+third+".")
	tab.WaitText("p.muted", "on backend "+third)
	checkStayedConnected(t, client)
	checkFitsPhone(tab)
}

func testDrainBackend(t *testing.T, browser *harness.Browser) {
	node, app := harness.NewServe(t).Start(), harness.DevApp
	first := addBackend(t, node, movableEcho)
	var clients []*harness.Client
	for i := range 7 {
		clients = append(clients, joinAs(t, node, app, "Ann", fmt.Sprint("table ", i)))
	}
	tab := openAsOperator(t, browser, node, "backend?backend="+first)

	tab.AllowFailedRequests = true
	tab.Click("td button", "Drain")
	tab.WaitText(".alert", "drain backend") // there is no other

	second := addBackend(t, node, movableEcho)
	checkAsksFirst(t, tab, "td button", "Drain", "Drain backend "+first+"?")
	tab.Click("td button", "Drain")
	tab.WaitText(".notice", "Drained backend "+first)
	tab.WaitText("[data-heading=Status]", "draining")
	if backends := node.Backends(app); !backends[first].Draining || backends[second].Rooms != len(clients) {
		t.Errorf("after the drain, the backends are %+v", backends)
	}
	for _, client := range clients {
		checkStayedConnected(t, client)
	}

	checkAsksFirst(t, tab, "td button", "Cancel drain", "Cancel the drain of backend "+first+"?")
	tab.Click("td button", "Cancel drain")
	tab.WaitText("[data-heading=Status]", "attached")

	// A cancellation also stops the moves that have not begun.
	goTo(tab, "backend?backend="+second)
	tab.WaitText("h1", second)
	tab.WaitUntil(`globalThis.moves = 0, globalThis.original = fetch, globalThis.gate = new Promise((resolve) => globalThis.resume = resolve),
		globalThis.fetch = async (url, options) => (url.includes("/move") && (moves++, await gate), original.call(window, url, options))`)
	tab.Click("td button", "Drain")
	tab.WaitUntil(`moves === 3`)
	tab.Click("td button", "Cancel drain")
	tab.WaitText(".banners", "canceling")
	tab.WaitUntil(`resume(), true`)
	tab.WaitText(".notice", "Canceled the drain of backend "+second)
	if backend := node.Backends(app)[second]; backend.Draining || backend.Rooms != len(clients)-3 {
		t.Errorf("after the cancellation, the backend is %+v", backend)
	}
	checkFitsPhone(tab)
}

func testDrainThatLeavesARoom(t *testing.T, browser *harness.Browser) {
	node, withoutSave := harness.NewLocalDev(t).Start(), sdk.Handlers{Message: movableEcho.Message}
	first := addBackend(t, node, withoutSave)
	client := joinAs(t, node, harness.DevApp, "Ann", "lobby")
	addBackend(t, node, withoutSave)

	tab := browser.OpenWindow(t, consoleURL(node, "backend?backend="+first))
	tab.AllowFailedRequests = true
	tab.Click("td button", "Drain")
	tab.WaitText(".alert", `1 room did not move; first error: move room "lobby"`)
	tab.WaitText("td button", "Drain the rest")
	tab.WaitUntil(`!$(".notice")`)
	checkStayedConnected(t, client)
}

// This is the README's cluster. Its playground's player and its backend must both leave a draining node.
func testDrainNode(t *testing.T, browser *harness.Browser) {
	node := startDevCluster(t, "--nodes=3", "--rtt=us,eu")
	harness.DevApp.StartBackend(t, movableEcho, node.Tunnel)
	harness.WaitFor(t, "the other nodes' URLs", func() bool {
		viewer, _ := node.AdminAPI().Viewer(t.Context())
		return len(viewer.PeerURLs) == 2
	})
	play := browser.OpenWindow(t, consoleURL(node, "play"))
	play.AllowFailedRequests = true // the drained node rejects a reconnect
	play.WaitText("#player-1 .log", "Joined lobby.")

	tab := browser.OpenWindow(t, consoleURL(node, "cluster"))
	const row = "tbody tr:first-child "
	checkAsksFirst(t, tab, row+"button", "Drain", "Drain node dev-1?")
	tab.Click(row+"button", "Drain")
	tab.WaitText(".notice", "Drained node dev-1.")
	tab.WaitText(row+"[data-heading=Status]", "draining")
	checkFitsPhone(tab)
	play.Submit("#player-1 input", "after the drain")
	play.WaitText("#player-1 .received", "after the drain")

	tab.Click("nav a", "Overview")
	tab.WaitText(".events", "Node dev-1 is draining.")
	tab.Click("nav a", "Cluster")
	tab.Click(row+"button", "Cancel drain")
	tab.WaitText(".notice", "Canceled the drain of node dev-1.")
	if node.Status().Draining {
		t.Error("the node is still draining")
	}
}

func testBanAndUnban(t *testing.T, browser *harness.Browser) {
	const name, reason = "Ann & " + markup, "cheating " + markup
	node, app := harness.NewServe(t).Start(), harness.DevApp
	addBackend(t, node, movableEcho)
	joinAs(t, node, app, name, "lobby")
	bystander := joinAs(t, node, app, "Bob", "lobby")

	tab := openAsOperator(t, browser, node, "people")
	tab.Click("td a", name)
	tab.WaitText(".ban", "Not banned")
	tab.WaitUntil(`!$(".ban form").checkValidity()`) // a ban has no default duration
	choose(tab, "duration", "for 7 days")
	checkAsksFirst(t, tab, ".ban button", "Ban", "Ban "+name+" (id-"+name+") in app ")
	checkFitsPhone(tab)
	tab.Submit("[name=reason]", reason)
	tab.WaitText(".ban", reason)
	tab.WaitUntil(`Math.round((Date.parse($(".ban time").dateTime) - Date.now()) / 3_600_000) === 7 * 24`)
	tab.WaitText(".story", reason)
	checkStayedConnected(t, bystander)

	// A user without events is listed too.
	_, err := node.AdminAPI().BanUser(t.Context(), app.ID, admin.BanRequest{User: "long gone", DurationSeconds: 3600})
	harness.Check(t, err)
	tab.Click("nav a", "People")
	tab.WaitText("tr:has([data-heading=Ban] .bad)", name)
	tab.Submit("[name=user]", "long gone")
	checkAsksFirst(t, tab, ".ban button", "Unban", "Unban long gone")
	tab.Click(".ban button", "Unban")
	tab.WaitText(".notice", "Unbanned long gone.")

	// A link to that user must not lead to a player who has chosen the ID as a name.
	joinAs(t, node, app, "long gone", "lobby")
	goTo(tab, "people?user=id-long+gone")
	tab.WaitText(".story", "Joined")
	goTo(tab, "people?user=long+gone&app="+app.ID)
	tab.WaitUntil(`$("h1").textContent === "long gone" && $(".ban")`)

	tab.Click("nav a", "People")
	tab.WaitUntil(`$$(".bans tbody tr").length === 1 && !$("main img")`)
	tab.Click(".bans button", "Unban")
	tab.WaitUntil(`!$(".bans") && !$("[data-heading=Ban]")`)
	joinAs(t, node, app, name, "lobby")
}

func testBanWithoutEvents(t *testing.T, browser *harness.Browser) {
	node := harness.NewLocalDev(t, "--usage=off").Start()
	addBackend(t, node, movableEcho)
	joinAs(t, node, harness.DevApp, "Ann", "lobby")

	tab := browser.OpenWindow(t, "about:blank")
	tab.AllowFailedRequests = true
	tab.Call("Page.navigate", harness.Params{"url": consoleURL(node, "room?room=lobby")}, nil)
	tab.Click("td a", "Ann")
	choose(tab, "duration", "for 100 years")
	tab.Click(".ban button", "Ban")
	tab.WaitText(".ban", "Banned until")
}

// A share link gets no action, and an app's secret cannot move or drain. The node rejects what the page does not offer.
func testLimitedLogins(t *testing.T, browser *harness.Browser) {
	node, app := harness.NewServe(t).Start(), harness.DevApp
	backend := addBackend(t, node, movableEcho)
	joinAs(t, node, app, "Ann", "lobby")
	_, err := node.AdminAPI().BanUser(t.Context(), app.ID, admin.BanRequest{User: "bob", DurationSeconds: 3600})
	harness.Check(t, err)
	share, err := node.AdminAPI().ShareApp(t.Context(), app.ID, admin.ShareRequest{DurationSeconds: 3600})
	harness.Check(t, err)

	checkOffers := func(tab *harness.Tab, want string) {
		t.Helper()
		var labels []string
		for _, page := range [][2]string{
			{"room?room=lobby", "Ann"},
			{"backends", "attached"},
			{"people", "Banned users"},
			{"backend?backend=" + backend, "attached"},
			{"people?user=bob", "Banned until"},
			{"people?user=Ann", "Not banned"},
		} {
			goTo(tab, page[0])
			tab.WaitText("main", page[1])
			offered := tab.WaitUntil(`" " + $$("main button").flatMap(({ textContent }) => textContent.match(/^(Move|Drain|Ban|Unban)/g) ?? []).join(" ")`)
			labels = append(labels, strings.Fields(offered)...)
		}
		if got := strings.Join(labels, " "); got != want {
			t.Errorf("the pages offer %q, want %q", got, want)
		}
	}
	checkRejects := func(tab *harness.Tab, requests ...string) {
		t.Helper()
		tab.AllowFailedRequests = true
		for _, request := range requests {
			method, path, _ := strings.Cut(request, " ")
			tab.WaitUntil(fmt.Sprintf(`globalThis.result = 0, fetch("v1/%s", { method: %q }).then(({ status }) => result = status)`, path, method))
			if status := tab.WaitUntil("result"); status != "403" {
				t.Errorf("%s: status %s, want 403", request, status)
			}
		}
	}
	forOperators := []string{"POST rooms/lobby/move", "POST drain", "POST members/" + node.Status().NodeID + "/drain"}

	guest := openLink(t, browser, consoleURL(node, "share="+share.Token), "")
	checkOffers(guest, "")
	checkRejects(guest, forOperators...)
	checkRejects(guest, "POST rooms/lobby/inspect", "POST apps/"+app.ID+"/bans", "DELETE apps/"+app.ID+"/bans?user=bob")

	code, err := node.AdminAPI().WithToken(wire.Secret(app.Secret)).CreateLoginCode(t.Context())
	harness.Check(t, err)
	developer := openLink(t, browser, consoleURL(node, "once="+code.Code), "")
	checkOffers(developer, "Unban Unban Ban")
	checkRejects(developer, forOperators...)

	checkOffers(openAsOperator(t, browser, node, ""), "Move Drain Unban Drain Unban Ban")
}
