//go:build e2e

package browser

import (
	"net/http"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestConsoleLogout(t *testing.T) {
	browser, node := harness.StartBrowser(t), harness.NewServe(t).Start()
	addBackend(t, node, movableEcho)
	t.Run("other windows", func(t *testing.T) { testLogoutEndsOtherWindows(t, browser, node) })
	t.Run("lost cookie", func(t *testing.T) { testUnauthorizedRequestEndsTheStream(t, browser, node) })
	t.Run("no quorum", func(t *testing.T) { testLogoutWithoutQuorum(t, browser) })
}

// openBareStream opens a live stream that the console's scripts know nothing about, so that only the node can end it.
func openBareStream(tab *harness.Tab, node *harness.Node) (waitForEnd func()) {
	bare := tab.OpenSibling("http://" + node.Admin + "/livez")
	bare.AllowFailedRequests = true
	bare.WaitText("body", "ok")
	bare.WaitUntil(`Object.assign(new EventSource("v1/live"), { onmessage: () => globalThis.isOpen = true, onerror: () => globalThis.hasEnded = true })`)
	bare.WaitUntil(`globalThis.isOpen && !globalThis.hasEnded`)
	return func() { bare.WaitUntil(`globalThis.hasEnded`) }
}

func testLogoutEndsOtherWindows(t *testing.T, browser *harness.Browser, node *harness.Node) {
	first, teammate := openAsOperator(t, browser, node, ""), openAsOperator(t, browser, node, "rooms")
	second := first.OpenSibling(consoleURL(node, "play"))
	first.AllowFailedRequests, second.AllowFailedRequests = true, true
	second.Click("#player-1 button", "Join")
	second.WaitText(".log", "Joined lobby.")
	second.Click("nav a", "Rooms")
	second.WaitText("td a", "lobby")
	waitForEnd := openBareStream(first, node)
	var jar struct {
		Cookies []struct{ Name, Value string }
	}
	first.Call("Network.getCookies", harness.Params{}, &jar)
	statusWithCookie := func() int {
		request, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+node.Admin+"/v1/viewer", nil)
		harness.Check(t, err)
		request.AddCookie(&http.Cookie{Name: jar.Cookies[0].Name, Value: jar.Cookies[0].Value})
		response, err := node.HTTPClient().Do(request)
		harness.Check(t, err)
		defer response.Body.Close()
		return response.StatusCode
	}
	before := statusWithCookie()

	first.Click("button", "Log out")
	first.WaitText("h1", "Log in")
	second.WaitText("h1", "Log in")
	waitForEnd()
	harness.WaitFor(t, "the playground's player to leave", func() bool { return node.Status().Sessions == 0 })
	joinAs(t, node, harness.DevApp, "Ann", "after the logout")
	teammate.WaitText("td a", "after the logout")

	teammate.AllowFailedRequests = true
	node.Kill()
	node.Start()
	if after := statusWithCookie(); before != http.StatusOK || after != http.StatusUnauthorized {
		t.Errorf("a copy of the cookie got status %d before the logout, and %d after it and a restart", before, after)
	}
	teammate.WaitText("header .good", "1 node")

	first.Submit("[name=appSecret]", " "+harness.DevApp.Secret+" ")
	first.WaitText("header", "App ")
}

// The node cannot tell that a browser has lost the cookie with which it opened a stream.
func testUnauthorizedRequestEndsTheStream(t *testing.T, browser *harness.Browser, node *harness.Node) {
	tab := openAsOperator(t, browser, node, "disconnects")
	tab.WaitText("h1", "Disconnects")
	tab.AllowFailedRequests = true
	tab.Call("Network.clearBrowserCookies", harness.Params{}, nil)
	tab.WaitText("h1", "Log in")
}

func testLogoutWithoutQuorum(t *testing.T, browser *harness.Browser) {
	nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
	nodes.WaitHealthy()
	tab := openAsOperator(t, browser, nodes[0], "rooms")
	tab.AllowFailedRequests = true
	waitForEnd := openBareStream(tab, nodes[0])
	tab.WaitUntil(`globalThis.alert = (text) => sessionStorage.setItem("shown", text)`)
	nodes[1].Kill()
	nodes[2].Kill()

	tab.Click("button", "Log out")
	tab.WaitText("h1", "Log in")
	tab.WaitUntil(`sessionStorage.getItem("shown").includes("a copy of its cookie may work")`)
	waitForEnd()
}
