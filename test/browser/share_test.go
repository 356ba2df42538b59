//go:build e2e

package browser

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func testShareLink(t *testing.T, browser *harness.Browser) {
	tokenFile := filepath.Join(t.TempDir(), "admin-token")
	harness.Check(t, os.WriteFile(tokenFile, []byte(strings.Repeat("0123456789abcdef", 2)), 0o600))
	node, app := harness.NewServe(t, "--admin-token-file", tokenFile).Start(), harness.NewApp("shop")
	app.StartBackend(t, sdk.Handlers{}, node.Tunnel)
	token, _ := app.Login(t, node, "Ann")
	harness.WaitNext(t, "the join", &app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "lobby", Token: token}).Connects)
	link, err := node.CLI("apps", "share", app.ID, "--admin", node.Admin, "--admin-token-file", tokenFile)
	harness.Check(t, err)

	tab := browser.OpenWindow(t, strings.TrimSpace(string(link)))
	tab.WaitText("header", "read-only")
	tab.WaitUntil(`!location.hash`)
	tab.Click(".room-tiles a", "lobby")
	tab.WaitText("td", "Ann")
	tab.WaitUntil(`!$("main button.bad") && !$("a[href^='#play']")`)

	tab.AllowFailedRequests = true
	_, err = node.CLI("apps", "unshare", app.ID, "--admin", node.Admin, "--admin-token-file", tokenFile)
	harness.Check(t, err)
	tab.WaitText("h1", "Log in")
	tab.Call("Page.navigate", harness.Params{"url": strings.TrimSpace(string(link))}, nil)
	tab.WaitText(".alert", "ask the operator for a new link")
}
