//go:build e2e

package browser

import (
	"net/url"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// latinReadsLeftToRight is true if every pair of neighbouring Latin letters on a line is drawn from left to right.
const latinReadsLeftToRight = `(() => {
	const range = new Range(), walk = document.createTreeWalker($("main"), NodeFilter.SHOW_TEXT);
	const box = (i) => (range.setStart(walk.currentNode, i), range.setEnd(walk.currentNode, i + 1), range.getBoundingClientRect());
	while (walk.nextNode()) {
		for (const { index } of walk.currentNode.data.matchAll(/[a-z]{2}/g)) {
			if (box(index).y === box(index + 1).y && box(index).x > box(index + 1).x) return false;
		}
	}
	return true;
})()`

func testAwkwardNames(t *testing.T, browser *harness.Browser, node *harness.Node) {
	const user = "traveller"
	token, err := sdk.IssueToken(sdk.Secret(harness.DevApp.Secret), sdk.UserToken{User: user, Name: "\u202eAnn"})
	harness.Check(t, err)
	for _, room := range []string{"\u202eroom", "\u2069\u202e\u2067room", "שלום עולם", "..", "/"} {
		client := harness.DevApp.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: room, Token: token})
		harness.WaitNext(t, "the client to join", &client.Connects)
	}
	tab := browser.OpenWindow(t, consoleURL(node, "people?user="+user))
	tab.WaitUntil(`$$("[data-kind=joined]").length === 5 && $("main").textContent.includes("room \u202eroom at node")`)
	tab.WaitUntil(latinReadsLeftToRight)
	tab.WaitUntil(`$("[data-kind=joined] .phrase").textContent === "שלום עולם"`)
	for _, room := range []string{"..", "/"} {
		browser.OpenWindow(t, consoleURL(node, "room?room="+url.QueryEscape(room))).WaitText("[data-heading=Name]", user)
	}
}
