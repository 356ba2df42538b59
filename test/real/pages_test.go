//go:build e2e

package real

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// foreignPage is a page in Chromium that calls a webCluster from another origin.
type foreignPage struct {
	page    *harness.Page
	cluster *webCluster
	origin  string
}

// Rule web.7: Pages of another origin work, and only the backend allows credentials where cookies pass.
func TestPagesOfAnotherOrigin(t *testing.T) {
	// Not parallel, because it keeps the processors busy, and other tests would miss their heartbeats.
	needPackages(t)
	p := foreignPage{cluster: startWebCluster(t)}
	p.page = harness.OpenPageOn(t, nil, "chromium", "--ignore-certificate-errors",
		"--host-resolver-rules=MAP *.web.test "+p.cluster.entry.Client+", MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
	p.page.Run("return location.origin", &p.origin)
	t.Run("Colyseus", p.testColyseus)
	t.Run("Socket.IO", p.testSocketIO)
	t.Run("many event streams", p.testEventStreams)
	t.Run("cookies", p.testCookies)
}

// expect runs a script that has the variable token, and compares its result.
func (p foreignPage) expect(t *testing.T, token, script, want string) {
	t.Helper()
	var got string
	err := p.page.Eval(harness.Context(t), fmt.Sprintf("const token = %q; %s", token, script), &got)
	if err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// load runs a library's bundle for browsers.
func (p foreignPage) load(t *testing.T, bundle string) {
	source, err := os.ReadFile("node_modules/" + bundle)
	harness.Check(t, err)
	quoted, err := json.Marshal(string(source))
	harness.Check(t, err)
	harness.Check(t, p.page.Eval(harness.Context(t), fmt.Sprintf("globalThis.eval(%s)", quoted), nil))
}

// startNodeServer returns the URL of a server in JavaScript.
func startNodeServer(t *testing.T, file string, env ...string) string {
	ip, cmd := harness.NewIP(), exec.Command("node", file)
	cmd.Env = append(env, "HOST="+ip, "PORT=13000")
	var output eventlog.Log[string]
	harness.Start(t, file, cmd, output.Add)
	harness.WaitFor(t, file+" to listen", func() bool { return slices.Contains(output.All(), "listening") })
	return "ws://" + ip + ":13000"
}

// documentedClient returns the expression with which a page in docs connects a library's client.
func documentedClient(t *testing.T, file, library string) string {
	page, err := os.ReadFile("../../docs/" + file)
	harness.Check(t, err)
	match := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(library) + " .*?`([^`]*://NODE[^`]*)`").FindSubmatch(page)
	if match == nil {
		t.Fatalf("%s has no client for %s", file, library)
	}
	return strings.NewReplacer("NODE", sharedHost, "ROOM", "hall", "TOKEN", `" + token + "`).Replace(string(match[1]))
}

const colyseusScript = `
const { Client } = Colyseus;
const ann = await %[1]s.joinOrCreate("editor");
const bob = await %[1]s.joinOrCreate("editor");
const edit = new Promise((resolve) => bob.onMessage("edit", resolve));
ann.send("edit", "hello");
return edit.finally(() => Promise.all([ann.leave(), bob.leave()]));`

func (p foreignPage) testColyseus(t *testing.T) {
	p.load(t, "@colyseus/sdk/dist/colyseus.js")
	app, token := p.cluster.addApp(t, startNodeServer(t, "pages_colyseus.mjs"))
	p.cluster.addRoute(t, app, "colyseus.web.test", "--room", "query:room")
	p.cluster.addRoute(t, app, "colyseus-login.web.test", "--room", "query:room", "--login", "server")
	for at, client := range map[entrance]string{
		roomPath:   documentedClient(t, "reference/agent.md", "Colyseus"),
		tokenRoute: `new Client("wss://colyseus.web.test?room=hall&token=" + token)`,
		loginRoute: `new Client("wss://colyseus-login.web.test?room=hall")`,
	} {
		t.Run(at.name, func(t *testing.T) { p.expect(t, token, fmt.Sprintf(colyseusScript, client), "hello") })
	}
}

// socketIOScript gets one reply by polling, and one after an upgrade. It takes further options, and the call of io.
const socketIOScript = `
async function ask(upgrade) {
  const io = (url, options) => globalThis.io(url, { ...options, ...%s, upgrade, forceNew: true, reconnection: false });
  const socket = %s;
  await new Promise((resolve, reject) => {
    socket.on("connect_error", reject);
    if (upgrade) socket.io.engine.on("upgrade", resolve).on("upgradeError", reject);
    else socket.on("connect", resolve);
  });
  return socket.emitWithAck("edit", socket.io.engine.transport.name).finally(() => socket.close());
}
return await ask(false) + " " + await ask(true);`

func (p foreignPage) testSocketIO(t *testing.T) {
	const want = "polling websocket"
	p.load(t, "socket.io-client/dist/socket.io.js")
	documented := documentedClient(t, "build/agent.md", "Socket.IO")
	t.Run("default settings", func(t *testing.T) {
		_, token := p.cluster.addApp(t, startNodeServer(t, "pages_socketio.mjs"))
		p.expect(t, token, fmt.Sprintf(socketIOScript, "{}", documented), want)
	})

	const credentials = `{ withCredentials: true, extraHeaders: { "X-Needs-Preflight": "1" } }`
	app, token := p.cluster.addApp(t, startNodeServer(t, "pages_socketio.mjs", "PAGE_ORIGIN="+p.origin))
	p.cluster.addRoute(t, app, "io.web.test", "--room", "query:room")
	p.cluster.addRoute(t, app, "io-login.web.test", "--room", "query:room", "--login", "server")
	for at, client := range map[entrance]string{
		roomPath:   documented,
		tokenRoute: `io("https://io.web.test", { query: { room: "hall", token } })`,
		loginRoute: `io("https://io-login.web.test", { query: { room: "hall" } })`,
	} {
		t.Run(at.name, func(t *testing.T) { p.expect(t, token, fmt.Sprintf(socketIOScript, credentials, client), want) })
	}
}

// streamsScript hangs with HTTP/1.1, for which a browser opens only six connections to a host.
const streamsScript = `
const url = (scheme, path) => scheme + "://%s" + path + "?token=" + token;
const firstMessage = (source) => new Promise((resolve, reject) => {
  source.onmessage = (event) => resolve(event.data);
  source.onerror = () => reject(new Error(source.constructor.name + " has failed"));
});
const streams = Array.from({ length: 20 }, (_, i) => new EventSource(url("https", "/events/" + i)));
await Promise.all(streams.map(firstMessage));
const socket = new WebSocket(url("wss", "/socket"));
socket.onopen = () => socket.send("echo");
const echo = await firstMessage(socket);
const posted = await fetch(url("https", "/post"), { method: "POST", body: "a" });
const open = streams.filter((stream) => stream.readyState === EventSource.OPEN).length;
for (const source of [...streams, socket]) source.close();
return [open, echo, posted.status].join(" ");`

func (p foreignPage) testEventStreams(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /post", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/events/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, "data: first\n\n")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	mux.HandleFunc("/socket", func(w http.ResponseWriter, r *http.Request) {
		conn, _, _, err := ws.UpgradeHTTP(r, w)
		if err != nil {
			return
		}
		defer conn.Close()
		for {
			text, err := wsutil.ReadClientText(conn)
			if err != nil || wsutil.WriteServerText(conn, text) != nil {
				return
			}
		}
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	app, token := p.cluster.addApp(t, server.URL)
	p.cluster.addRoute(t, app, "streams.web.test", "--default-room", "hall")
	for at, base := range map[entrance]string{roomPath: sharedHost + roomPath.prefix, tokenRoute: "streams.web.test"} {
		t.Run(at.name, func(t *testing.T) { p.expect(t, token, fmt.Sprintf(streamsScript, base), "20 echo 200") })
	}
}

// cookieScript has a valid token, as any page can get one. Its second call shows that the browser does send the cookie.
const cookieScript = `
const call = (method, path, headers) => fetch("https://%s" + path, { method, headers, credentials: "include" })
  .then((response) => response.text(), () => "blocked");
const query = "?room=hall&token=" + token;
await call("GET", "/allowed" + query);
return [
  await call("PUT", "/allowed" + query),
  await call("PUT", "/silent" + query),
  await call("PUT", "/for-another-page" + query),
  await call("PUT", "/without-credentials" + query),
  await call("PUT", "/silent?room=hall", { Authorization: "Bearer " + token }),
  await call("PUT", "/silent?token=" + token, { "X-Room": "hall" }),
  await call("GET", "/silent" + query),
].join(" ");`

func (p foreignPage) testCookies(t *testing.T) {
	allowOrigin := "Access-Control-Allow-Methods: PUT\nAccess-Control-Allow-Origin: " + p.origin
	cors := map[string]string{
		"/allowed":             allowOrigin + "\nAccess-Control-Allow-Credentials: true",
		"/for-another-page":    allowPut,
		"/without-credentials": allowOrigin,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && r.URL.Path != "/allowed" {
			t.Errorf("a PUT has reached %s%s with the cookie %q", r.Host, r.URL.Path, r.Header.Get("Cookie"))
		}
		maps.Copy(w.Header(), parseHeader(cors[r.URL.Path]))
		w.Header().Set("Set-Cookie", "login=ann; Secure; SameSite=None; Partitioned")
		fmt.Fprint(w, r.Header.Get("Cookie"))
	}))
	t.Cleanup(server.Close)
	app, token := p.cluster.addApp(t, server.URL)
	p.cluster.addRoute(t, app, tokenRoute.host, "--room", "query:room,header:X-Room")
	p.cluster.addRoute(t, app, loginRoute.host, "--room", "query:room,header:X-Room", "--login", "server")
	for _, at := range []entrance{tokenRoute, loginRoute} {
		t.Run(at.name, func(t *testing.T) {
			p.expect(t, token, fmt.Sprintf(cookieScript, at.host), "login=ann"+strings.Repeat(" blocked", 6))
		})
	}
}
