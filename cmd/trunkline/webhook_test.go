package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestWebhookCommandsNeverShowTheURLOrAnOldSecret(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/canary-token" {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer receiver.Close()
	a := startNode(t, "dev", "--usage", "off")
	a.mustRun(t, "", "apps", "create", "shop")
	a.mustFail(t, "has no webhook", "apps", "webhook", "show", "shop")
	a.mustFail(t, "invalid event kind", "apps", "webhook", "set", "shop", receiver.URL, "--kind", "join")

	term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
	runCLI(t, term, "apps", "webhook", "set", "shop", receiver.URL)
	if !strings.Contains(term.out.String(), "whsec_") || !strings.Contains(term.err.String(), "--usage off") {
		t.Errorf("set printed no secret or no warning: %s%s", term.out.String(), term.err.String())
	}
	a.mustFail(t, "status 404", "apps", "webhook", "test", "shop")

	file := writeFile(t, "url", receiver.URL+"/canary-token", 0o600)
	out := a.mustRun(t, "", "apps", "webhook", "set", "shop", "--url-file", file, "--kind", "left,joined") +
		a.mustRun(t, "", "apps", "webhook", "test", "shop") +
		a.mustRun(t, "", "apps", "webhook", "show", "shop") +
		a.mustRun(t, "", "apps", "webhook", "show", "shop", "--json") + a.err.String()
	if strings.Contains(out, "canary") || strings.Contains(out, "whsec_") || !strings.Contains(out, "joined,left") {
		t.Errorf("got:\n%s", out)
	}
	a.mustRun(t, "", "apps", "webhook", "remove", "shop")
	a.mustFail(t, "has no webhook", "apps", "webhook", "test", "shop")
}

func TestWebhookSetKeepsTheKindsUnlessTheyAreGiven(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	a := startNode(t, "dev")
	a.mustRun(t, "", "apps", "create", "shop")
	for i, step := range []struct{ flags, kinds string }{
		{"", "all"}, {"--kind joined", "joined"}, {"--kind left", "left"}, {"", "left"}, {"--kind all", "all"}, {"", "all"},
	} {
		out := a.mustRun(t, "", strings.Fields("apps webhook set shop "+receiver.URL+" "+step.flags)...)
		if !strings.Contains(strings.Join(strings.Fields(out), " "), "kinds "+step.kinds) {
			t.Errorf("step %d: want the kinds %s, got:\n%s", i, step.kinds, out)
		}
	}
}
