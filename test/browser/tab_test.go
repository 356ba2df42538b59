//go:build e2e

package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// tabPage joins the room that its path names, on the transport of the same name.
const tabPage = `<body><script type="module">
	import { connect } from "http://%[1]s/trunkline.js";
	const name = location.pathname.slice(1);
	globalThis.room = connect({ nodes: "http://%[1]s", app: %q, room: name, remember: true, unreliable: name === "webtransport" });
	await room.ready;
	addEventListener("pagehide", () => room.send("goodbye"));
</script>`

// Rule 7.8: A closed browser tab leaves its room on both transports, after its last message.
func TestClosedTabLeavesCleanly(t *testing.T) {
	testenv.CountsMessages(t)
	node, browser := harness.NewLocalDev(t).Start(), harness.StartBrowser(t)
	var handled eventlog.Log[string]
	harness.DevApp.StartBackend(t, sdk.Handlers{
		Message: func(_ *sdk.Room, _ *sdk.Session, data []byte) { handled.Add(string(data)) },
		Leave:   func(*sdk.Room, *sdk.Session) { handled.Add("left") },
	}, node.Tunnel)
	pages := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, tabPage, node.Client, harness.DevApp.ID)
	}))
	defer pages.Close()
	users := map[string]bool{}
	for _, transport := range []string{"websocket", "webtransport"} {
		from, tab := len(handled.All()), browser.OpenTab(t, pages.URL+"/"+transport)
		tab.WaitUntil(`room.transport === "` + transport + `"`)
		users[tab.WaitUntil("room.user")] = true
		tab.Call("Page.close", harness.Params{}, nil)

		var list admin.DisconnectList
		harness.WaitFor(t, "the session to end", func() bool {
			list, _ = node.AdminAPI().Disconnects(t.Context(), admin.Filter{App: harness.DevApp.ID, Room: transport})
			return len(list.Disconnects) > 0
		})
		if d := list.Disconnects[0]; d.Code != 1001 || d.Fault != "none" {
			t.Errorf("%s: the node recorded %+v, want a client that left", transport, d)
		}
		_, _, err := handled.Wait(harness.Context(t), from, func(event string) bool { return event == "left" })
		harness.Check(t, err)
		if got := handled.All()[from:]; !slices.Equal(got, []string{"goodbye", "left"}) {
			t.Errorf("%s: the backend handled %q", transport, got)
		}
	}
	if len(users) != 1 {
		t.Errorf("the tabs remembered the users %v, want one", users)
	}
}
