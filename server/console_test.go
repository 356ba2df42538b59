package server

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// callAdmin returns the status, the headers and the body of a response. Of a stream, it reads only the first event.
func callAdmin(t *testing.T, n *node, request string, header http.Header, body string) (int, http.Header, string) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(harness.Context(t), method, "http://"+n.sockets.addr("admin")+path, strings.NewReader(body))
	harness.Check(t, err)
	r.Header, r.Host = header.Clone(), header.Get("Host")
	r.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(r)
	harness.Check(t, err)
	defer func() { _ = resp.Body.Close() }()
	var text []byte
	if resp.Header.Get("Content-Type") == "text/event-stream" {
		text, err = bufio.NewReader(resp.Body).ReadBytes('\n')
	} else {
		text, err = io.ReadAll(resp.Body)
	}
	harness.Check(t, err)
	return resp.StatusCode, resp.Header, string(text)
}

// startApp creates an app with a backend, a ban, a disconnect, and a session in the room "lobby". Each user ID contains name.
func startApp(t *testing.T, n *node, c *admin.Client, name string) harness.App {
	app := harness.NewApp(name)
	harness.Check(t, errOf(c.CreateApp(t.Context(), admin.CreateAppRequest{Secret: app.Secret, Settings: admin.Settings{Name: name}})))
	app.StartBackend(t, sdk.Handlers{}, n.sockets.addr("tunnel"))
	for _, user := range []string{name, name + "-banned"} {
		token, err := c.MintToken(t.Context(), app.ID, admin.TokenRequest{User: user})
		harness.Check(t, err)
		client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.sockets.addr("client")}, Room: "lobby", Token: token.Token})
		harness.WaitNext(t, "the join", &client.Connects)
	}
	harness.WaitFor(t, "the ban", func() bool {
		status, _, _ := callAdmin(t, n, "POST /v1/apps/"+app.ID+"/bans", http.Header{}, `{"user": "`+name+`-banned", "durationSeconds": 3600}`)
		return status/100 == 2
	})
	harness.WaitFor(t, "the disconnect", func() bool {
		_, _, body := callAdmin(t, n, "GET /v1/disconnects", http.Header{}, "")
		return strings.Contains(body, name+"-banned")
	})
	return app
}

var (
	publicRoute   = regexp.MustCompile(`^GET /(\{\$\}|livez|readyz|[\w-]+\.(js|css|svg))$| /v1/console/login$`)
	pathParameter = regexp.MustCompile(`\{\w+\}`)
)

func fillRoute(route, app, id string) string {
	return pathParameter.ReplaceAllString(strings.NewReplacer("{app}", app, "{room}", "lobby", "{$}", "").Replace(route), id)
}

func TestAppSecretOpensOnlyItsOwnApp(t *testing.T) {
	n, c := startNode(t)
	own, victim := startApp(t, n, c, "own"), startApp(t, n, c, "victim")
	victimSession := func() string {
		_, _, body := callAdmin(t, n, "GET /v1/rooms/lobby/sessions?user=victim&app="+victim.ID, bearer(victim.Secret), "")
		_, rest, _ := strings.Cut(body, `"sessionId": "`)
		id, _, _ := strings.Cut(rest, `"`)
		return id
	}
	harness.Check(t, n.admin.SetToken("the token of the operator"))
	session := victimSession()
	_, login, _ := callAdmin(t, n, "POST /v1/console/login", http.Header{}, `{"appSecret": "`+own.Secret+`"}`)
	cookie, _, _ := strings.Cut(login.Get("Set-Cookie"), ";")
	routes := slices.DeleteFunc(n.admin.Routes(), publicRoute.MatchString)
	slices.Sort(routes)
	slices.Reverse(routes) // DELETE comes last, because it closes the app's own room
	for _, route := range routes {
		if status, _, _ := callAdmin(t, n, fillRoute(route, victim.ID, session), bearer(victim.ID), ""); status != http.StatusUnauthorized {
			t.Errorf("%s with an app ID as the secret: status %d, want 401", route, status)
		}
		checkAppScope(t, n, route, bearer(own.Secret), own, victim, session)
		checkAppScope(t, n, route, http.Header{"Cookie": {cookie}}, own, victim, session)
	}
	padded := "GET /v1/rooms?" + strings.Repeat("a&", 9_999) + "a" // one more parameter exceeds the limit of net/url
	if status, _, body := callAdmin(t, n, padded, bearer(own.Secret), ""); strings.Contains(body, victim.ID) {
		t.Errorf("a query with 10,000 parameters reveals the other app, with status %d", status)
	}
	if after := victimSession(); session == "" || after != session {
		t.Errorf("the other app's session was %q, and is now %q", session, after)
	}
	for _, route := range appRoutes {
		if !slices.Contains(routes, route) {
			t.Errorf("appRoutes lists the unknown route %s", route)
		}
	}
}

func bearer(token string) http.Header { return http.Header{"Authorization": {"Bearer " + token}} }

func checkAppScope(t *testing.T, n *node, route string, header http.Header, own, victim harness.App, session string) {
	ownRequest, victimRequest := fillRoute(route, own.ID, session), fillRoute(route, victim.ID, session)
	open := slices.Contains(appRoutes, route) || route == "GET /v1/live" || route == "POST /v1/console/codes" && header.Get("Cookie") == ""
	for request, allowed := range map[string]bool{
		ownRequest: open,
		ownRequest + "?app=&node=n1&user=victim-banned":     open,
		ownRequest + "?x;app=" + victim.ID:                  open,
		ownRequest + "?app=" + own.ID + "&app=" + victim.ID: false,
		victimRequest + "?app=" + victim.ID:                 false,
		victimRequest + "?app=" + own.ID:                    open && victimRequest == ownRequest,
	} {
		status, _, body := callAdmin(t, n, request, header, "")
		switch {
		case allowed == (status == http.StatusForbidden), status == http.StatusUnauthorized:
			t.Errorf("%s: status %d, want access: %t", request, status, allowed)
		case strings.Contains(body, victim.ID), status == http.StatusOK && strings.Contains(body, victim.Name):
			t.Errorf("%s reveals the other app: %s", request, body)
		case allowed && request == ownRequest && strings.HasPrefix(route, "GET ") && !strings.Contains(body, own.ID) && !strings.Contains(body, "own-banned"):
			t.Errorf("%s omits the caller's app: %s", request, body)
		}
	}
}

func TestOtherSitesReachNoRoute(t *testing.T) {
	n, _ := startNode(t)
	for _, route := range n.admin.Routes() {
		headers := []http.Header{{"Host": {"rebound.example"}}}
		if !strings.HasPrefix(route, "GET ") || route == "GET /v1/live" {
			headers = append(headers, http.Header{"Sec-Fetch-Site": {"cross-site"}}, http.Header{"Sec-Fetch-Site": {"same-site"}})
		}
		for _, header := range headers {
			if status, _, _ := callAdmin(t, n, fillRoute(route, appA.String(), "1"), header, ""); status != http.StatusForbidden {
				t.Errorf("%s with %v: status %d, want 403", route, header, status)
			}
		}
	}
}

func TestPlaygroundURL(t *testing.T) {
	started, _ := startNode(t)
	port := ":" + portOf(started.sockets.addr("client"))
	for _, tc := range []struct {
		cfg        Config
		host, want string
	}{
		{Config{TLS: "both"}, "[::1]:7180", "http://localhost" + port},
		{Config{TLS: "on"}, "n1.example:7180", "https://n1.example" + port},
		{Config{TLS: "on", ACMEDomain: []string{"edge.example"}}, "localhost:7180", "https://edge.example" + port},
		{Config{PublicURL: "https://play.example/"}, "localhost:7180", "https://play.example"},
	} {
		n := &node{runner: runner{cfg: &tc.cfg}, sockets: started.sockets}
		if got := n.playgroundURL(httptest.NewRequest("GET", "http://"+tc.host, nil)); got != tc.want {
			t.Errorf("got %s, want %s", got, tc.want)
		}
	}
}
