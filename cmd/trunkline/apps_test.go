package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

func (a *testNode) mustFail(t *testing.T, why string, args ...string) {
	t.Helper()
	term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
	if status := runCLI(t, term, args...); status != exitFailed || !strings.Contains(term.err.String(), why) {
		t.Errorf("%v: status %d: %s", args, status, term.err.String())
	}
}

// Rule 4.2: No app can take over another app's ID or secret, even if an operator sets the ID.
func TestAppKeepsTheIDThatHathoraGaveIt(t *testing.T) {
	t.Parallel()
	a := startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir(), "--node-id", "n1")
	const secret, other = "canary-of-an-earlier-node", "canary-of-a-different-application"
	old := strings.Repeat("0123abcd", 8)
	secretFile, otherFile := writeFile(t, "old", secret, 0o600), writeFile(t, "other", other, 0o600)
	var created admin.CreatedApp
	if err := json.Unmarshal([]byte(a.mustRun(t, "", "apps", "create", "--id", old, "--secret-file", secretFile, "--json")), &created); err != nil {
		t.Fatal(err)
	}
	if created.ID != old || created.Secret != "" || len(created.Secrets) != 1 || created.Secrets[0] != wire.AppIDOf(secret).String() {
		t.Fatalf("created %+v", created)
	}
	token := strings.TrimSpace(a.mustRun(t, "", "token", "--app", old))

	// Hathora's builder registers without the app ID, and server-sdk 0.4.1 registers with it.
	for i, registration := range []string{`{"appSecret":%q,"storeId":"s%d"}`, `{"appId":"` + old + `","appSecret":%q,"storeId":"s%d"}`} {
		nc, err := net.Dial("tcp", a.ports.Tunnel[0])
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fmt.Fprintf(nc, registration, secret, i); err != nil {
			t.Fatal(err)
		}
		a.err.await(t, fmt.Sprintf("name=s%d", i))
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+a.ports.Client[0]+"/"+old+"/create", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", token)
		resp, err := httpClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("create with backend s%d: %s", i, resp.Status)
		}
		_ = nc.Close()
		// Wait until the backend has detached, so that the next create cannot use the closed tunnel.
		a.err.await(t, fmt.Sprintf("name=s%d gen=1 reason=", i))
	}

	a.mustFail(t, "exists", "apps", "create", "--id", old, "--secret-file", otherFile)
	a.mustFail(t, "in use by app "+old, "apps", "create", "--secret-file", secretFile)
	a.mustFail(t, "64 hex digits", "apps", "create", "--id", "mygame", "--secret-file", otherFile)
	a.mustRun(t, "", "apps", "create", "--secret-file", otherFile)
	a.mustFail(t, "in use by app "+wire.AppIDOf(other).String(), "apps", "secret", "add", old, "--secret-file", otherFile)
	if log := a.err.String(); strings.Contains(log, "canary") {
		t.Errorf("a secret is in the log:\n%s", log)
	}
}

// `apps create` must reject the ID of an app that a backend created implicitly, because that app may have live clients.
//
// Proves rule 4.2.
func TestNewAppCannotClaimExistingID(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	file := writeFile(t, "secret", "canary-that-wants-the-dev-app", 0o600)
	a.mustFail(t, "exists", "apps", "create", "--id", wire.AppIDOf(server.DevSecret).String(), "--secret-file", file)
	a.expectEcho(t, "hello\n", "abc")
}

func TestAppNamesAreUnique(t *testing.T) {
	t.Parallel()
	a := startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir(), "--node-id", "n1")
	a.mustRun(t, "", "apps", "create", "--name", "shop")
	a.mustRun(t, "", "apps", "create", "--name", "bakery")
	a.mustFail(t, "trunkline apps secret add", "apps", "create", "--name", "shop")
	a.mustFail(t, "choose another name", "apps", "set", "bakery", "--name", "shop")
	a.mustRun(t, "", "apps", "set", "shop", "--name", "shop", "--max-rooms", "7")
	a.mustRun(t, "", "token", "--app", "shop")
}

func TestWithoutQuorumIsSetAndOutlastsOtherChanges(t *testing.T) {
	t.Parallel()
	a := startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir(), "--node-id", "n1")
	a.mustRun(t, "", "apps", "create", "--name", "shop", "--without-quorum", "serve")
	for _, step := range [][3]string{
		{"--max-rooms", "7", "serve"}, {"--without-quorum", "pause", "pause"}, {"--max-rooms", "8", "pause"}, {"--without-quorum", "serve", "serve"},
	} {
		out := a.mustRun(t, "", "apps", "set", "shop", step[0], step[1])
		if !strings.Contains(strings.Join(strings.Fields(out), " "), "without quorum "+step[2]) {
			t.Errorf("after %s %s, want %s:\n%s", step[0], step[1], step[2], out)
		}
	}
}

// A removed secret stays invalid even with --apps open, which accepts any other secret.
func TestRemovedAppSecretIsRejected(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev", "--apps", "open")
	var created admin.CreatedApp
	if err := json.Unmarshal([]byte(a.mustRun(t, "", "apps", "create", "--json")), &created); err != nil {
		t.Fatal(err)
	}
	var added admin.AppSecret
	if err := json.Unmarshal([]byte(a.mustRun(t, "", "apps", "secret", "add", created.ID, "--json")), &added); err != nil {
		t.Fatal(err)
	}
	lookUpUser := func(secret string) int {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+a.ports.Client[0]+"/"+created.ID+"/users/unknown", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", secret)
		resp, err := httpClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	for _, secret := range []string{created.Secret, added.Secret} {
		if status := lookUpUser(secret); status != http.StatusNotFound {
			t.Errorf("a secret of the app: status %d, want 404 for the user", status)
		}
	}
	if out := a.mustRun(t, "", "apps", "secret", "remove", created.ID, created.Secrets[0]); !strings.Contains(out, "disconnected 0 ") {
		t.Errorf("the output lacks the number of disconnected backends: %s", out)
	}
	if status := lookUpUser(created.Secret); status != http.StatusUnauthorized {
		t.Errorf("the removed secret: status %d, want 401", status)
	}
	if status := lookUpUser(added.Secret); status != http.StatusNotFound {
		t.Errorf("the secret that is left: status %d, want 404 for the user", status)
	}
}
