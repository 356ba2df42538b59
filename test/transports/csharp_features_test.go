//go:build e2e

package transports

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 14.2: The C# client resumes while its game does not poll, raises events only in `Poll`, and renews a guest's login for
// the same user. Its queues are bounded, and it rejects malformed frames.
//
// TestCSharpClient tests what the shared cases leave out. A node checks tokens only every 15 s, so all cases wait at once, and
// beside the shared cases.
func TestCSharpClient(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, cSharpTools...)
	node := harness.NewLocalDev(t, "--token-ttl", "61s").Start()
	var running sync.WaitGroup
	defer running.Wait()
	for _, runtime := range []cSharpRuntime{dotNet, mono} {
		host := startCSharpHost(t, runtime, node.CAFile)
		if out, err := exec.Command(runtime.tool, runtime.program, "../../wire/testdata").CombinedOutput(); err != nil {
			t.Errorf("unit tests on %s: %v\n%s", runtime.tool, err, out)
		}
		for name, test := range map[string]func(*cSharpGame){
			"a guest stays the same user":           (*cSharpGame).renewsGuestLogin,
			"tokens come from the game":             (*cSharpGame).asksForTokens,
			"it resumes while the game never polls": (*cSharpGame).resumesWithoutPolling,
			"it says why the room waits":            (*cSharpGame).reportsWaiting,
			"it logs in with an ID token":           (*cSharpGame).logsInWithIDToken,
			"an expired guest stays the same user":  (*cSharpGame).renewsExpiredLogin,
			"a forgotten guest logs in again":       (*cSharpGame).replacesForgottenLogin,
			"a disabled login replaces no guest":    (*cSharpGame).stopsWhenDisabled,
			"a guest waits for its login method":    (*cSharpGame).waitsForLoginMethod,
			"a majority can reject a guest":         (*cSharpGame).replacesLoginWithANodeDown,
			"another cluster ends no session":       (*cSharpGame).passesAnotherCluster,
			"a banned guest stops trying":           (*cSharpGame).stopsWhenBanned,
		} {
			running.Go(func() {
				t.Run(runtime.tool+"/"+name, func(t *testing.T) { test(startCSharpGame(t, host, node)) })
			})
		}
	}
}

// cSharpGame is an app with an echoing backend, and one player.
type cSharpGame struct {
	*cSharpPlayer
	t       *testing.T
	host    *cSharpHost
	node    *harness.Node
	app     harness.App
	backend *harness.SDKBackend
	joins   eventlog.Log[sdk.Info]
	handled eventlog.Log[string]
}

func startCSharpGame(t *testing.T, host *cSharpHost, node *harness.Node) *cSharpGame {
	g := &cSharpGame{t: t, host: host, node: node, app: harness.NewApp("csharp")}
	g.startBackend()
	return g
}

func (g *cSharpGame) startBackend() {
	g.backend = g.app.StartBackend(g.t, sdk.Handlers{
		Join: func(_ *sdk.Room, s *sdk.Session) error {
			g.joins.Add(s.Info())
			return nil
		},
		Message: func(_ *sdk.Room, from *sdk.Session, data []byte) {
			_ = from.Send(data)
			g.handled.Add(string(data))
		},
	}, g.node.Tunnel)
}

func (g *cSharpGame) open(addr string, options url.Values) {
	options.Add("node", "http://"+addr)
	options.Set("app", g.app.ID)
	options.Set("room", "lobby")
	g.cSharpPlayer = g.host.open(g.t, options)
}

func (g *cSharpGame) token(lifetime time.Duration) string {
	token, err := sdk.IssueToken(sdk.Secret(g.app.Secret), sdk.UserToken{App: g.app.ID, User: "ann", Name: "ann", Lifetime: lifetime})
	harness.Check(g.t, err)
	return token
}

func (g *cSharpGame) do(command string) { harness.Check(g.t, g.command(command)) }

// await skips events up to the next one of a kind.
func (g *cSharpGame) await(what string) event {
	g.t.Helper()
	for ctx := harness.Context(g.t); ; {
		e, err := g.Next(ctx)
		if err != nil {
			g.t.Fatalf("wait for %s: %v, after %v", what, err, g.All())
		}
		if e.What == what {
			return e
		}
	}
}

func (g *cSharpGame) count(what string) int {
	return len(g.Filter(func(e event) bool { return e.What == what }))
}

func (g *cSharpGame) echo() {
	g.t.Helper()
	harness.Check(g.t, g.send([]byte("hello")))
	g.await("message")
}

// The node asks for a new token a minute before the expiry, and asks again only after it has accepted one for the same user.
func (g *cSharpGame) renewsGuestLogin() {
	const nickname = `Zoë "\ <7>`
	g.open(g.node.Client, url.Values{"nickname": {nickname}, "renewable": {""}})
	for range 3 { // the login and two renewals
		g.await("new-token")
	}
	g.echo()
	if joins := g.joins.All(); len(joins) != 1 || joins[0].Name != nickname || g.count("failed") > 0 {
		g.t.Errorf("the backend has seen %+v, and the client %v", joins, g.All())
	}
}

func (g *cSharpGame) asksForTokens() {
	g.open(g.node.Client, url.Values{"getToken": {""}})
	for _, lifetime := range []time.Duration{-time.Hour, 50 * time.Second, time.Hour} { // rejected, about to expire, and good
		g.await("wants-token")
		g.do("token " + g.token(lifetime))
	}
	g.echo()
	if g.count("connected") != 1 || g.count("wants-token") != 3 {
		g.t.Errorf("got the events %v", g.All())
	}
}

func (g *cSharpGame) resumesWithoutPolling() {
	const count = 100
	proxy := faultnet.StartTCPProxy(g.t, g.node.Client)
	g.open(proxy.Addr, url.Values{"token": {g.token(time.Hour)}, "getToken": {""}})
	g.await("connected")
	g.do("pause")
	for i := range count {
		harness.Check(g.t, g.send(fmt.Append(nil, i)))
		if i == count/2 {
			harness.WaitNext(g.t, "the first message", &g.handled)
			proxy.Reset()
		}
	}
	harness.WaitFor(g.t, "all messages", func() bool { return len(g.handled.All()) >= count })
	if len(g.All()) != 1 {
		g.t.Fatalf("got the events %v without a poll", g.All())
	}
	g.do("resume")
	for i := range count {
		if e := g.await("message"); string(e.Data) != fmt.Sprint(i) {
			g.t.Fatalf("got %v, want number %d", e, i)
		}
	}
	if g.count("connected") != 2 || g.count("gap") > 0 || len(g.handled.All()) != count {
		g.t.Errorf("got the events %v", g.All())
	}
}

func (g *cSharpGame) reportsWaiting() {
	g.open(g.node.Client, url.Values{"token": {g.token(time.Hour)}})
	g.echo()
	g.backend.Stop()
	g.await("waiting-NoBackend")
	g.startBackend()
	g.await("waiting-None")
	g.echo()
}

// The first node is a stand-in that only answers the login, so the player then moves on to the real one.
func (g *cSharpGame) logsInWithIDToken() {
	token := g.token(time.Hour)
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body map[string]string
		if r.URL.Path != "/"+g.app.ID+"/login/unity" || json.NewDecoder(r.Body).Decode(&body) != nil || body["idToken"] != "a.b.c" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintf(w, `{"token": %q}`, token)
	}))
	defer login.Close()
	g.open(g.node.Client, url.Values{"node": {login.URL}, "idToken": {"a.b.c"}})
	if e := g.await("connected"); e.Node != 1 {
		g.t.Errorf("got %v, want the second node", e)
	}
}

// openExpiredGuest starts a player whose first token has expired, as after a phone's sleep. A stand-in answers the logins and the
// renewal, and any later login is the user "stranger". The first node is one that has none of these routes.
func (g *cSharpGame) openExpiredGuest(renewalStatus int, renewal string) {
	g.openExpiredGuestAfter(http.StatusNotFound, `{"code": "not_found"}`, renewalStatus, renewal)
}

// openExpiredGuestAfter is openExpiredGuest with another response from the first node.
func (g *cSharpGame) openExpiredGuestAfter(firstStatus int, first string, renewalStatus int, renewal string) {
	expired := g.token(-time.Hour)
	stranger, err := sdk.IssueToken(sdk.Secret(g.app.Secret), sdk.UserToken{App: g.app.ID, User: "eve", Name: "stranger", Lifetime: time.Hour})
	harness.Check(g.t, err)
	var logins atomic.Int32
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/renew"):
			w.WriteHeader(renewalStatus)
			fmt.Fprint(w, renewal)
		case !strings.HasSuffix(r.URL.Path, "/login/anonymous"):
			http.NotFound(w, r)
		case logins.Add(1) == 1:
			fmt.Fprintf(w, `{"token": %q}`, expired)
		default:
			fmt.Fprintf(w, `{"token": %q}`, stranger)
		}
	}))
	g.t.Cleanup(login.Close)
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, first, firstStatus)
	}))
	g.t.Cleanup(old.Close)
	g.open(g.node.Client, url.Values{"node": {old.URL, login.URL}, "renewable": {""}})
}

func (g *cSharpGame) wantUser(want string) {
	g.t.Helper()
	g.echo()
	if got := g.joins.All()[0].Name; got != want {
		g.t.Errorf("the player has joined as %s, want %s", got, want)
	}
}

func (g *cSharpGame) renewsExpiredLogin() {
	g.openExpiredGuest(http.StatusOK, fmt.Sprintf(`{"token": %q}`, g.token(time.Hour)))
	g.wantUser("ann")
}

func (g *cSharpGame) replacesForgottenLogin() {
	g.openExpiredGuest(http.StatusUnauthorized, `{"code": "not_renewable"}`)
	g.wantUser("stranger")
}

func (g *cSharpGame) replacesLoginWithANodeDown() {
	g.openExpiredGuestAfter(http.StatusBadGateway, "", http.StatusUnauthorized, `{"code": "not_renewable"}`)
	g.wantUser("stranger")
}

// The first token expires while the method is off.
func (g *cSharpGame) waitsForLoginMethod() {
	brief, renewed := g.token(time.Second), g.token(time.Hour)
	var isOn atomic.Bool
	var logins atomic.Int32
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/login/anonymous"):
			logins.Add(1)
			fmt.Fprintf(w, `{"token": %q}`, brief)
		case !strings.HasSuffix(r.URL.Path, "/renew"):
			http.NotFound(w, r)
		case isOn.Load():
			fmt.Fprintf(w, `{"token": %q}`, renewed)
		default:
			http.Error(w, `{"code": "login_disabled"}`, http.StatusNotFound)
		}
	}))
	defer login.Close()
	g.open(g.node.Client, url.Values{"node": {login.URL}, "renewable": {""}})
	g.await("connected")
	g.await("failed") // the token has expired
	g.await("failed") // the renewal has failed

	isOn.Store(true)
	g.await("connected")
	if got := logins.Load(); got != 1 {
		g.t.Errorf("the guest has logged in %d times, want once", got)
	}
}

func (g *cSharpGame) passesAnotherCluster() {
	proxy, staging := faultnet.StartTCPProxy(g.t, g.node.Client), harness.NewLocalDev(g.t).Start()
	g.open(staging.Client, url.Values{"node": {"http://" + proxy.Addr}, "token": {g.token(time.Hour)}})
	g.await("connected")

	proxy.Reset()
	g.await("connected")
	g.echo()
}

func (g *cSharpGame) stopsWhenBanned() {
	g.openExpiredGuest(http.StatusForbidden, `{"code": "banned"}`)
	g.wantClosedBeforeJoining()
}

func (g *cSharpGame) stopsWhenDisabled() {
	g.openExpiredGuest(http.StatusNotFound, `{"code": "login_disabled"}`)
	g.wantClosedBeforeJoining()
}

func (g *cSharpGame) wantClosedBeforeJoining() {
	g.t.Helper()
	_, _, err := g.Wait(harness.Context(g.t), 0, func(e event) bool { return e.What == "closed" || e.What == "connected" })
	if err != nil || g.count("connected") > 0 {
		g.t.Errorf("got the events %v, want the room closed; error: %v", g.All(), err)
	}
}

// Unity ignores each file and folder of a git package that lacks a .meta file, and warns about a .meta file without its asset.
func TestUnityPackageIsComplete(t *testing.T) {
	const root = "../../sdk/csharp"
	guid, owners := regexp.MustCompile(`(?m)^guid: [0-9a-f]{32}$`), map[string]string{}
	harness.Check(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		if entry.Name() == "bin" || entry.Name() == "obj" { // what dotnet writes, and git ignores
			return fs.SkipDir
		}
		if asset, ok := strings.CutSuffix(path, ".meta"); ok {
			_, err := os.Stat(asset)
			return err
		}
		meta, err := os.ReadFile(path + ".meta")
		id := string(guid.Find(meta))
		if id == "" || owners[id] != "" {
			t.Errorf("%s needs a .meta file with a guid of its own", path)
		}
		owners[id] = path
		return err
	}))
	manifest, err := os.ReadFile(root + "/package.json")
	harness.Check(t, err)
	var about struct{ Version string }
	harness.Check(t, json.Unmarshal(manifest, &about))
	if about.Version != trunkline.Version() {
		t.Errorf("the package has version %s, and VERSION %s", about.Version, trunkline.Version())
	}
}
