package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// The app lookup ignores the signal channel. Signal handlers must therefore be installed after the lookup, or Ctrl-C would
// have no effect.
func TestAppLookupCanBeInterrupted(t *testing.T) {
	var captured atomic.Bool
	node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if captured.Load() {
			t.Error("signals are captured during the app lookup")
		}
	}))
	defer node.Close()
	term := newTestCLI("")
	term.installSignalHandlers = func(string) { captured.Store(true) }
	if got := runCLI(t, term, "connect", "lobby", "--app", "game", "--admin", node.URL); got != exitFailed {
		t.Errorf("exit status %d, want %d", got, exitFailed)
	}
}

func TestOversizedCAFileIsRejected(t *testing.T) {
	_, err := loadCertPool("--ca", writeFile(t, "ca.pem", strings.Repeat("x", 4<<20+1), 0o644))
	if err == nil || !strings.Contains(err.Error(), "larger than") {
		t.Errorf("got %v, want a size error", err)
	}
}

// The argument ".." must be rejected. Otherwise URL normalization would turn a request to delete a secret into a request to
// delete the app.
func TestArgumentsCannotSelectAnotherEndpoint(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("unexpected request %s %s", r.Method, r.URL)
	}))
	defer node.Close()
	for _, args := range [][]string{{"apps", "secret", "remove", strings.Repeat("a", 64), ".."}, {"apps", "delete", "", "--yes"}} {
		if runCLI(t, newTestCLI(""), append(args, "--admin", node.URL)...) == exitOK {
			t.Errorf("%q succeeded", args)
		}
	}
}
