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

// framedRoom uses its login in each way, reloads itself once, and then reports to the top page.
const framedRoom = `<!doctype html><script type="module">
	const response = await fetch("/save", { method: "POST" });
	await new Promise((onopen) => Object.assign(new WebSocket("/socket"), { onopen }));
	if (performance.getEntriesByType("navigation")[0].type !== "reload") location.reload();
	else top.postMessage(await response.text(), "*");
</script>`

// framingPage has the function frame, which adds a frame and resolves when that has loaded. With a query, it tries to use that room.
const framingPage = `<!doctype html><body><script type="module">
	globalThis.messages = [];
	onmessage = ({ data }) => messages.push(data);
	globalThis.frame = (src) => new Promise((onload) => document.body.append(Object.assign(document.createElement("iframe"), { src, onload })));
	globalThis.useLogin = (room) => Promise.allSettled([
		fetch(room + "/try/post", { method: "POST", mode: "no-cors", credentials: "include" }),
		fetch(room + "/try/get", { mode: "no-cors", credentials: "include" }),
		new Promise((onclose) => Object.assign(new WebSocket(room + "/try/socket"), { onclose, onopen: onclose })),
	]);
	const query = new URLSearchParams(location.search), room = query.get("room");
	if (room) {
		await Promise.all([useLogin(room), frame(room + "/try/frame"), frame(room + "/try/link?token=" + query.get("link"))]);
		top.postMessage("tried " + location.hostname, "*");
	}
</script>`

// frameSite has the rooms of *.notes.example.test, which app.example.test and app.other.test may frame.
type frameSite struct {
	t        *testing.T
	browser  *harness.Browser
	requests eventlog.Log[string] // the paths that have reached a room
	rooms    string               // their origin, with * for the room
	pages    string               // the origin of framingPage, with * for any host
}

func startFrameSite(t *testing.T) *frameSite {
	node := harness.NewLocalDev(t).Start()
	pages := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, framingPage) }))
	t.Cleanup(pages.Close)
	_, nodePort, _ := net.SplitHostPort(node.Client)
	_, pagesPort, _ := net.SplitHostPort(pages.Listener.Addr().String())
	s := &frameSite{t: t, rooms: "https://*.notes.example.test:" + nodePort, pages: "https://*:" + pagesPort}

	_, err := node.CLI("apps", "route", "set", "dev", "*.notes.example.test", "--admin", node.Admin,
		"--frame-ancestors", s.page("app.example.test")+","+s.page("app.other.test"))
	harness.Check(t, err)
	harness.DevApp.StartBackend(t, sdk.Handlers{Request: s.serveRoom, Join: func(_ *sdk.Room, session *sdk.Session) error {
		s.requests.Add(session.Request().URL.Path)
		return nil
	}}, node.Tunnel)

	s.browser = harness.StartBrowserOn(t, nil, "--ignore-certificate-errors", "--host-resolver-rules=MAP *.test 127.0.0.1")
	return s
}

func (s *frameSite) serveRoom(room *sdk.Room, w http.ResponseWriter, r *http.Request, caller sdk.Caller) {
	s.requests.Add(r.URL.Path)
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("Content-Type", "text/html")

	switch r.URL.Path {
	case "/":
		http.Redirect(w, r, "/editor", http.StatusFound)
	case "/editor":
		fmt.Fprint(w, framedRoom)
	case "/save":
		fmt.Fprintf(w, "%s in %s", caller.User, room.Name())
	case "/foreign":
		w.Header().Del("Referrer-Policy")
		fmt.Fprint(w, framingPage)
	case "/leave":
		http.Redirect(w, r, s.room("a")+"/try/redirect", http.StatusFound)
	}
}

func (s *frameSite) page(host string) string { return strings.Replace(s.pages, "*", host, 1) }

func (s *frameSite) room(name string) string { return strings.Replace(s.rooms, "*", name, 1) }

func (s *frameSite) token(user, room string) string {
	token, err := sdk.IssueToken(sdk.Secret(harness.DevApp.Secret), sdk.UserToken{User: user, Room: room})
	harness.Check(s.t, err)
	return token
}

// run evaluates a promise in a tab, and waits for it.
func run(tab *harness.Tab, promise string, args ...any) {
	tab.WaitUntil(`globalThis.isDone = false, ` + fmt.Sprintf(promise, args...) + `.then(() => isDone = true), true`)
	tab.WaitUntil("isDone")
}

// Proves rule processes.10.
func TestOnlyANamedPageFramesARoomWithItsLogin(t *testing.T) {
	s := startFrameSite(t)
	a, b := s.room("a"), s.room("b")
	attempt := "?room=" + a + "&link=" + s.token("eve", "a")

	for parent, user := range map[string]string{"app.example.test": "ann", "app.other.test": "bob"} {
		tab := s.browser.OpenWindow(t, s.page(parent))
		tab.Call("Log.disable", harness.Params{}, nil) // Chromium logs each refusal as an error
		tab.AllowFailedRequests = true
		tab.WaitUntil(`"frame" in globalThis`)
		expect := func(url, message string) {
			t.Helper()
			tab.WaitUntil(fmt.Sprintf(`messages.length = 0, frame(%q), true`, url))
			if got := tab.WaitUntil("messages[0]"); got != message {
				t.Errorf("under %s, a frame reports %q, want %q", parent, got, message)
			}
		}
		expect(a+"/?token="+s.token(user, "a"), user+" in a")

		run(tab, "useLogin(%q)", a)
		expect(s.page("ads.example.test")+attempt, "tried ads.example.test")
		expect(b+"/foreign"+attempt+"&token="+s.token(user, "b"), "tried b.notes.example.test")
		run(tab, "frame(%q)", b+"/leave")

		expect(a, user+" in a")
	}

	isForeign := func(path string) bool { return strings.HasPrefix(path, "/try/") }
	if paths := s.requests.All(); slices.ContainsFunc(paths, isForeign) || !slices.Contains(paths, "/leave") {
		t.Errorf("the rooms have received %q", paths)
	}
}
