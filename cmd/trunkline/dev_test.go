package main

import (
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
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
