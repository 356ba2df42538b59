package main

import (
	"encoding/json"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestConnectSkipsUnreachableNodes(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	admins := "127.0.0.1:1," + a.ports.Admin[0]
	stderr := a.expectEcho(t, "hello\n", "abc", "--admin", admins, "--url", "ws://127.0.0.1:1,ws://"+a.ports.Client[0])
	if strings.Count(stderr, "connected to ") != 1 || strings.Contains(stderr, "msg=connected") {
		t.Errorf("want the connection reported once: %s", stderr)
	}
	a.expectEcho(t, "hello\n", "abc", "--admin", admins)
}

// The backend deduplicates messages per user, so a renewed token must have the same user ID.
func TestConnectKeepsItsUser(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	node, err := admin.NewClient(a.ports.Admin[0], "", nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &tokenSource{nodes: []*admin.Client{node}, app: gameApp}
	first, err := m.token(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	user := m.user
	if again, err := m.token(t.Context(), false); err != nil || again != first {
		t.Errorf("the second connect has another token, error %v", err)
	}
	if renewed, err := m.token(t.Context(), true); err != nil || renewed == first || m.user != user {
		t.Errorf("the new token is for user %q, want a fresh one for %q, error %v", m.user, user, err)
	}
}

func TestConnectRejectsInvalidURLs(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"nonsense", "http://127.0.0.1:80", "ws://", "ws://127.0.0.1:0", "ws://127.0.0.1:99999", "ws://127.0.0.1:", "tcp://127.0.0.1", "wss://https://a", "ws://a:x", "ws://a?b", "tcp://a:1/edge"} {
		term := newTestCLI("")
		if status := runCLI(t, term, "connect", "abc", "--url", text); status != exitUsage || !strings.Contains(term.err.String(), "--url") {
			t.Errorf("%s: status %d, %s", text, status, term.err.String())
		}
	}
	for _, text := range []string{"ws://edge.example", "wss://example.com/edge", "wss://[::1]:443/", "tcp://10.0.0.1:7148", "tls://edge.example:7148"} {
		if err := checkClientURL(text); err != nil {
			t.Error(err)
		}
	}
}

func TestConnectReportsMissingDevApp(t *testing.T) {
	t.Parallel()
	a := startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir())
	a.mustFail(t, "has no dev app; set --app to an app from 'trunkline apps list'", "connect", "abc")
}

func TestInvalidRoomIsUsageError(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"where", "connect"} {
		term := newTestCLI("", "TRUNKLINE_ADMIN", "127.0.0.1:1")
		if status := runCLI(t, term, command, strings.Repeat("a", 65)); status != exitUsage || !strings.Contains(term.err.String(), "1 to 64 bytes") {
			t.Errorf("%s: status %d: %s", command, status, term.err.String())
		}
	}
}

func TestConnectReportsMissingBackend(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	term := newTestCLI("hello\n")
	ended := make(chan int, 1)
	go func() {
		ended <- runCLI(t, term, "connect", "abc", "--wait", "1m", "--timeout", "1m", "--admin", a.ports.Admin[0])
	}()
	term.err.await(t, "app dev has no backend, waiting for one (in a clone of Trunkline, `go run ./examples/chat`")
	startEcho(t, a)
	term.out.await(t, "echo hello\n")
	term.signal <- syscall.SIGINT
	if status := <-ended; status != exitOK || term.out.String() != "echo hello\n" {
		t.Errorf("status %d, %q: %s", status, term.out.String(), term.err.String())
	}
}

func TestAdminFlagWithTheClientPortNamesTheAdminPort(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	a.mustFail(t, "client port; use its admin port (default 7180)", "connect", "abc", "--admin", a.ports.Client[0])
}

// The connect command must not drop lines when it reads input faster than the node accepts messages.
func TestConnectSendsLongInputWhole(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	a.expectEcho(t, strings.Repeat("hello\n", 100_000), "abc")
}

// Public certificates usually cover only host names, but connect dials the IP address that the node reports.
func TestConnectAcceptsACertificateWithoutTheNodesAddress(t *testing.T) {
	t.Parallel()
	cert, key := writeFile(t, "cert.pem", "", 0o600), writeFile(t, "key.pem", "", 0o600)
	writeCertificate(t, cert, key)
	a := startNode(t, "dev", "--tls", "on", "--tls-cert", cert, "--tls-key", key)
	startEcho(t, a)
	a.mustRun(t, "hello\n", "connect", "lobby", "--wait", "1ms", "--ca", cert)
}

func TestConnectByQUIC(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	a.mustRun(t, "hello\n", "connect", "lobby", "--wait", "1ms", "--ca", a.ports.CAFile, "--url", "quic://"+a.ports.QUIC[0])
}

func TestRoomsArePaginated(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	for _, room := range []string{"1", "2", "3"} {
		a.expectEcho(t, "hello\n", room)
	}
	var first, last admin.RoomList
	err := json.Unmarshal([]byte(a.mustRun(t, "", "rooms", "--json", "--limit", "2")), &first)
	if err != nil || len(first.Rooms) != 2 || first.Next != gameApp+"/2" {
		t.Fatalf("first page: %+v, %v", first, err)
	}
	err = json.Unmarshal([]byte(a.mustRun(t, "", "rooms", "--json", "--limit", "2", "--after", first.Next)), &last)
	if err != nil || len(last.Rooms) != 1 || last.Rooms[0].Room != "3" || last.Next != "" {
		t.Errorf("last page: %+v, %v", last, err)
	}
}

func TestConnectSaysWhyTheRoomWaits(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	term, status := newTestCLI("hello\n", "TRUNKLINE_ADMIN", a.adminURL()), make(chan int, 1)
	go func() { status <- runCLI(t, term, "connect", "lobby", "--wait", "1m", "--timeout", "1m") }()
	t.Run("until the first backend stops", func(t *testing.T) {
		startEcho(t, a)
		term.out.await(t, "echo hello")
	})
	term.err.await(t, "the room is waiting: the room has no backend\n")
	startEcho(t, a)
	term.err.await(t, "the room runs again\n")
	if term.signal <- syscall.SIGINT; <-status != exitOK || term.out.String() != "echo hello\n" {
		t.Errorf("connect failed, or printed %q", term.out.String())
	}
}
