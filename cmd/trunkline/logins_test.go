package main

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// logInAsGuest returns a new guest's token, or "" if the app has no backend and lists no method.
func (a *testNode) logInAsGuest(t *testing.T, app string) string {
	t.Helper()
	_, body := postJSON(t, "http://"+a.ports.Client[0]+"/"+app+"/login/anonymous", "")
	var response struct{ Token, Code string }
	testenv.Check(t, json.Unmarshal([]byte(body), &response))
	if response.Token == "" && response.Code != "no_backend" {
		t.Fatalf("login: %s", body)
	}
	return response.Token
}

func TestServeAdmitsGuestsOnlyWhileTheyAreListed(t *testing.T) {
	t.Parallel()
	a := startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir(), "--backend-wait", "10ms")
	app := strings.Fields(a.mustRun(t, "", "apps", "create", "game"))[1]
	list := func(login string) {
		a.mustRun(t, "", "apps", "set", "game", "--login", writeFile(t, "login.json", login, 0o600))
	}
	request := func(token string) (status int, body string) {
		resp, err := httpClient.Get("http://" + a.ports.Client[0] + "/room/lobby/?token=" + token)
		testenv.Check(t, err)
		defer func() { _ = resp.Body.Close() }()
		text, _ := io.ReadAll(resp.Body)
		return resp.StatusCode, string(text)
	}
	if a.logInAsGuest(t, app) != "" {
		t.Error("a new app allows guests")
	}

	list(`{"anonymous": true}`)
	guest := a.logInAsGuest(t, app)
	list(`{"anonymous": false}`)
	if status, body := request(guest); status != http.StatusUnauthorized || !strings.Contains(body, "--login") {
		t.Errorf("while guests are off: %d %s", status, body)
	}

	// The app has no backend, so an admitted request gets 503.
	operator := strings.TrimSpace(a.mustRun(t, "", "token", "--app", "game"))
	if status, body := request(operator); status != http.StatusServiceUnavailable {
		t.Errorf("an operator's token: %d %s", status, body)
	}
	list(`{"anonymous": true}`)
	if status, body := request(guest); status != http.StatusServiceUnavailable {
		t.Errorf("once guests are on again: %d %s", status, body)
	}
}

func TestAppsOfEveryReleaseKeepTheirGuests(t *testing.T) {
	t.Parallel()
	listsNoLogin := wire.AppIDOf(formats.Secret("quiet")).String()
	for _, release := range formats.Releases {
		t.Run(release.Commit, func(t *testing.T) {
			t.Parallel()
			f := formats.Unpack(t, release.Commit)
			n := startReleased(t, f, f.Path("data"))
			created := strings.Fields(n.mustRun(t, "", "apps", "create", "newcomer"))[1]
			n.stop(t)

			n = startReleased(t, f, f.Path("data"))
			// Up to 0.8.0, an app that listed no login method had guests.
			if got, want := n.logInAsGuest(t, listsNoLogin) != "", release.Minor <= 8; got != want {
				t.Errorf("the release's app allows guests: got %v, want %v", got, want)
			}
			if n.logInAsGuest(t, created) != "" {
				t.Error("an app that was created after the upgrade allows guests")
			}
		})
	}
}

func TestRemovedSecretRevokesTheTokensThatItAskedFor(t *testing.T) {
	t.Parallel()
	a := startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir(), "--backend-wait", "10ms")
	var created admin.CreatedApp
	testenv.Check(t, json.Unmarshal([]byte(a.mustRun(t, "", "apps", "create", "game", "--json")), &created))
	bySecret := a.mustRun(t, "", "token", "--app", created.ID, "--admin-token-file", writeFile(t, "secret", created.Secret, 0o600))
	byOperator := a.mustRun(t, "", "token", "--app", created.ID)
	isAdmitted := func(token string) bool {
		resp, err := httpClient.Get("http://" + a.ports.Client[0] + "/room/lobby/?token=" + strings.TrimSpace(token))
		testenv.Check(t, err)
		_ = resp.Body.Close()
		return resp.StatusCode == http.StatusServiceUnavailable // the app has no backend
	}
	if !isAdmitted(bySecret) {
		t.Fatal("the secret's token is rejected before the removal")
	}

	a.mustRun(t, "", "apps", "secret", "add", "game")
	a.mustRun(t, "", "apps", "secret", "remove", "game", created.Secrets[0])
	for _, source := range []string{"from the cache", "after its eviction"} {
		if isAdmitted(bySecret) {
			t.Errorf("the removed secret's token is admitted %s", source)
		}
	}
	if !isAdmitted(byOperator) {
		t.Error("the operator's token is rejected")
	}
}
