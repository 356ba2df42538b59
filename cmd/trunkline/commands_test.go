package main

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/wire"
)

var update = flag.Bool("update", false, "rewrite the golden files and generated docs")

// checkGolden compares got with the named file in testdata. With -update, it rewrites the file instead.
func checkGolden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs (go test ./cmd/trunkline -update writes it):\n%s", name, got)
	}
}

func TestCommandsPrintTablesAndJSON(t *testing.T) {
	t.Parallel()
	address := startFakeAdmin(t)
	for name, args := range map[string]string{
		"status":        "status",
		"status-other":  "status --node n2",
		"members":       "members",
		"raft-peers":    "raft peers",
		"leave":         "leave --yes",
		"force-remove":  "force-remove n3 --yes",
		"revoke":        "revoke n3 --yes",
		"invite":        "invite --ttl 1h",
		"key-status":    "key status",
		"key-add":       "key add",
		"key-use":       "key use 5f2a9c01",
		"key-drop":      "key drop 77aa0000 --yes",
		"problems":      "problems",
		"backends":      "backends",
		"rooms":         "rooms",
		"rooms-page":    "rooms --limit 1",
		"where":         "where 1z",
		"apps-list":     "apps list",
		"apps-set":      "apps set shop --max-rooms 8",
		"secret-remove": "apps secret remove dev " + gameApp,
		"apps-delete":   "apps delete dev --yes",
		"token":         "token --user ann",
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, append(strings.Fields(args), "--admin", address)...); status != exitOK {
			t.Errorf("%s: status %d: %s", args, status, term.err.String())
		}
		checkGolden(t, name+".txt", term.out.String())
		term = newTestCLI("", "TRUNKLINE_ADMIN", address)
		if status := runCLI(t, term, append(strings.Fields(args), "--json")...); status != exitOK {
			t.Errorf("%s --json: status %d: %s", args, status, term.err.String())
		}
		checkGolden(t, name+".json", term.out.String())
	}
}

func TestSecretsComeFromFileOrNode(t *testing.T) {
	t.Parallel()
	address := startNode(t, "dev").adminURL()
	const mine = "canary-secret-of-30-characters"
	term := newTestCLI("")
	if status := runCLI(t, term, "apps", "create", "shop", "--secret-file", writeFile(t, "secret", mine+"\n", 0o600), "--admin", address); status != exitOK {
		t.Fatalf("from a file: %s", term.err.String())
	}
	if got := term.out.String(); !strings.Contains(got, wire.AppIDOf(mine).String()) || strings.Contains(got, "canary") {
		t.Errorf("printed %s", got)
	}
	term = newTestCLI("")
	if status := runCLI(t, term, "apps", "secret", "add", "dev", "--admin", address); status != exitOK || !strings.Contains(term.out.String(), "appSecret") {
		t.Errorf("generated secret: %d %s%s", status, term.out.String(), term.err.String())
	}
	weak := writeFile(t, "weak", "canary-weak", 0o600)
	term = newTestCLI("")
	if status := runCLI(t, term, "apps", "create", "--secret-file", weak, "--admin", address); status != exitFailed || !strings.Contains(term.err.String(), "--allow-weak-secret") || strings.Contains(term.err.String(), "canary") {
		t.Errorf("weak secret: %d %s", status, term.err.String())
	}
	term = newTestCLI("")
	if status := runCLI(t, term, "apps", "create", "--allow-weak-secret", "--secret-file", weak, "--admin", address); status != exitOK {
		t.Errorf("allowed weak secret: %d %s", status, term.err.String())
	}
	term = newTestCLI("")
	if status := runCLI(t, term, "apps", "create", "--secret", mine, "--admin", address); status != exitUsage {
		t.Errorf("a secret on the command line: status %d", status)
	}
}

func TestCommandErrorsSuggestFix(t *testing.T) {
	t.Parallel()
	address := startFakeAdmin(t)
	for _, tc := range []struct{ args, wantErr string }{
		{"status --admin 127.0.0.1:1", "--admin"},
		{"where zz --admin " + address, "trunkline rooms"},
		{"rooms --app ffff00 --admin " + address, "trunkline apps list"},
		{"apps set dev --login /nowhere.json --max-rooms 1 --admin " + address, "--login"},
		{"status --admin-token-file /nowhere --admin " + address, "--admin-token-file"},
		{"status --admin-ca /nowhere --admin " + address, "--admin-ca"},
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, strings.Fields(tc.args)...); status != exitFailed || !strings.Contains(term.err.String(), tc.wantErr) || term.out.String() != "" {
			t.Errorf("%s: status %d, %s", tc.args, status, term.err.String())
		}
	}
}

func TestWhyNamesItsCommand(t *testing.T) {
	t.Parallel()
	term := newTestCLI("")
	if status := runCLI(t, term, "why", "lobby"); status != exitUsage || !strings.Contains(term.err.String(), "did you mean 'trunkline rooms why'?") {
		t.Errorf("status %d, %s%s", status, term.out.String(), term.err.String())
	}
}

func TestCompletionKnowsEveryCommand(t *testing.T) {
	t.Parallel()
	for _, shell := range []string{"bash", "zsh", "fish"} {
		term := newTestCLI("")
		if status := runCLI(t, term, "completion", shell); status != exitOK {
			t.Fatalf("%s: %d %s", shell, status, term.err.String())
		}
		for _, word := range []string{"serve", "apps secret", "max-rooms", "tls-cert", "fish"} {
			if !strings.Contains(term.out.String(), word) {
				t.Errorf("%s: %q is missing", shell, word)
			}
		}
	}
}

func TestVersion(t *testing.T) {
	t.Parallel()
	term := newTestCLI("")
	if status := runCLI(t, term, "version"); status != exitOK || !strings.HasPrefix(term.out.String(), "trunkline ") {
		t.Errorf("%d %s", status, term.out.String())
	}
	term = newTestCLI("")
	if status := runCLI(t, term, "version", "--json"); status != exitOK || !strings.Contains(term.out.String(), `"go": "go`) {
		t.Errorf("%d %s", status, term.out.String())
	}
}

func TestMessagesAreEscapedForTerminal(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"hello": "hello", "héllo\t1": "héllo\t1", "\x1b[2J": `"\x1b[2J"`, "a\nb": `"a\nb"`, "\xff": `"\xff"`, "": "",
	} {
		if got := escapeForTerminal([]byte(in)); got != want {
			t.Errorf("%q prints as %s, want %s", in, got, want)
		}
	}
}

// Backend names are untrusted, so they must not inject control characters into the operator's terminal.
func TestNamesAreEscapedForTerminal(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	writeRow(&out, "store-1", "a\nfake\trow", "\x1b[2J\x1b]0;owned\a", "\u009b31m", "tab\tbed", "héllo", 7)
	want := "store-1\t\"a\\nfake\\trow\"\t\"\\x1b[2J\\x1b]0;owned\\a\"\t\"\\u009b31m\"\t\"tab\\tbed\"\théllo\t7\n"
	if got := out.String(); got != want {
		t.Errorf("printed %q, want %q", got, want)
	}
}

func TestClientURL(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ bound, tls, admin, want string }{
		{"127.0.0.1:8080", "both", "127.0.0.1", "ws://127.0.0.1:8080"},
		{"[::]:443", "on", "edge.example", "wss://edge.example:443"},
		{"0.0.0.0:80", "off", "::1", "ws://[::1]:80"},
	} {
		got, err := clientURL(admin.Status{TLS: tc.tls, Addresses: map[string][]string{"client": {tc.bound}}}, tc.admin)
		if err != nil || got != tc.want {
			t.Errorf("%+v: %s, %v", tc, got, err)
		}
	}
	if _, err := clientURL(admin.Status{}, ""); err == nil || !strings.Contains(err.Error(), "--url") {
		t.Errorf("%v", err)
	}
}
