package main

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestIgnoredAndUnsafeSettingsCauseWarnings(t *testing.T) {
	t.Parallel()
	token := writeFile(t, "token", "canary-admin-token-of-a-quiet-node", 0o600)
	for settings, want := range map[string]string{
		"":                                 "",
		"--quic=false --udp-addr off":      "",
		"--udp-addr :9000 --insecure-udp":  "",
		"--udp-addr :9000":                 "--udp-addr is ignored",
		"--udp-addr off --insecure-udp":    "--insecure-udp is ignored",
		"--quic":                           "--quic is ignored",
		"--proxy-protocol tcp":             "--proxy-protocol is ignored",
		"--acme-server https://ca.example": "--acme-server is ignored",
		"--dns-addr :5353":                 "--dns-addr is ignored",
		"--usage off --usage-size 1GiB":    "--usage-size is ignored",
		"--admin-token-file=":              "",
		"--usage off --otlp-events --otlp-endpoint http://127.0.0.1:1": "--otlp-events is ignored",
		"--dns-zone play.example.com --dns-ns ns1=10.0.0.1":            "set --dns-ns",
		"--dns-zone play.internal --dns-ns ns1=10.0.0.1":               "",
	} {
		term := newTestCLI("", "TRUNKLINE_TLS", "off", "TRUNKLINE_DATA_DIR", "data", "TRUNKLINE_ADMIN_TOKEN_FILE", token)
		status := runCLI(t, term, append([]string{"config", "check"}, strings.Fields(settings)...)...)
		if got := term.err.String(); status != exitOK || !strings.Contains(got, want) || strings.Count(got, "warning") != min(len(want), 1) {
			t.Errorf("%q: status %d: %q", settings, status, got)
		}
	}
}

func TestNodeLogsItsWarnings(t *testing.T) {
	t.Parallel()
	config := writeFile(t, "c.yaml", "usage: 'off'\nusage-size: 1GiB\nregion: EU\n", 0o600)
	a := startNode(t, "serve", "--tls", "off", "--data-dir", t.TempDir(), "--config", config, "--dns-zone", "play.example.com", "--dns-addr", ":0")
	for _, want := range []string{"--usage-size is ignored", "set --public-addr"} {
		a.err.await(t, want)
	}
	if err := os.WriteFile(config, []byte("usage: 'off'\nusage-size: 1GiB\nregion: EU\nhold: 20s\nlog-level: debug\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a.hangup <- syscall.SIGHUP
	a.err.await(t, "log-level=debug")
	if log := a.err.String(); !strings.Contains(log, "--hold is ignored until") || strings.Count(log, "is ignored until") != 1 {
		t.Errorf("after a reload:\n%s", log)
	}
	_, metrics := fetch(t, httpClient, a.adminURL()+"/metrics")
	if strings.Contains(metrics, "trunkline_data_dir_free_bytes 0\n") || !strings.Contains(metrics, "\ntrunkline_data_dir_free_bytes ") {
		t.Error("the node reports no free space")
	}
}

func TestNodeReportsAMissingCertificate(t *testing.T) {
	t.Parallel()
	a := startNode(t, "serve", "--data-dir", t.TempDir(), "--acme-domain", "edge.example.test", "--acme-email", "a@example.test", "--acme-server", "https://127.0.0.1:1/dir")
	if _, metrics := fetch(t, httpClient, a.adminURL()+"/metrics"); !strings.Contains(metrics, "\ntrunkline_certificates_missing 1\n") {
		t.Error("no certificate counts as missing")
	}
}

func TestStatusShowsAWrongClock(t *testing.T) {
	t.Parallel()
	for millis, want := range map[int64]string{-600_200: "10m0s behind", 20_000: "20s ahead"} {
		var out strings.Builder
		if writeStatusRows(&out, admin.Status{ClockAheadMillis: millis}, nil, nil); !strings.Contains(out.String(), want) {
			t.Errorf("%d ms:\n%s", millis, out.String())
		}
	}
}
