package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestRoutesLeadRequestsToRooms(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev", "--room", "path:/docs/{room}", "--default-room", "home", "--login", "server")
	_, port, _ := strings.Cut(a.ports.Client[0], ":")
	a.out.await(t, "ws://localhost:"+port+"/docs/lobby\n")
	attached, app := make(chan struct{}, 8), wire.AppIDOf(server.DevSecret).String()
	b, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: a.ports.Tunnel[:1], Secret: server.DevSecret, Plain: true, OnAttached: func(string) { attached <- struct{}{} },
	}, sdk.Handlers{
		Message: func(_ *sdk.Room, from *sdk.Session, data []byte) { _ = from.Send(append([]byte("echo "), data...)) },
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			w.Header().Set("Set-Cookie", "s=1; Domain=example.com")
			_, _ = fmt.Fprintf(w, "room %s at %s", r.Name(), req.URL.RequestURI())
		},
	})
	testenv.Check(t, err)
	testenv.Go(t, b.Run)
	testenv.Receive(t, attached, "the backend does not attach")
	a.mustRun(t, "", "apps", "create", "chat")
	a.mustRun(t, "", "apps", "route", "set", "chat", "chat.example.com", "--room", "query:id")
	a.mustRun(t, "", "apps", "route", "set", app, "docs.example.com", "--room", "header:X-Room", "--login", "server")

	for _, tc := range []struct{ method, host, target, want string }{
		{"GET", "localhost:" + port, "/docs/plan/a?b=c", "200 [s=1; Domain=example.com] room plan at /docs/plan/a?b=c"},
		{"GET", a.ports.Client[0], "/", "200 [s=1; Domain=example.com] room home at /"},
		{"POST", "localhost", "/" + app + "/login/anonymous", `200 [] {"token"`},
		{"GET", "localhost", "/room/plan", "401 "},
		{"GET", "app.localhost", "/readyz", "200 [s=1; Domain=example.com] room home at /readyz"},
		{"GET", "Docs.Example.com.:443", "/readyz", "200 [s=1] room notes at /readyz"},
		{"GET", "chat.example.com", "/?id=a", "401 "},
	} {
		req, err := http.NewRequestWithContext(t.Context(), tc.method, "http://"+a.ports.Client[0]+tc.target, nil)
		testenv.Check(t, err)
		req.Host, req.Header, req.Close = tc.host, http.Header{"X-Room": {"notes"}}, true
		resp, err := http.DefaultClient.Do(req)
		testenv.Check(t, err)
		body, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if got := fmt.Sprintf("%d %s %s", resp.StatusCode, resp.Header["Set-Cookie"], body); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s%s: got %.100q, want %q", tc.host, tc.target, got, tc.want)
		}
	}
	a.expectEcho(t, "hello\n", "plan", "--app", app)
}

func TestRouteCommandsWarnOfAMissingCertificate(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev", "--tls-name", "docs.localhost")
	a.mustRun(t, "", "apps", "create", "shop")
	if status := runCLI(t, newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL()), "apps", "route", "set", "shop", "docs.localhost"); status != 2 {
		t.Errorf("without --room: status %d", status)
	}
	a.mustFail(t, "one whole segment", "apps", "route", "set", "shop", "docs.localhost", "--room", "path:/docs")
	for host, warns := range map[string]bool{"http://Docs.localhost:8080/": false, "bücher.example": true} {
		term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
		status := runCLI(t, term, "apps", "route", "set", "shop", host, "--room", "path:/a,b/{room}", "--room", "query:id", "--login", "server")
		if status != 0 || strings.Contains(term.err.String(), "no certificate covers") != warns {
			t.Errorf("%s: status %d: %s", host, status, term.err.String())
		}
	}
	if out := a.mustRun(t, "", "apps", "list"); !strings.Contains(out, "docs.localhost,xn--bcher-kva.example") {
		t.Errorf("apps list: %s", out)
	}
	a.mustRun(t, "", "apps", "route", "delete", "shop", "Bücher.example")
	if out := a.mustRun(t, "", "apps", "route", "list"); !strings.Contains(out, "path:/a,b/{room} query:id") || strings.Contains(out, "xn--") {
		t.Errorf("route list: %s", out)
	}
}

func TestRouteSetChangesOnlyWhatIsGiven(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	a.mustRun(t, "", "apps", "create", "shop")
	for _, step := range []struct{ args, want string }{
		{"a.example.com --room query:id --exclusive", "room query:id default room - login token exclusive yes"},
		{"A.example.com. --default-room home", "room query:id default room home login token exclusive yes"},
		{"a.example.com --login server", "room query:id default room home login server exclusive yes"},
		{"a.example.com --no-exclusive --room=", "room - default room home login server exclusive no"},
		{"a.example.com --login token --room query:r --default-room=", "room query:r default room - login token exclusive no"},
		{"*.b.example.com --frame-ancestors https://example.org", "exclusive no frame ancestors https://example.org"},
		{"*.b.example.com --exclusive", "exclusive yes frame ancestors https://example.org"},
		{"*.b.example.com --frame-ancestors=", "exclusive yes certificate"},
	} {
		out := a.mustRun(t, "", strings.Fields("apps route set shop "+step.args)...)
		if got := strings.Join(strings.Fields(out), " "); !strings.Contains(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.args, got, step.want)
		}
	}
}

func TestRouteDeleteAsksBeforeItOpensRooms(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	a.mustRun(t, "", "apps", "create", "shop")
	for _, step := range []struct{ command, question string }{
		{"set shop a.example.com --default-room home --exclusive", ""},
		{"set shop b.example.com --default-room home --exclusive", ""},
		{"delete shop a.example.com", ""},
		{"delete shop B.example.com", "opens /room/ and /agent/"},
		{"delete shop b.example.com --yes", ""},
		{"set shop *.c.example.com", ""},
		{"delete shop *.c.example.com", "into every room"},
		{"delete shop *.c.example.com --yes", ""},
	} {
		term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
		status := runCLI(t, term, strings.Fields("apps route "+step.command)...)
		if (status == exitOK) != (step.question == "") || !strings.Contains(term.err.String(), step.question) {
			t.Errorf("%s: status %d: %s", step.command, status, term.err.String())
		}
	}
}
