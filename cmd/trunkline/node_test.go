package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// testNode is a node that runs in this process, started through the command line.
type testNode struct {
	*testCLI
	portsFile string
	ports     struct {
		Client, QUIC, Tunnel, TCP, Node, Admin, Metrics []string
		CAFile                                          string
	}
	status chan int
}

// withFreePorts inserts flags for free loopback ports after the command name.
func withFreePorts(args ...string) []string {
	return slices.Insert(slices.Clone(args), 1,
		"--bind-addr", "127.0.0.1", "--client-addr", ":0", "--tunnel-addr", ":0", "--tcp-addr", ":0", "--udp-addr", ":0",
		"--gossip-addr", ":0", "--node-addr", ":0", "--admin-addr", "127.0.0.1:0", "--drain", "200ms")
}

// startNode starts a node on free ports and waits until it is up.
func startNode(t *testing.T, args ...string) *testNode {
	t.Helper()
	a := launchNode(t, args...)
	if args[0] == "dev" {
		a.out.await(t, "Ctrl-C stops it")
	} else {
		a.err.await(t, "the node is up")
		a.err.await(t, "node_addr")
	}
	a.readPorts(t)
	return a
}

// startJoiningNode starts a node that keeps trying to join an unreachable cluster.
func startJoiningNode(t *testing.T, args ...string) *testNode {
	t.Helper()
	a := launchNode(t, append(args, "--join", "127.0.0.1:1")...)
	a.err.await(t, "127.0.0.1:1")
	a.readPorts(t)
	return a
}

func launchNode(t *testing.T, args ...string) *testNode {
	a := &testNode{testCLI: newTestCLI(""), status: make(chan int, 1), portsFile: filepath.Join(t.TempDir(), "ports.json")}
	a.launch(t, append(withFreePorts(args...), "--ports-file", a.portsFile))
	return a
}

func (a *testNode) launch(t *testing.T, args []string) {
	go func() { a.status <- run(context.Background(), args, &a.cli) }()
	t.Cleanup(func() {
		if a.status != nil {
			a.stop(t)
		}
	})
}

func (a *testNode) readPorts(t *testing.T) {
	t.Helper()
	text, err := os.ReadFile(a.portsFile)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &a.ports); err != nil {
		t.Fatal(err)
	}
}

// stop sends SIGTERM and returns the exit status.
func (a *testNode) stop(t *testing.T) int {
	t.Helper()
	a.signal <- syscall.SIGTERM
	status := testenv.Receive(t, a.status, "the node does not stop:\n%s", &a.err)
	a.status = nil
	return status
}

func (a *testNode) adminURL() string { return "http://" + a.ports.Admin[0] }

// expectEcho sends input with the connect command, checks the echo backend's replies and returns stderr.
func (a *testNode) expectEcho(t *testing.T, input string, args ...string) string {
	t.Helper()
	term, status := newTestCLI(input, "TRUNKLINE_ADMIN", a.adminURL()), make(chan int, 1)
	go func() {
		status <- runCLI(t, term, append([]string{"connect", "--wait", "1m", "--timeout", "1m"}, args...)...)
	}()
	want := "echo " + strings.ReplaceAll(strings.TrimSuffix(input, "\n"), "\n", "\necho ") + "\n"
	term.out.await(t, want)
	term.signal <- syscall.SIGINT
	if got := <-status; got != exitOK || term.out.String() != want {
		t.Errorf("status %d, output %.200q: %s", got, term.out.String(), term.err.String())
	}
	return term.err.String()
}

func (a *testNode) mustRun(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	term := newTestCLI(stdin, "TRUNKLINE_ADMIN", a.adminURL())
	if status := runCLI(t, term, args...); status != exitOK {
		t.Fatalf("%v: status %d: %s", args, status, term.err.String())
	}
	return term.out.String()
}

// httpClient disables keep-alives so that parallel tests do not share connections.
var httpClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func fetch(t *testing.T, c *http.Client, url string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := c.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// startEcho attaches a backend of the dev app that echoes every message.
func startEcho(t *testing.T, a *testNode) {
	t.Helper()
	attached := make(chan struct{}, 8)
	b, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{a.ports.Tunnel[0]}, Secret: server.DevSecret, BackendName: "store-1", Plain: true,
		Login:      &sdk.Login{Anonymous: &sdk.AnonymousLogin{Separator: "-"}, Nickname: &sdk.NicknameLogin{}},
		OnAttached: func(string) { attached <- struct{}{} },
	}, sdk.Handlers{
		Message: func(_ *sdk.Room, from *sdk.Session, data []byte) { _ = from.Send(append([]byte("echo "), data...)) },
	})
	if err != nil {
		t.Fatal(err)
	}
	testenv.Go(t, b.Run)
	testenv.Receive(t, attached, "the backend does not attach:\n%s", &a.err)
}

// The test checks only the fastest of several starts. A busy machine delays some starts, but a regression delays every
// start.
func TestDevStartsWithinASecond(t *testing.T) {
	if info, _ := debug.ReadBuildInfo(); slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector slows the start")
	}
	var took []time.Duration
	for range 20 {
		begun := time.Now()
		a := startNode(t, "dev")
		took = append(took, time.Since(begun))
		a.stop(t)
		if slices.Min(took) <= time.Second {
			return
		}
	}
	t.Errorf("every start took more than a second: %v", took)
}

func TestDevPrintsBanner(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	app := wire.AppIDOf(server.DevSecret).String()
	for _, want := range []string{
		a.ports.Client[0], a.ports.Tunnel[0], a.ports.Admin[0], app, server.DevSecret, "CA       " + a.ports.CAFile,
		"curl", "trunkline token --admin " + a.adminURL(),
	} {
		if !strings.Contains(a.out.String(), want) {
			t.Errorf("the banner lacks %s:\n%s", want, a.out.String())
		}
	}
	if strings.Contains(a.out.String(), "Hathora") {
		t.Errorf("the banner speaks of Hathora:\n%s", a.out.String())
	}

	if status := a.mustRun(t, "", "status"); !strings.Contains(status, a.ports.TCP[0]) {
		t.Errorf("the status lacks the address for TCP clients:\n%s", status)
	}

	if status := a.stop(t); status != exitOK {
		t.Errorf("status %d after SIGTERM: %s", status, a.err.String())
	}
}

// clientTrusting returns a client that trusts caFile and expects a certificate for localhost.
func clientTrusting(t *testing.T, caFile string) *http.Client {
	t.Helper()
	pool, err := loadCertPool("--ca", caFile)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: "localhost"}}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func TestDevAcceptsPlainAndTLSOnOnePort(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	if code, _ := fetch(t, httpClient, "http://"+a.ports.Client[0]+"/livez"); code != http.StatusOK {
		t.Errorf("plain: %d", code)
	}
	if code, _ := fetch(t, clientTrusting(t, a.ports.CAFile), "https://"+a.ports.Client[0]+"/readyz"); code != http.StatusOK {
		t.Errorf("TLS: %d", code)
	}
}

func TestConnectTalksToABackend(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	a.expectEcho(t, "hello\nworld\n", "abc")
	// The reply can arrive while the room is still tentative, so poll until the status changes.
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); {
		if !strings.Contains(a.mustRun(t, "", "where", "abc", "--json"), "tentative") {
			break
		}
	}
	var where admin.RoomLocationList
	if err := json.Unmarshal([]byte(a.mustRun(t, "", "where", "abc", "--json")), &where); err != nil {
		t.Fatal(err)
	}
	if len(where.Where) != 1 || where.Where[0].Status != "firm" || where.Where[0].Owner == nil || where.Where[0].Owner.BackendName != "store-1" || where.Where[0].Owner.NodeID != "dev" || where.Where[0].NodeID != "dev" || !where.Where[0].Owner.Connected {
		t.Errorf("where: %+v", where)
	}
	a.expectEcho(t, "hello\n", "Café №7")
	if list := a.mustRun(t, "", "where", "Café №7"); !strings.Contains(list, "store-1") {
		t.Errorf("where: %s", list)
	}
	var st admin.Status
	if err := json.Unmarshal([]byte(a.mustRun(t, "", "status", "--json")), &st); err != nil {
		t.Fatal(err)
	}
	if st.Backends != 1 || st.Rooms != 2 || st.Apps != 1 || !st.Ready {
		t.Errorf("status: %+v", st)
	}
	if list := a.mustRun(t, "", "rooms", "--app", "dev"); !strings.Contains(list, "abc") {
		t.Errorf("rooms: %s", list)
	}
	if list := a.mustRun(t, "", "backends"); !strings.Contains(list, "store-1") || !strings.Contains(list, "native") {
		t.Errorf("backends: %s", list)
	}
	term := newTestCLI("x\n", "TRUNKLINE_ADMIN", a.adminURL())
	if status := runCLI(t, term, "connect", "abc", "--token-file", writeFile(t, "token", "canary.not.token", 0o600)); status != exitFailed || !strings.Contains(term.err.String(), "code 4002") || strings.Contains(term.err.String(), "canary") {
		t.Errorf("a bad token: status %d, %s", status, term.err.String())
	}
}

// Every metric has a help text, and no metric exposes a room or user.
func TestMetricsOfAWorkingNode(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	a.expectEcho(t, "hello\n", "s0mestate", "--user", "s0meuser")
	api := sdk.API{URL: "http://" + a.ports.Client[0], App: wire.AppIDOf(server.DevSecret).String()}
	if _, err := api.Create(t.Context(), strings.TrimSpace(a.mustRun(t, "", "token")), nil); err != nil {
		t.Fatal(err)
	}
	code, text := fetch(t, httpClient, a.adminURL()+"/metrics")
	if code != http.StatusOK {
		t.Fatalf("%d %s", code, text)
	}
	names := regexp.MustCompile(`(?m)^# TYPE trunkline_(\S+)`).FindAllStringSubmatch(text, -1)
	if len(names) < 40 {
		t.Errorf("only %d metrics", len(names))
	}
	for _, m := range names {
		if m[1] != "build_info" && !admin.HasHelp(m[1]) {
			t.Errorf("%s has no help text in admin/help.go", m[1])
		}
	}
	for _, never := range []string{"s0mestate", "s0meuser", server.DevSecret} {
		if strings.Contains(text, never) {
			t.Errorf("the metrics name %s", never)
		}
	}
	for _, want := range []string{`trunkline_metrics_refused{reason="labels"} 0`, `trunkline_metrics_refused{reason="repeated"} 0`, "trunkline_table_rooms 2"} {
		if !strings.Contains(text, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
	for _, histogram := range []string{"edge_join", "edge_create", "table_commit", "usage_join_time"} {
		if !regexp.MustCompile(`(?m)^trunkline_` + histogram + `_seconds_count(\{.*\})? [1-9]`).MatchString(text) {
			t.Errorf("the histogram %s is empty", histogram)
		}
	}
}

func TestListedAppLifecycle(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	args := []string{"serve", "--tls", "off", "--data-dir", dir, "--node-id", "n1"}
	a := startNode(t, args...)
	var created admin.CreatedApp
	if err := json.Unmarshal([]byte(a.mustRun(t, "", "apps", "create", "--max-rooms", "7", "--json")), &created); err != nil {
		t.Fatal(err)
	}
	if created.Secret == "" || wire.AppIDOf(created.Secret).String() != created.ID || created.Settings.MaxRooms != 7 {
		t.Fatalf("created %+v", created)
	}
	token := strings.TrimSpace(a.mustRun(t, "", "token", "--app", created.ID[:8]))
	term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
	if status := runCLI(t, term, "token", "--app", wire.AppIDOf("unlisted").String()); status != exitFailed || !strings.Contains(term.err.String(), "apps create") {
		t.Errorf("a token of an app that is not listed: %d %s", status, term.err.String())
	}
	var added admin.AppSecret
	if err := json.Unmarshal([]byte(a.mustRun(t, "", "apps", "secret", "add", created.ID, "--json")), &added); err != nil {
		t.Fatal(err)
	}
	a.mustRun(t, "", "apps", "secret", "remove", created.ID, created.Secrets[0])
	term = newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
	if status := runCLI(t, term, "apps", "secret", "remove", created.ID, added.Fingerprint); status != exitFailed || !strings.Contains(term.err.String(), "last secret") {
		t.Errorf("removing the last secret: %d %s", status, term.err.String())
	}
	a.mustRun(t, "", "apps", "set", created.ID, "--max-body", "5GiB", "--compression")
	a.mustRun(t, "", "apps", "set", created.ID, "--max-message", "64KiB", "--greeting")
	if status := a.stop(t); status != exitOK {
		t.Fatalf("status %d: %s", status, a.err.String())
	}

	// The app, its settings and the key that signed the token must survive a restart.
	b := startNode(t, args...)
	var list admin.AppList
	if err := json.Unmarshal([]byte(b.mustRun(t, "", "apps", "list", "--json")), &list); err != nil {
		t.Fatal(err)
	}
	if len(list.Apps) != 1 || list.Apps[0].Settings.MaxBody != 5<<30 || !list.Apps[0].Settings.Compression {
		t.Errorf("a later change has lost --max-body or --compression: %+v", list.Apps)
	}
	if len(list.Apps) != 1 || list.Apps[0].Settings.MaxMessage != 64<<10 || !list.Apps[0].Settings.Greeting || len(list.Apps[0].Secrets) != 1 || list.Apps[0].Secrets[0] != added.Fingerprint {
		t.Errorf("after a restart: %+v", list)
	}
	term = newTestCLI("", "TRUNKLINE_ADMIN", b.adminURL())
	if status := runCLI(t, term, "connect", "abc", "--token-file", writeFile(t, "token", token, 0o600), "--app", created.ID, "--timeout", "400ms"); status != exitFailed || strings.Contains(term.err.String(), "code 4002") || !strings.Contains(term.err.String(), "trunkline backends") {
		t.Errorf("token from before the restart: %d %s", status, term.err.String())
	}
	b.mustRun(t, "", "apps", "delete", created.ID, "--yes")
	if got := b.mustRun(t, "", "apps", "list", "--json"); strings.Contains(got, created.ID) {
		t.Errorf("after deleting: %s", got)
	}
	for _, secret := range []string{created.Secret, added.Secret, token} {
		if log := a.err.String() + b.err.String(); strings.Contains(log, secret) {
			t.Errorf("a secret is in the log:\n%s", log)
		}
	}
}

func TestServeReadsChangedCertificates(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	writeCertificate(t, cert, key)
	if err := os.Chmod(key, 0o644); err != nil {
		t.Fatal(err)
	}
	term := newTestCLI("")
	if status := runCLI(t, term, "serve", "--tls-cert", cert, "--tls-key", key, "--data-dir", dir); status != exitFailed || !strings.Contains(term.err.String(), "chmod 600") {
		t.Errorf("a key that others may read: %d %s", status, term.err.String())
	}
	if err := os.Chmod(key, 0o600); err != nil {
		t.Fatal(err)
	}
	a := startNode(t, "serve", "--tls-cert", cert, "--tls-key", key, "--data-dir", filepath.Join(dir, "data"), "--node-id", "n1")
	first := servedCertificate(t, a.ports.Client[0])
	writeCertificate(t, cert, key)
	a.err.await(t, "the certificate was replaced")
	if second := servedCertificate(t, a.ports.Client[0]); string(first) == string(second) {
		t.Error("the old certificate is still served")
	}
	if conn := testnet.Dial(t, a.ports.Client[0]); true {
		_, _ = io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
		if got, _ := io.ReadAll(io.LimitReader(conn, 12)); strings.HasPrefix(string(got), "HTTP/1.1 200") {
			t.Error("serve accepts plain HTTP")
		}
		_ = conn.Close()
	}
}

func servedCertificate(t *testing.T, address string) []byte {
	t.Helper()
	d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
	conn, err := d.DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw
}

// A node must release its file locks on shutdown, because an in-process restart reopens the same data directory.
func TestNodeThatNeverJoinedReleasesItsFiles(t *testing.T) {
	t.Parallel()
	args := []string{"serve", "--tls", "off", "--data-dir", t.TempDir(), "--key-file", writeKeyFile(t), "--node-id", "n1"}
	startJoiningNode(t, args...).stop(t)
	startNode(t, args...)
}

func TestTakenPortNamesPortAndFlag(t *testing.T) {
	t.Parallel()
	var lc net.ListenConfig
	taken, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	for _, flag := range []string{"--client-addr", "--tunnel-addr", "--tcp-addr", "--gossip-addr", "--node-addr", "--admin-addr"} {
		term := newTestCLI("")
		if status := runCLI(t, term, withFreePorts("dev", flag, "127.0.0.1:"+port)...); status != exitFailed {
			t.Errorf("%s: status %d, want 1", flag, status)
		}
		if got := term.err.String(); !strings.Contains(got, "port "+port+" is in use") || !strings.Contains(got, flag) {
			t.Errorf("%s: %s", flag, got)
		}
	}
}
