package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// pollUntil repeats a query of the usage data. The node paces such queries.
func pollUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// visit joins a room of the dev app, and leaves it.
func (a *testNode) visit(t *testing.T, user, name string) {
	t.Helper()
	token, err := sdk.IssueToken(server.DevSecret, sdk.UserToken{User: user, Name: name})
	testenv.Check(t, err)
	ctx, leave := context.WithTimeout(t.Context(), time.Minute)
	defer leave()
	client, err := sdk.NewClient(sdk.ClientConfig{
		App: appOrDev(""), Addrs: []string{"ws://" + a.ports.Client[0]}, Room: "lobby", Token: token, OnConnected: func(sdk.Connected) { leave() },
	})
	testenv.Check(t, err)
	_ = client.Run(ctx) // a failed join causes no event below
	pollUntil(t, "the event of the leave", func() bool {
		return strings.Contains(a.mustRun(t, "", "events", "--user", user, "--limit", "1", "--json"), `"kind": "left"`)
	})
}

func TestUsageAndEventsOfARealNode(t *testing.T) {
	t.Parallel()
	a := startNode(t, "dev")
	startEcho(t, a)
	a.visit(t, "ann", "=Ann")
	a.visit(t, "bob", "ann")
	secret := "--app-secret-file=" + writeFile(t, "secret", server.DevSecret, 0o600)
	share := "--app-secret-file=" + writeFile(t, "share", strings.Split(a.mustRun(t, "", "apps", "share", "dev"), "#share=")[1], 0o600)
	for _, tc := range [][2]string{
		{"usage", `(?ms)^joins sum .* 2$.*^failover_gap p50 [ -]+$.*^users distinct .* 2$`},
		{"usage --since 1h --by transport " + secret, `(?m)^joins sum websocket +2$`},
		{"usage joins --since 5m " + share, `(?s)^TIME +JOINS SUM\n.*\ntotal +2\n$`},
		{"usage joins --step day --csv", `^time,joins sum \(count\),silentNodes\n`},
		{"usage joins --json", `"total": 2`},
		{"events --user bob --room lobby --backend store-1 --kind joined " + secret, `^TIME +KIND.*\n.* joined +bob +ann +lobby .*\n$`},
		{"events --csv --limit 1 --kind joined", `^time,kind,.*\n.*,joined,.*,bob,ann,.*\n$`},
		{"events --csv --since 1h", `,ann,'=Ann,`},
		{"users export ann " + secret, `(?s)"rejected": false.*"kind": "joined"`},
	} {
		if out := a.mustRun(t, "", strings.Fields(tc[0])...); !regexp.MustCompile(tc[1]).MatchString(out) {
			t.Errorf("%s: the output does not match %s:\n%s", tc[0], tc[1], out)
		}
	}
	checkExportMatchesOnlyTheID(t, a)
	a.mustRun(t, "", "users", "ban", "ann", "--for=1h")
	if out := a.mustRun(t, "", "users", "export", "ann"); !strings.Contains(out, `"expires"`) {
		t.Errorf("the export lacks the ban:\n%s", out)
	}
	a.mustRun(t, "", "apps", "unshare", "dev")
	for command, want := range map[string]string{
		"usage " + share: "no app has the secret", "usage --app dev " + secret: "mutually exclusive", "usage nonsense": "nonsense",
		"events --from yesterday": "2026-03-14", "events -f --to 2026-03-14": "mutually exclusive", "users delete bob": "canceled",
	} {
		term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
		if runCLI(t, term, strings.Fields(command)...) == exitOK || !strings.Contains(term.err.String(), want) {
			t.Errorf("%s: want an error with %q, got %q", command, want, term.err.String())
		}
	}
	if term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL()); runCLI(t, term, "users", "delete", "--yes", "--", "=Ann") == exitOK {
		t.Error("deleting by a display name reports success")
	}
	if out := a.mustRun(t, "delete\n", "users", "delete", "ann"); !strings.Contains(out, "ban stays") {
		t.Errorf("the deletion does not mention the ban: %s", out)
	}
	if out := a.mustRun(t, "", "disconnects"); strings.Contains(out, "=Ann") || !strings.Contains(out, "bob") {
		t.Errorf("disconnects after the deletion:\n%s", out)
	}
}

// checkExportMatchesOnlyTheID expects that the user bob has joined with the display name "ann", after the user ann.
func checkExportMatchesOnlyTheID(t *testing.T, a *testNode) {
	if out := a.mustRun(t, "", "users", "export", "ann"); strings.Contains(out, `"bob"`) {
		t.Errorf("the export has another user with that display name:\n%s", out)
	}
	client, err := admin.NewClient(a.adminURL(), "", httpClient.Transport)
	testenv.Check(t, err)
	a.visit(t, "ann", "=Ann")
	all, err := allEventsOf(t.Context(), client, admin.EventQuery{User: "ann", Kinds: []string{admin.EventJoined}, Limit: 1})
	if err != nil || len(all.Events) != 2 {
		t.Errorf("pages of one event yield %+v, %v; want two joins", all.Events, err)
	}
}

func TestUserDataCommandsWorkWithUsageOff(t *testing.T) {
	t.Parallel()
	key := writeKeyFile(t)
	on := startNode(t, "dev", "--node-id", "n1", "--key-file", key)
	off := startNode(t, "dev", "--node-id", "n2", "--key-file", key, "--join", on.ports.Node[0], "--usage", "off")
	startEcho(t, on)
	on.visit(t, "ann", "Ann")
	off.mustRun(t, "", "users", "export", "ann")
	pollUntil(t, "the deletion on the other node", func() bool {
		off.mustRun(t, "", "users", "delete", "ann", "--yes")
		return !strings.Contains(on.mustRun(t, "", "events"), "Ann")
	})
}

func unusedAddress(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.14.1:0") // no other test binds this address, so the port stays free
	if err != nil {
		t.Skipf("the system has only one loopback address: %v", err)
	}
	testenv.Check(t, ln.Close())
	return ln.Addr().String()
}

func TestFollowedEventsSurviveARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, next := startNode(t, "dev", "--data-dir", dir), unusedAddress(t)
	startEcho(t, a)
	a.visit(t, "ann", "Ann")
	term, status := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL()+","+next), make(chan int, 1)
	args := []string{"events", "-f", "--json", "--kind", "joined", "--app-secret-file", writeFile(t, "secret", server.DevSecret, 0o600)}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { status <- run(ctx, args, &term.cli) }()
	term.out.await(t, "ann")
	a.visit(t, "bob", "Bob")
	a.stop(t)
	term.err.await(t, "retrying")
	a = startNode(t, "dev", "--data-dir", dir, "--admin-addr", next)
	startEcho(t, a)
	a.visit(t, "cleo", "Cleo")
	term.out.await(t, "cleo")
	cancel()
	var users []string
	for line := range strings.Lines(term.out.String()) {
		var e admin.Event
		testenv.Check(t, json.Unmarshal([]byte(line), &e))
		users = append(users, e.User)
	}
	if got := <-status; got != exitOK || !slices.Equal(users, []string{"ann", "bob", "cleo"}) {
		t.Errorf("status %d, joins of %q", got, users)
	}
}

func TestEventsShowNoControlCharactersAndWarnOnce(t *testing.T) {
	const hostile = "a\x1b[2J\u009b\u202e\r\t"
	list := admin.EventList{
		Events:  []admin.Event{{User: hostile, Name: hostile, RoomName: hostile, Text: hostile}},
		Missing: []admin.MissingDay{{KeptOneOf: 4, MissingUsers: 750}}, Silent: []admin.Silence{{NodeID: "n2"}},
	}
	for _, flags := range []reportFlags{{}, {CSV: true}, {outputFlags: outputFlags{JSON: true}}} {
		term := newTestCLI("")
		p := &eventPrinter{eventsCommand: &eventsCommand{reportFlags: flags, Follow: true}, w: &term.cli, names: shortID}
		testenv.Check(t, p.write(list))
		testenv.Check(t, p.write(list))
		if out := term.out.String(); strings.ContainsAny(out, "\x1b\u009b\u202e\r\t") || !strings.Contains(out, "[2J") {
			t.Errorf("output %q", out)
		}
		if text := term.err.String(); strings.Count(text, "about 750 users are missing") != 1 || strings.Count(text, "node n2") != 1 {
			t.Errorf("warnings %q", text)
		}
	}
}

func TestUsageTableShowsUnknownValuesAndSilentNodes(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2026, 3, n, 0, 0, 0, 0, time.UTC) }
	var out strings.Builder
	writeUsageSteps(&out, admin.Usage{
		Step: admin.StepDay, Times: []time.Time{day(1), day(2)}, Silent: []admin.Silence{{NodeID: "n2", From: day(2), To: day(3)}},
		Series: []admin.Series{{Metric: "bytes_in", Stat: "sum", Unit: "bytes", Values: []*float64{new(1536.0), nil}, Total: new(1536.0)}},
	})
	if want := "TIME\tBYTES_IN SUM\tSILENT NODES\n2026-03-01\t1.5KiB\t\n2026-03-02\t-\tn2\ntotal\t1.5KiB\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestDocsListEveryUsageMetricAndEventKind(t *testing.T) {
	var b strings.Builder
	b.WriteString("\n| Metric | Unit | Statistics | Also grouped by | Description |\n|---|---|---|---|---|\n")
	for _, m := range admin.Metrics() {
		if m.Daily {
			m.Help += " Daily."
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", m.Name, m.Unit, strings.Join(m.Stats, ", "), strings.Join(m.By, ", "), m.Help)
	}
	checkGenerated(t, "reference/admin-api.md", "metrics", b.String())

	page, err := os.ReadFile("../../docs/reference/admin-api.md")
	testenv.Check(t, err)
	_, section, _ := strings.Cut(string(page), "| Kind |")
	section, _, _ = strings.Cut(section, "\n\n")
	var kinds []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(.+?)` \\|").FindAllStringSubmatch(section, -1) {
		kinds = append(kinds, row[1])
	}
	if !slices.Equal(kinds, admin.EventKinds()) {
		t.Errorf("admin-api.md lists the event kinds %q, want %q", kinds, admin.EventKinds())
	}
}
