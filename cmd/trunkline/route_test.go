package main

import (
	"strings"
	"testing"
)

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
