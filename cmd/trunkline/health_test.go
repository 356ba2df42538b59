package main

import (
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

func TestJoiningNodeIsLiveButNotReady(t *testing.T) {
	t.Parallel()
	a := startJoiningNode(t, "dev", "--key-file", writeKeyFile(t), "--log-level", "debug")
	a.mustFail(t, "the node is starting", "health")
	a.mustFail(t, "has not joined", "members")
	a.mustFail(t, "has not joined", "key", "status")
	a.mustFail(t, "has not joined", "snapshot", "save", filepath.Join(t.TempDir(), "table.snap"))
	client := clientTrusting(t, a.ports.CAFile)
	for path, want := range map[string]int{"/livez": http.StatusOK, "/readyz": http.StatusServiceUnavailable, "/v2/rooms": http.StatusServiceUnavailable} {
		for _, scheme := range []string{"http://", "https://"} {
			code, body := fetch(t, client, scheme+a.ports.Client[0]+path)
			if code != want || code != http.StatusOK && !strings.Contains(body, `"not_ready"`) {
				t.Errorf("%s %s: %d %s", scheme, path, code, body)
			}
		}
	}
}

// The container's health check must work without flags, even if the admin port uses TLS for remote clients.
func TestHealthWorksWithTLSAdminPort(t *testing.T) {
	t.Parallel()
	token := writeFile(t, "token", "canary-admin-token-of-a-health-check", 0o600)
	a := startNode(t, "dev", "--allow-remote", "--admin-addr", "0.0.0.0:0", "--admin-token-file", token)
	_, port, err := net.SplitHostPort(a.ports.Admin[0])
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"health"}, {"status", "--admin-token-file", token}, {"status", "--admin-token-file", token, "--admin-ca", a.ports.CAFile, "--admin", "https://localhost:" + port},
	} {
		term := newTestCLI("", "TRUNKLINE_ADMIN", "http://127.0.0.1:"+port)
		if status := runCLI(t, term, args...); status != exitOK {
			t.Errorf("%v: status %d: %s", args, status, term.err.String())
		}
	}
}

func TestAdminFlagAcceptsSeveralAddresses(t *testing.T) {
	t.Parallel()
	term := newTestCLI("", "TRUNKLINE_ADMIN", "127.0.0.1:1,"+startFakeAdmin(t))
	if status := runCLI(t, term, "apps", "list"); status != exitOK {
		t.Errorf("status %d: %s", status, term.err.String())
	}
}

// Proves rule operators.4.
func TestMetricsPortServesOnlyMetricsAndHealth(t *testing.T) {
	t.Parallel()
	token := writeFile(t, "token", "canary-admin-token-of-a-scraped-node", 0o600)
	a := startNode(t, "dev", "--metrics-addr", ":0", "--admin-token-file", token, "--pprof")
	base := "http://" + a.ports.Metrics[0]
	for path, want := range map[string]string{"/metrics": "trunkline_raft_leading 1", "/livez": "ok", "/readyz": "ready\n", "/readyz?verbose&node=other": "ready\n"} {
		if code, body := fetch(t, httpClient, base+path); code != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("%s: %d %.200s", path, code, body)
		}
	}
	for _, path := range []string{"/", "/v1/status", "/v1/snapshot", "/v1/invites", "/v1/live", "/debug/pprof/"} {
		if code, _ := fetch(t, httpClient, base+path); code != http.StatusNotFound {
			t.Errorf("%s: %d", path, code)
		}
	}
	if code, _ := fetch(t, httpClient, a.adminURL()+"/metrics"); code != http.StatusUnauthorized {
		t.Errorf("the admin port without a token: %d", code)
	}
}
