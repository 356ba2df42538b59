//go:build unix

package main

import (
	"context"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// socketPath avoids t.TempDir, whose paths can exceed the limit for sockets.
func socketPath(t *testing.T) string {
	dir, err := os.MkdirTemp("", "trunkline")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return filepath.Join(dir, "admin.sock")
}

func serveOnSocket(t *testing.T, socket string) []string {
	return []string{"serve", "--tls", "off", "--data-dir", t.TempDir(), "--admin-addr", "unix:" + socket}
}

func TestCommandsFindTheAdminSocket(t *testing.T) {
	t.Parallel()
	socket := socketPath(t)
	killed, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		t.Fatal(err)
	}
	killed.SetUnlinkOnClose(false)
	_ = killed.Close()
	a := startNode(t, serveOnSocket(t, socket)...)
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket is %v: %v", info, err)
	}
	for command, want := range map[string]string{
		"health": "ready", "status": "unix:" + socket, "invite": "", "apps create": "",
		"members --admin unix:" + socket: "live", "snapshot save " + filepath.Join(t.TempDir(), "table.snap"): "",
	} {
		term := newTestCLI("")
		term.adminSocket = socket
		if status := runCLI(t, term, strings.Fields(command)...); status != exitOK || !strings.Contains(term.out.String(), want) {
			t.Errorf("%s: status %d: %s%s", command, status, term.out.String(), term.err.String())
		}
	}
	term := newTestCLI("", "TRUNKLINE_ADMIN", "unix:"+socket+".other")
	term.adminSocket = socket
	if status := runCLI(t, term, "health"); status != exitFailed || !strings.Contains(term.err.String(), socket+".other") {
		t.Errorf("an explicit address: status %d: %s", status, term.err.String())
	}
	a.stop(t)
	if _, err := os.Stat(socket); err == nil {
		t.Error("the socket outlasts the node")
	}
}

func TestAdminSocketReplacesNothingInUse(t *testing.T) {
	t.Parallel()
	taken, file := socketPath(t), socketPath(t)
	ln, err := net.Listen("unix", taken)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{taken: "is in use", file: "is not a socket", "admin.sock": "absolute path"} {
		term := newTestCLI("")
		if status := runCLI(t, term, withFreePorts(serveOnSocket(t, path)...)...); status == exitOK || !strings.Contains(term.err.String(), want) {
			t.Errorf("%s: status %d: %s", path, status, term.err.String())
		}
	}
}

// Proves rule operators.4.
func TestConsoleOfASocketNeedsItsLink(t *testing.T) {
	t.Parallel()
	socket := socketPath(t)
	startNode(t, serveOnSocket(t, socket)...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	term, status := newTestCLI(""), make(chan int, 1)
	go func() { status <- run(ctx, []string{"console", "--admin", "unix:" + socket, "--port", "0"}, &term.cli) }()
	term.err.await(t, "Ctrl-C")
	base, code, _ := strings.Cut(strings.TrimSpace(term.out.String()), "/#once=")
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Transport: httpClient.Transport, Jar: jar}
	expect := func(method, path, body string, want int) {
		t.Helper()
		req, _ := http.NewRequestWithContext(ctx, method, base+path, strings.NewReader(body))
		req.Header.Set("Origin", base)
		req.Header.Set("Content-Type", "application/json")
		resp, err := browser.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if _ = resp.Body.Close(); resp.StatusCode != want {
			t.Errorf("%s %s: status %d, want %d", method, path, resp.StatusCode, want)
		}
	}
	expect("GET", "/", "", http.StatusOK)
	expect("GET", "/v1/status", "", http.StatusUnauthorized)
	expect("GET", "/v1/snapshot", "", http.StatusUnauthorized)
	expect("POST", "/v1/invites", "{}", http.StatusUnauthorized)
	expect("POST", "/v1/console/login", `{"code":"`+code+`"}`, http.StatusNoContent)
	expect("GET", "/v1/status", "", http.StatusOK)
	expect("GET", "/v1/live", "", http.StatusOK)
	expect("GET", "/v1/snapshot", "", http.StatusForbidden)
	expect("POST", "/v1/invites", "{}", http.StatusForbidden)
	if cancel(); <-status != exitOK {
		t.Error(term.err.String())
	}
}
