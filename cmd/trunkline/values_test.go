package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// checkConfig runs `config check` with a configuration file, and returns both of its outputs together.
func checkConfig(t *testing.T, yaml string, env []string, flags ...string) string {
	t.Helper()
	term := newTestCLI("", env...)
	runCLI(t, term, append([]string{"config", "check", "--for", "dev", "--config", writeFile(t, "c.yaml", yaml, 0o600)}, flags...)...)
	return term.out.String() + term.err.String()
}

func TestTildeIsTheHomeDirectoryUnlessThePathExistsAsWritten(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(t.TempDir())
	for source, out := range map[string]string{
		"file":     checkConfig(t, "data-dir: ~/data", nil),
		"variable": checkConfig(t, "", []string{"TRUNKLINE_DATA_DIR", "~/data\r"}),
		"flag":     checkConfig(t, "", nil, "--data-dir=~/data"),
	} {
		if !strings.Contains(out, "("+home+"/data)") || strings.Contains(out, "warning") {
			t.Errorf("%s: %s", source, out)
		}
	}
	g, _, err := parseArgs(t, newTestCLI(""), "snapshot", "save", "~/backup")
	if err != nil || g.Snapshot.Save.File != home+"/backup" {
		t.Errorf("argument: got %q, %v", g.Snapshot.Save.File, err)
	}
	if err := os.WriteFile(filepath.Join(home, "c.yaml"), []byte("tls-cert: ~/a, ~/b"), 0o600); err != nil {
		t.Fatal(err)
	}
	g, _, err = parseArgs(t, newTestCLI("", "TRUNKLINE_CONFIG", "~/c.yaml"), "serve")
	if got := strings.Join(g.Serve.TLSCert, " "); err != nil || got != home+"/a "+home+"/b" {
		t.Errorf("list in a file below ~: got %q, %v", got, err)
	}
	if err := os.MkdirAll("~/data", 0o700); err != nil {
		t.Fatal(err)
	}
	if out := checkConfig(t, "data-dir: ~/data", nil); !strings.Contains(out, "(~/data)") || !strings.Contains(out, "warning: using") {
		t.Errorf("existing folder: %s", out)
	}
}

func TestSettingsAreShownAsUsedOrRejected(t *testing.T) {
	t.Parallel()
	for yaml, want := range map[string]string{
		"issuer-hosts: a, b ,, [::1]": "(a,b,[::1])",
		"issuer-hosts: a b":           "invalid --issuer-hosts",
		"issuer-hosts: https://a":     "invalid --issuer-hosts",
		"node-id: Node-A":             "(node-a)",
		"region: EU":                  "(eu)",
		"log-level: WARN":             "(warn)",
		"token-ttl: 0":                "--token-ttl 0 means the default of 24h",
		"login-retention: 0":          "c.yaml (365d)",
		"token-ttl: 5ms":              "at least 1s",
		"login-retention: 5m":         "at least 1h",
		"nickname-retention: 5m":      "at least 1h",
		"hold: 0":                     "invalid --hold",
		"grace: 100ms":                "invalid --grace",
		"data-dir: $HOME/data":        "only a shell expands",
		"data-dir: ~":                 "~ is null in YAML",
		"data-dir: ~no-such-user/a":   "expand ~",
		"region: z\xfcrich":           "encoding",
	} {
		if out := checkConfig(t, yaml, nil); !strings.Contains(out, want) {
			t.Errorf("%q: want %q in:\n%s", yaml, want, out)
		}
	}
	out := checkConfig(t, "", []string{"TRUNKLINE_HOLD", "20s\r", "TRUNKLINE_PLAIN_FROM", "private, 192.0.2.0/24\r"})
	if !strings.Contains(out, "(20s)") || !strings.Contains(out, "(private,192.0.2.0/24)") || strings.Contains(out, "--buffer-memory: default (0B)") {
		t.Errorf("variables with CR: %s", out)
	}
}

func TestEmptyRangeIsRejected(t *testing.T) {
	t.Parallel()
	if _, _, err := parseArgs(t, newTestCLI(""), "events", "--since", "0"); err == nil || !strings.Contains(err.Error(), "more than 0") {
		t.Errorf("got %v", err)
	}
}

func TestErrorsAndLogsEscapeControlCharacters(t *testing.T) {
	t.Parallel()
	const name = "a\u202eb\u009bc\x1b[2Jd\u200f"
	term := newTestCLI("")
	reportError(&term.cli, usageErrorf("backend %s is gone", name))
	term.serverProcess("json", "info", nil).Log.Info("joined", "name", name)
	term.serverProcess("text", "info", nil).Log.Info("joined", "name", name)
	if out := term.err.String(); strings.ContainsAny(out, "\u202e\u009b\x1b\u200f") || strings.Count(out, `a\u202eb`) != 3 {
		t.Errorf("got %q", out)
	}
}
