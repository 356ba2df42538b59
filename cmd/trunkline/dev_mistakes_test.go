package main

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

var devAppID = wire.AppIDOf(server.DevSecret).String()

func runUntilTestEnds(t *testing.T, run func(context.Context) error) {
	ended := make(chan error, 1)
	go func() { ended <- run(t.Context()) }()
	t.Cleanup(func() { <-ended })
}

func launchClient(t *testing.T, url, token string) {
	t.Helper()
	c, err := sdk.NewClient(sdk.ClientConfig{Addrs: []string{url}, App: devAppID, Room: "lobby", Token: token, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	runUntilTestEnds(t, c.Run)
}

func launchBackend(t *testing.T, addr string, login *sdk.Login) {
	t.Helper()
	cfg := sdk.BackendConfig{Addrs: []string{addr}, Secret: server.DevSecret, Plain: true, Login: login, Log: slog.New(slog.DiscardHandler)}
	b, err := sdk.NewBackend(cfg, sdk.Handlers{})
	if err != nil {
		t.Fatal(err)
	}
	runUntilTestEnds(t, b.Run)
}

func TestDevWarnsOfAMissingBackendAndOfATokenOfAnEarlierRun(t *testing.T) {
	t.Parallel()
	earlier, later := startNode(t, "dev"), startNode(t, "dev")
	api := sdk.API{URL: "http://" + earlier.ports.Client[0], App: devAppID}
	token, err := api.LoginAnonymous(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	launchClient(t, "ws://"+earlier.ports.Client[0], token)
	earlier.err.await(t, "the dev app has no backend; start your backend with the node address "+earlier.ports.Tunnel[0]+
		", or create a game with 'trunkline new my-game'")
	launchClient(t, "ws://"+later.ports.Client[0], token)
	later.err.await(t, "token is from an earlier run")
}

func TestDevWarnsOfAWrongPort(t *testing.T) {
	t.Parallel()
	awaitWarning := func(a *testNode, addr string) {
		t.Helper()
		a.err.await(t, "wrong port "+strings.TrimPrefix(addr, "127.0.0.1:")+"; connect backends to "+a.ports.Tunnel[0]+" and clients to "+a.ports.Client[0])
	}
	a := startNode(t, "dev")
	for _, addr := range []string{a.ports.Client[0], a.ports.TCP[0], a.ports.Admin[0]} {
		launchBackend(t, addr, nil)
		awaitWarning(a, addr)
	}
	launchClient(t, "tcp://"+a.ports.Tunnel[0], "token")
	awaitWarning(a, a.ports.Tunnel[0])

	b := startNode(t, "dev") // a node warns only once per port within the log interval
	for _, addr := range []string{b.ports.Tunnel[0], b.ports.TCP[0], b.ports.Admin[0]} {
		launchClient(t, "ws://"+addr, "token")
		awaitWarning(b, addr)
	}
}

func TestJoinAtAClientPortNamesTheNodePort(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev", "--tls", "off")
	launchNode(t, "dev", "--key-file", writeKeyFile(t), "--join", a.ports.Client[0]).err.await(t, "check that this is a node port")
}

func TestDevRedirectsBrowsersFromTheClientPortToTheConsole(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+a.ports.Client[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Sec-Fetch-Mode", "navigate")
	resp, err := httpClient.Transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if target := resp.Header.Get("Location"); !strings.HasPrefix(a.out.String(), "Open "+target+"\n") {
		t.Errorf("status %d, redirected to %q", resp.StatusCode, target)
	}
}

func TestInvalidLoginSettingsAreReported(t *testing.T) {
	t.Parallel()
	const want = "google: clientId contains an empty string"
	a := startNode(t, "dev")
	issuers := map[string]sdk.OIDCLogin{"acme": {Issuer: "https://id.example", ClientIDs: []string{"game"}, JWKS: "keys.json"}}
	launchBackend(t, a.ports.Tunnel[0], &sdk.Login{Google: &sdk.GoogleLogin{}, OIDC: issuers})
	a.err.await(t, want+"; oidc acme: invalid jwks")

	term, file := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL()), writeFile(t, "login.json", `{"google":{"clientId":""}}`, 0o600)
	if status := runCLI(t, term, "apps", "set", "dev", "--login", file); status != exitFailed || !strings.Contains(term.err.String(), want) {
		t.Errorf("apps set: status %d: %s", status, term.err.String())
	}
}
