package server

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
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

var (
	publicRoute   = regexp.MustCompile(`^GET /(\{\$\}|livez|readyz|[\w-]+\.(js|css|svg)|rooms/(page|shared)/\w+\.js)$| /v1/console/login$`)
	pathParameter = regexp.MustCompile(`\{\w+\}`)
)

func fillRoute(route, app, id string) string {
	return pathParameter.ReplaceAllString(strings.NewReplacer("{app}", app, "{room}", "lobby", "{$}", "").Replace(route), id)
}

func TestOtherSitesReachNoRoute(t *testing.T) {
	n, _ := startNode(t)
	for _, route := range n.api.Port.Routes() {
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

// logIn returns the request header of a new login.
func logIn(t *testing.T, n *node, field, value string) http.Header {
	t.Helper()
	status, header, body := callAdmin(t, n, "POST /v1/console/login", http.Header{}, `{"`+field+`": "`+value+`"}`)
	if status != http.StatusNoContent {
		t.Fatalf("log in: status %d: %s", status, body)
	}
	cookie, _, _ := strings.Cut(header.Get("Set-Cookie"), ";")
	return http.Header{"Cookie": {cookie}}
}

func logInAsOperator(t *testing.T, n *node, c *admin.Client) http.Header {
	code, err := c.CreateLoginCode(t.Context())
	harness.Check(t, err)
	return logIn(t, n, "code", code.Code)
}

// Logouts share the table's records with certificates, so they are bounded, and apps cannot keep an operator from logging out.
func TestLogoutsAreBounded(t *testing.T) {
	const logoutRecords, maxPerCredential, maxLogouts = "logouts", 64, 192
	const token = "the token of the operator"
	n, c := startNode(t)
	harness.Check(t, n.api.Port.SetToken(token))
	c = c.WithToken(token)
	harness.Check(t, n.cluster.PutRecord(t.Context(), logoutRecords+"/EXPIRED", []byte("1 ")))
	logsOut := func(login http.Header) bool {
		status, _, _ := callAdmin(t, n, "DELETE /v1/console/login", login, "")
		afterward, _, _ := callAdmin(t, n, "GET /v1/viewer", login, "")
		return status == http.StatusNoContent && afterward == http.StatusUnauthorized
	}

	for i, want := range []int{maxPerCredential, maxPerCredential, maxPerCredential, 0} {
		app, count := createApp(t, c, fmt.Sprint("game", i)), 0
		for count <= maxPerCredential && logsOut(logIn(t, n, "appSecret", app.Secret)) {
			count++
		}
		if count != want {
			t.Errorf("app %d logged out %d times, want %d", i, count, want)
		}
	}
	if !logsOut(logInAsOperator(t, n, c)) {
		t.Error("an operator cannot log out")
	}
	if records := n.cluster.Records(logoutRecords); len(records) != maxLogouts+1 || slices.Contains(records, logoutRecords+"/EXPIRED") {
		t.Errorf("the table has %d logouts, or an expired one", len(records))
	}
}

func TestShareLinksCannotKeepAnAppFromLoggingOut(t *testing.T) {
	n, c := startNode(t)
	app := createApp(t, c, "game")
	for range 3 {
		share, err := c.ShareApp(t.Context(), app.ID, admin.ShareRequest{DurationSeconds: 3600})
		harness.Check(t, err)
		for range 64 {
			callAdmin(t, n, "DELETE /v1/console/login", logIn(t, n, "share", share.Token), "")
		}
	}
	if status, _, _ := callAdmin(t, n, "DELETE /v1/console/login", logIn(t, n, "appSecret", app.Secret), ""); status != http.StatusNoContent {
		t.Errorf("the app's logout has status %d", status)
	}
}

// consoleActions repeats the routes beyond appRoutes that an operator's cookie may write to, so that none opens by mistake.
var consoleActions = []string{"POST /v1/rooms/{room}/move", "POST /v1/drain", "POST /v1/members/{node}/drain"}

func TestOperatorCookieWritesOnlyWhatTheConsoleDoes(t *testing.T) {
	n, c := startNode(t)
	login := logInAsOperator(t, n, c)
	for _, route := range slices.DeleteFunc(n.api.Port.Routes(), publicRoute.MatchString) {
		if strings.HasPrefix(route, "GET ") {
			continue
		}
		want := slices.Contains(consoleActions, route) || slices.Contains(appRoutes, route) || strings.HasPrefix(route, "POST /v1/dev/")
		request := fillRoute(route, appA.String(), "1")
		if status, _, _ := callAdmin(t, n, request, login, ""); want == (status == http.StatusForbidden) {
			t.Errorf("%s: status %d, want access: %t", route, status, want)
		}

		fromOtherPort := login.Clone() // a browser sends the cookie with such a request
		fromOtherPort.Set("Sec-Fetch-Site", "same-site")
		if status, _, _ := callAdmin(t, n, request, fromOtherPort, ""); status != http.StatusForbidden {
			t.Errorf("%s from another origin: status %d, want 403", route, status)
		}
	}
}
