package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

// stayIn keeps a user in a room until the test ends.
func (a *testNode) stayIn(t *testing.T, room, user, name string) *testCLI {
	t.Helper()
	token := writeFile(t, "token", a.mustRun(t, "", "token", "--user", user, "--name", name), 0o600)
	typing, typed := io.Pipe()
	term, ended := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL()), make(chan struct{})
	term.stdin = typing
	go func() {
		defer close(ended)
		run(context.Background(), []string{"connect", "--timeout", "1m", "--token-file", token, "--", room}, &term.cli)
	}()
	t.Cleanup(func() {
		term.signal <- syscall.SIGINT
		_ = typed.Close()
		<-ended
	})
	term.err.await(t, "connected to ")
	return term
}

func TestBanFindsTheUserOfADisplayName(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev", "--usage", "off")
	startEcho(t, a)
	ann := a.stayIn(t, "abc", "id-1", "Ann")
	a.stayIn(t, "abc", "id-2", "Bob")
	a.stayIn(t, "def", "id-3", "bob")
	a.stayIn(t, "def", "id-4", "id-2")

	a.mustFail(t, `"id-2" (named "Bob") or "id-3"`, "users", "ban", "Bob", "--for=1h")
	term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
	if status := runCLI(t, term, "users", "ban", "ann"); status != exitUsage || !strings.Contains(term.err.String(), "add --for 7d") {
		t.Errorf("without a duration: status %d, %s", status, term.err.String())
	}
	a.mustFail(t, `may mean "id-1"`, "users", "delete", "Ann", "--yes")
	a.mustFail(t, `may mean "id-1"`, "users", "export", "Ann")
	if out := a.mustRun(t, "", "users", "ban", "ann", "--for=forever"); !strings.Contains(out, "id-1") {
		t.Errorf("ban by name: %s", out)
	}
	ann.err.await(t, "banned")
	if out := a.mustRun(t, "", "users", "unban", "Ann"); !strings.Contains(out, "id-1") {
		t.Errorf("unban by name: %s", out)
	}
	for _, c := range []struct {
		args  []string
		warns bool
	}{{[]string{"id-2"}, false}, {[]string{"newcomer"}, true}, {[]string{"Bob", "--id"}, false}} {
		out, warning := a.runWithStderr(t, append([]string{"users", "ban", "--for=1h"}, c.args...)...)
		if !strings.Contains(out, "\n"+c.args[0]+" ") || (warning != "") != c.warns {
			t.Errorf("ban %v: %s%s", c.args, out, warning)
		}
	}
}

func TestRoomNamesThatLookLikePaths(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	for i, room := range []string{"-", "a/b", "..", ".", "/", "//", "%2F", "a/../b", "a/", "?#"} {
		user := fmt.Sprint("user-", i)
		a.stayIn(t, room, user, "Ann")
		if out := a.mustRun(t, "", "sessions", "--", room); !strings.Contains(out, user) || strings.Count(out, "user-") != 1 {
			t.Errorf("sessions of %q: %s", room, out)
		}
		a.mustRun(t, "", "where", "--", room)
		a.mustRun(t, "", "rooms", "why", "--", room)
		if room != "-" && !strings.Contains(a.mustRun(t, "", "close-room", "--", room), "sessions: 1") {
			t.Errorf("close-room %q closed no session", room)
		}
		if room != "-" {
			a.stayIn(t, room, user, "Ann")
			expectMatch(t, a.mustRun(t, "", "close-room", "--keep-process", "--", room), "sessions: 1")
		}
	}
	if _, body := fetch(t, httpClient, a.adminURL()+"/v1/rooms/-/sessions?room=.."); strings.Contains(body, "user-0") || !strings.Contains(body, "sessions") {
		t.Errorf("the parameter does not select the room: %s", body)
	}
}

func TestIDsInUpperCase(t *testing.T) {
	t.Parallel()
	const room = "3k2jd8s9a0zqx"
	a, app := startNode(t, "dev"), strings.ToUpper(wire.AppIDOf(server.DevSecret).String())
	startEcho(t, a)
	a.stayIn(t, room, "ann", "Ann")
	a.stayIn(t, strings.ToUpper(room), "bob", "Bob")
	if out := a.mustRun(t, "", "sessions", strings.ToUpper(room), "--app", app); !strings.Contains(out, "ann") || !strings.Contains(out, "bob") {
		t.Errorf("sessions: %s", out)
	}
	a.stayIn(t, "lobby", "ann", "Ann")
	a.mustFail(t, "not found", "close-room", "LOBBY")
	a.mustRun(t, "", "apps", "create", "Game")
	a.mustRun(t, "", "backends", "--app", "game", "--node", "DEV")
	a.mustRun(t, "", "backends", "--app", app[:12])
	a.mustRun(t, "", "events", "--kind", "Joined, LEFT")
	a.mustFail(t, "drain node dev: no other node", "drain", "DEV", "--dry-run")
	if status, body := postJSON(t, "http://"+a.ports.Client[0]+"/"+app+"/login/anonymous", ""); status != http.StatusOK {
		t.Errorf("login: %s", body)
	}
}

func TestAppNamedDevIsFoundByItsName(t *testing.T) {
	t.Parallel()
	a := startNode(t, "serve", "--tls", "off", "--node-id", "a", "--data-dir", filepath.Join(t.TempDir(), "data"))
	id := strings.Fields(a.mustRun(t, "", "apps", "create", "dev"))[1]
	if out := a.mustRun(t, "", "token", "--app", "dev", "--json"); !strings.Contains(out, id) {
		t.Error("the token is for another app")
	}
}

func TestErrorsNameTheLimit(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	a.mustRun(t, "", "apps", "create", "game")
	for range placement.MaxSecrets - 1 {
		a.mustRun(t, "", "apps", "secret", "add", "game")
	}
	a.mustFail(t, "at most 16 secrets", "apps", "secret", "add", "game")
	login := "http://" + a.ports.Client[0] + "/" + wire.AppIDOf(server.DevSecret).String() + "/login/anonymous"
	if _, body := postJSON(t, login, strings.Repeat(" ", 16<<10+1)); !strings.Contains(body, "16384 bytes") {
		t.Errorf("large login: %s", body)
	}
	a.mustFail(t, "limit is 8192", "connect", "abc", "--timeout", "1s", "--token-file", writeFile(t, "token", strings.Repeat("a", 9000), 0o600))
}
