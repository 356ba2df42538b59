package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestDevWarnsOfABackendOfAnotherApp(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	const mistyped = "dev-secrte"
	b, err := sdk.NewBackend(sdk.BackendConfig{Addrs: a.ports.Tunnel[:1], Secret: mistyped, Plain: true}, sdk.Handlers{})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- b.Run(t.Context()) }()
	a.err.await(t, "a backend of another app has attached")
	if n := strings.Count(a.err.String(), "a backend of another app"); n != 1 || !strings.Contains(a.err.String(), "app="+shortID(wire.AppIDOf(mistyped).String())+"\n") {
		t.Errorf("warned %d times: %s", n, a.err.String())
	}
	a.stop(t)
	t.Cleanup(func() { <-ended })
}

func TestDevAdmitsOtherMachinesOnlyWithAPrivateSecret(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	const private = "5f0c1d7e9a3b4c68a2e7d1f09b8c3a46"
	a.mustRun(t, "", "apps", "secret", "add", "dev", "--secret-file", writeFile(t, "secret", private, 0o600))

	// A backend reaches the node through a proxy on loopback, as other devices do through a starter's Vite.
	attach := func(header, secret string) error {
		proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: a.ports.Client[0]})
			r.Out.Header.Set(header, "192.0.2.7")
		}})
		defer proxy.Close()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		cfg := sdk.BackendConfig{Addrs: []string{proxy.URL}, Secret: sdk.Secret(secret), Plain: true, OnAttached: func(string) { stop() }}
		b, err := sdk.NewBackend(cfg, sdk.Handlers{})
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Run(ctx); ctx.Err() == nil {
			return err
		}
		return nil
	}

	for _, tc := range []struct {
		header, secret string
		isAdmitted     bool
	}{
		{"Via", server.DevSecret, false},
		{"X-Forwarded-For", server.DevSecret, false},
		{"Forwarded", server.DevSecret, false},
		{"Via", "of an unlisted app", false},
		{"Via", private, true},
		{"X-Unrelated", server.DevSecret, true},
	} {
		if err := attach(tc.header, tc.secret); (err == nil) != tc.isAdmitted {
			t.Errorf("%+v: got %v", tc, err)
		}
	}
	a.err.await(t, "trunkline apps secret add dev")
}

func TestServeRejectsTheDataOfDev(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startNode(t, "dev", "--data-dir", dir).stop(t)

	term := newTestCLI("")
	status := runCLI(t, term, withFreePorts("serve", "--tls", "off", "--data-dir", dir)...)
	if status == 0 || !strings.Contains(term.err.String(), "secrets are published") {
		t.Errorf("status %d: %s", status, term.err.String())
	}
}

func TestDevPrintsOneURLFirstAndLogsOnlyWarnings(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	if want := "Open " + strings.Replace(a.adminURL(), "127.0.0.1", "localhost", 1) + "\n"; !strings.HasPrefix(a.out.String(), want) {
		t.Errorf("the output does not begin with %q:\n%s", want, a.out.String())
	}
	startEcho(t, a)
	a.expectEcho(t, "hello\n", "lobby")
	for line := range strings.Lines(a.err.String()) {
		if !strings.Contains(line, "this leader was paused") { // a valid warning on a busy machine
			t.Errorf("logged without a mistake: %s", line)
		}
	}
}

func TestClientsOfDevTrustItAfterARestart(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	client := clientTrusting(t, a.ports.CAFile)
	a.stop(t)
	b := startNode(t, "dev")
	if code, _ := fetch(t, client, "https://"+b.ports.Client[0]+"/livez"); code != http.StatusOK {
		t.Errorf("status %d", code)
	}
}

func TestTokenOfDevIsValidAfterARestart(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	tokens := []string{a.mustRun(t, "", "token"), a.mustRun(t, "", "token", "--user", "ann", "--name", "Ann")}
	a.stop(t)
	b := startNode(t, "dev")
	startEcho(t, b)
	for _, token := range tokens {
		b.expectEcho(t, "hello\n", "lobby", "--token-file", writeFile(t, "token", token, 0o600))
	}
}
