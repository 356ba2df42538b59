package main

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/cluster/trust"
)

func TestInvalidSettingsAreUsageErrors(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ args, wantErr string }{
		{"serve", "--tls off"},
		{"serve --tls off", "--data-dir"},
		{"serve --tls both --data-dir x", "--tls-cert"},
		{"serve --tls-cert a.pem", "requires one --tls-key"},
		{"serve --tls off --tls-cert a --tls-key b", "mutually exclusive"},
		{"serve --tls maybe", "must be one of"},
		{"serve --tls-cert a,b --tls-key c", "2 certificates and 1 keys"},
		{"serve --acme-domain edge.example.com", "--acme-email"},
		{"serve --acme-email ops@example.com", "--acme-domain"},
		{"serve --acme-domain " + strings.Repeat("long-", 17) + "x.test --acme-email ops@example.com", "at most 90"},
		{"serve --acme-domain *.example.com --acme-email ops@example.com", "require a --dns-zone"},
		{"serve --acme-domain *.example.com --acme-email ops@example.com --dns-zone play.example.com", "require a --dns-zone"},
		{"serve --acme-domain 10.0.0.1 --acme-email ops@example.com", "host name"},
		{"serve --acme-domain edge.example.com --acme-email ops@example.com --tls off", "mutually exclusive"},
		{"serve --acme-domain edge.example.com --acme-email ops@example.com --acme-server http://a", "https"},
		{"serve --acme-domain edge.example.com --acme-email ops@example.com --acme-http-addr 80", "--acme-http-addr"},
		{"serve --dns-zone example", "--dns-zone"},
		{"serve --geo-db cities.mmdb", "--geo-db requires --dns-zone"},
		{"serve --dns-zone play.example.com --dns-addr 53", "--dns-addr"},
		{"serve --dns-zone play.example.com --dns-region eu", "10.0.0.0/8=eu"},
		{"serve --dns-zone play.example.com --dns-ns 203.0.113.53", "ns1=203.0.113.53"},
		{"serve --public-addr 203.0.113.1,203.0.113.2", "one IPv4 and one IPv6"},
		{"serve --public-addr play.example.com", "use an IP address"},
		{"serve --max-message 16MiB", "15MiB"},
		{"serve --max-message 0", "--max-message: must be more than 0"},
		{"serve --max-body 0", "--max-body: must be more than 0"},
		{"serve --hold 45s", "less than 45s"},
		{"serve --limit-conns-per-ip=-1", "no limit"},
		{"serve --node-id Node_1", "--node-id"},
		{"serve --region EU!", "--region"},
		{"serve --plain-from 10.0.0.1", "CIDR"},
		{"serve --proxy-from 10.0.0.1", "--proxy-from"},
		{"serve --proxy-protocol udp", "must be one of"},
		{"serve --public-url example.com", "--public-url"},
		{"serve --public-url https://example.com/a//b", "--public-url"},
		{"serve --client-addr 8080", "--client-addr"},
		{"serve --client-addr :99999", "65535"},
		{"serve --client-addr example.com:1", "IP address"},
		{"serve --bind-addr example.com", "IP address"},
		{"serve --hold", "requires a value"},
		{"serve --nonsense", "unknown flag"},
		{"dev --bind-addr 0.0.0.0", "--allow-remote"},
		{"dev --client-addr 10.0.0.1:80", "--allow-remote"},
		{"dev --admin-addr 0.0.0.0:7180", "--allow-remote"},
		{"serve --join 10.0.0.1", "--key-file"},
		{"dev --join 10.0.0.1", "trunkline keygen"},
		{"serve --join a:b --key-file x", "--join"},
		{"serve --join a:0 --key-file x", "65535"},
		{"serve --join http://a --key-file x", "--join"},
		{"serve --join a:8080 --client-addr :8080 --key-file x", "--client-addr; use the --node-addr port"},
		{"serve --join a:7946 --key-file x", "--gossip-addr; use the --node-addr port"},
		{"serve --bootstrap-expect 3 --key-file x", "--join"},
		{"serve --bootstrap-expect=-1", "--bootstrap-expect"},
		{"serve --max-voters 4", "1, 3, 5 or 7"},
		{"serve --max-voters 9", "--max-voters"},
		{"serve --forget-after 5m", "at least 10m"},
		{"serve --forget-after=-1h", "between 0 and 100 years"},
		{"serve --forget-after soon", "invalid duration"},
		{"serve --profile wide", "must be one of"},
		{"serve --gossip-addr 7946", "--gossip-addr"},
		{"serve --node-addr example.com:7947", "IP address"},
		{"serve --advertise-addr 0.0.0.0", "--advertise-addr"},
		{"serve --advertise-addr a:65535", "--advertise-addr"},
		{"serve --advertise-addr a:b:c", "--advertise-addr"},
		{"dev --node-addr 10.0.0.1:7947", "--allow-remote"},
		{"dev --port 9000", "--client-addr"},
		{"dev --bots 1001", "--bots 1001"},
		{"dev --nodes 10", "--nodes"},
		{"dev --rtt us,eu", "--nodes"},
		{"dev --nodes 2 --rtt us,moon", "us, eu or ap"},
		{"dev --nodes 2 --rtt us --region eu", "--region"},
		{"dev --nodes 2 --bind-addr 127.0.0.9", "--bind-addr"},
		{"dev --nodes 2 --client-addr :0", "--client-addr"},
		{"dev --nodes 2 --tcp-addr 127.0.0.1:7148", "--tcp-addr"},
		{"config check --for unknown", "must be one of"},
		{"rooms --limit 0", "--limit"},
		{"apps set dev", "nothing to change"},
		{"where", "expected"},
		{"completion csh", "must be one of"},
		{"status --admin ftp://x", "--admin"},
		{"frobnicate", "unexpected argument"},
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, strings.Fields(tc.args)...); status != exitUsage {
			t.Errorf("%s: status %d, want 2", tc.args, status)
		}
		if got := term.err.String(); !strings.Contains(got, tc.wantErr) || !strings.Contains(got, "--help") {
			t.Errorf("%s: got %q, want %q in it", tc.args, got, tc.wantErr)
		}
		if term.out.String() != "" {
			t.Errorf("%s: prints to stdout: %s", tc.args, term.out.String())
		}
	}
}

func TestHelpSucceeds(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"--help"}, {}, {"serve", "--help"}, {"dev", "-h"}} {
		term := newTestCLI("")
		if status := runCLI(t, term, args...); status != exitOK || !strings.Contains(term.out.String(), "Usage: trunkline") {
			t.Errorf("%v: status %d, %s", args, status, term.out.String())
		}
	}
	term := newTestCLI("")
	if runCLI(t, term, "dev", "--help"); !regexp.MustCompile(`Default:\s+:8080`).MatchString(term.out.String()) || !strings.Contains(term.out.String(), "$TRUNKLINE_CLIENT_ADDR") {
		t.Errorf("the help of dev lacks its default or the environment: %s", term.out.String())
	}
}

func TestConfigCheckShowsSources(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "c.yaml", "tls: 'off'\ndata-dir: /var/lib/trunkline\n", 0o644)
	term := newTestCLI("", "TRUNKLINE_REGION", "eu", "TRUNKLINE_CONFIG", file)
	if status := runCLI(t, term, "config", "check", "--grace=2s"); status != exitOK {
		t.Fatalf("status %d: %s", status, term.err.String())
	}
	for _, want := range []string{
		"--config: from environment variable TRUNKLINE_CONFIG (" + file + ")", "--data-dir: from " + file + " (/var/lib/trunkline)",
		"--region: from environment variable TRUNKLINE_REGION (eu)",
		"--tls: from " + file + " (off)", "--grace: from the command line (2s)", "--hold: default (30s)", "--limit-conns-per-app: default (half)",
		"The configuration is valid.",
	} {
		if !strings.Contains("\n"+term.out.String(), "\n"+want+"\n") {
			t.Errorf("%q is missing:\n%s", want, term.out.String())
		}
	}
	if status := runCLI(t, newTestCLI(""), "config", "check", "--for", "dev"); status != exitOK {
		t.Errorf("dev with defaults: status %d", status)
	}
}

// Command lines are visible to all users of a machine, so secrets must be passed in files.
func TestNoFlagTakesASecret(t *testing.T) {
	t.Parallel()
	parser, _ := newParser(new(commands), &newTestCLI("").cli)
	files := 0
	var walk func(node *kong.Node)
	walk = func(node *kong.Node) {
		for _, flag := range node.Flags {
			if !regexp.MustCompile(`secret|token|password|key`).MatchString(flag.Name) || flag.Target.Kind() != reflect.String {
				continue
			}
			if flag.PlaceHolder != "FILE" {
				t.Errorf("%s accepts a secret directly in --%s", node.FullPath(), flag.Name)
			}
			files++
		}
		for _, child := range node.Children {
			walk(child)
		}
	}
	walk(parser.Model.Node)
	if files == 0 {
		t.Error("no flag was checked")
	}
}

func TestConfigCheckReadsTheKeyFile(t *testing.T) {
	t.Parallel()
	text, err := trust.Generate("shop")
	if err != nil {
		t.Fatal(err)
	}
	for file, wantErr := range map[string]string{
		writeFile(t, "cluster.key", string(text), 0o600): "", writeFile(t, "open.key", string(text), 0o644): "chmod 600", writeFile(t, "other.key", "something else", 0o600): "key file", "/nowhere.key": "--key-file",
	} {
		term := newTestCLI("", "TRUNKLINE_KEY_FILE", file)
		want := exitFailed
		if wantErr == "" {
			want = exitOK
		}
		if status := runCLI(t, term, "config", "check", "--tls", "off", "--data-dir", "/d", "--join", "edge-1.example.com"); status != want || !strings.Contains(term.err.String(), wantErr) {
			t.Errorf("%s: status %d: %s", file, status, term.err.String())
		}
	}
}
