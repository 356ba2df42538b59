//go:build e2e

package browser

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// useRoom is a script that loads the host in the variable `host` in each way that a page can, and returns the ways that have worked.
const useRoom = `
	const element = (tag, path) => new Promise((onload, onerror) => {
		const added = Object.assign(document.createElement(tag), { src: host + path, onload: () => onload(added), onerror });
		document.body.append(added);
	});
	const ways = {
		fetch: () => fetch(host + "/try/fetch", { credentials: "include" }).then((response) => response.ok || Promise.reject()),
		post: () => fetch(host + "/try/post", { method: "POST", mode: "no-cors", credentials: "include" }).then((r) => r.ok || Promise.reject()),
		cache: () => fetch(host + "/cached", { cache: "force-cache" }).then((response) => response.ok || Promise.reject()),
		script: () => element("script", "/try/script"),
		frame: () => element("iframe", "/try/frame").then((frame) => frame.contentDocument.body),
		socket: () => new Promise((onopen, onerror) => Object.assign(new WebSocket(host + "/try/socket"), { onopen, onerror })),
	};
	const worked = [];
	for (const [name, way] of Object.entries(ways)) await way().then(() => worked.push(name), () => {});
	return "worked: " + worked.join(" ");`

// Proves rule processes.10.
func TestOneRoomsPageCannotUseTheLoginOfAnother(t *testing.T) {
	node, browser := harness.NewLocalDev(t, "--room", "host").Start(), harness.StartBrowser(t)
	var requests eventlog.Log[string]
	harness.DevApp.StartBackend(t, sdk.Handlers{
		Join: func(*sdk.Room, *sdk.Session) error {
			requests.Add("/try/socket")
			return nil
		},
		Request: func(_ *sdk.Room, w http.ResponseWriter, r *http.Request, _ sdk.Caller) {
			requests.Add(r.URL.Path)
			w.Header().Set("Access-Control-Allow-Origin", "*")
			w.Header().Set("Cache-Control", "max-age=600")
			w.Header().Set("Set-Cookie", "__Host-trunkline=own; Secure; Path=/")
			w.Header().Set("Content-Type", "text/plain")
			if r.URL.Path == "/try/script" {
				w.Header().Set("Content-Type", "text/javascript")
			}
			fmt.Fprintf(w, "// %s with the cookies [%s]", r.URL.Path, r.Header.Get("Cookie"))
		},
	}, node.Tunnel)
	_, port, _ := net.SplitHostPort(node.Client)
	hostOf := func(room string) string { return "http://" + room + ".localhost:" + port }
	otherSite := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		room := r.URL.Query().Get("room")
		token, _ := sdk.IssueToken(sdk.Secret(harness.DevApp.Secret), sdk.UserToken{User: "ann", Room: room})
		fmt.Fprintf(w, `<!doctype html><a href="%s//page?token=%s&x=1#top">open</a>`, hostOf(room), token)
	}))
	defer otherSite.Close()
	open := func(room string) *harness.Tab {
		tab := browser.OpenWindow(t, otherSite.URL+"/?room="+room)
		tab.Call("Log.disable", harness.Params{}, nil) // Chromium logs each refusal as an error
		tab.Click("a", "open")
		tab.WaitText("body", "page with the cookies []")
		tab.WaitUntil(fmt.Sprintf(`location.href === "%s//page?x=1#top" && document.cookie === ""`, hostOf(room)))
		return tab
	}
	useA := func(tab *harness.Tab) string {
		tab.WaitUntil(fmt.Sprintf(`(async (host) => { %s })(%q).then((text) => globalThis.result = text), true`, useRoom, hostOf("a")))
		return tab.WaitUntil("globalThis.result")
	}

	a, b := open("a"), open("b")
	if got := useA(a); got != "worked: fetch post cache script frame socket" {
		t.Errorf("in the room's own page, %s", got)
	}
	_, _, err := requests.Wait(harness.Context(t), 0, func(path string) bool { return path == "/try/socket" })
	harness.Check(t, err)
	seen := len(requests.All())
	if got := useA(b); got != "worked: " {
		t.Errorf("in another room's page, %s", got)
	}
	b.WaitUntil(fmt.Sprintf(`location.href = "%s/linked"`, hostOf("a")))
	b.WaitText("body", "/linked with the cookies []")
	if later := requests.All()[seen:]; slices.ContainsFunc(later, func(path string) bool { return strings.HasPrefix(path, "/try/") }) {
		t.Errorf("another room's page has reached the server: %q", later)
	}
}
