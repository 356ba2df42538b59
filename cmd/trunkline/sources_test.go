package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestSettingPrecedence(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "trunkline.yaml", "hold: 11s\ngrace: 2s\nlegacy-grace: 4s\nbind-addr: [127.0.0.1, '::1']\nurl-tokens: false\nmax-message: 64KiB\n", 0o644)
	for _, way := range []struct {
		name string
		env  []string
		args []string
	}{
		{"--config", nil, []string{"serve", "--config", file}},
		{"TRUNKLINE_CONFIG", []string{"TRUNKLINE_CONFIG", file}, []string{"serve"}},
		{"--config over TRUNKLINE_CONFIG", []string{"TRUNKLINE_CONFIG", "/nowhere"}, []string{"serve", "--config=" + file}},
	} {
		t.Run(way.name, func(t *testing.T) {
			env := append(way.env, "TRUNKLINE_GRACE", "3s", "TRUNKLINE_HOLD", "12s", "TRUNKLINE_REGION", "")
			g, src, err := parseArgs(t, newTestCLI("", env...), append(way.args, "--hold", "13s")...)
			if err != nil {
				t.Fatal(err)
			}
			s := g.Serve.Config
			if s.Hold.Duration() != 13*time.Second {
				t.Errorf("hold %v: the flag does not win", s.Hold)
			}
			if s.Grace.Duration() != 3*time.Second {
				t.Errorf("grace %v: the environment does not override the file", s.Grace)
			}
			if s.LegacyGrace.Duration() != 4*time.Second || s.URLTokens || s.MaxMessage != 64<<10 || !slices.Equal(s.BindAddr, []string{"127.0.0.1", "::1"}) {
				t.Errorf("the file does not override the defaults: %+v", s)
			}
			if s.Region != "local" || s.TunnelStall.Duration() != 10*time.Second {
				t.Errorf("region %q, stall %v: an empty variable or a missing key is not the default", s.Region, s.TunnelStall)
			}
			if got := src.origin["grace"]; got != "environment variable TRUNKLINE_GRACE" {
				t.Errorf("origin of grace: %q", got)
			}
			if got := src.origin["legacy-grace"]; got != file {
				t.Errorf("origin of legacy-grace: %q", got)
			}
		})
	}
}

func TestDevHasItsOwnDefaults(t *testing.T) {
	t.Parallel()
	g, _, err := parseArgs(t, newTestCLI(""), "dev")
	if err != nil {
		t.Fatal(err)
	}
	s := g.Dev.Config
	if s.ClientAddr != ":8080" || s.TLS != "both" || s.Apps != "open" || !slices.Equal(s.BindAddr, []string{"localhost"}) || s.NodeID != "dev" {
		t.Errorf("dev: %+v", s)
	}
	if g, _, err = parseArgs(t, newTestCLI(""), "serve"); err != nil {
		t.Fatal(err)
	}
	s = g.Serve.Config
	if s.ClientAddr != ":443" || s.TLS != "on" || s.Apps != "listed" || len(s.BindAddr) != 0 {
		t.Errorf("serve: %+v", s)
	}
}

func TestUnknownKeysNameTheNearestKnownOne(t *testing.T) {
	t.Parallel()
	for key, near := range map[string]string{
		"client-adr": "client-addr", "tunel-addr": "tunnel-addr", "tls_cert": "tls-cert", "HOLD": "hold", "regoin": "region",
		"limit-conns-per-ips": "limit-conns-per-ip", "log-lvl": "log-level", "zzzzz": "apps",
	} {
		file := writeFile(t, "c.yaml", "region: eu\n"+key+": 1\n", 0o644)
		term := newTestCLI("")
		if status := runCLI(t, term, "config", "check", "--config", file); status != exitUsage {
			t.Errorf("%s: status %d, want 2", key, status)
		}
		if got := term.err.String(); !strings.Contains(got, file) || !strings.Contains(got, "line 2") || !strings.Contains(got, `"`+key+`"`) || key != "zzzzz" && !strings.Contains(got, `did you mean "`+near+`"`) {
			t.Errorf("%s: %s", key, got)
		}
	}
}

func TestBadFilesAreRefused(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"twice":       "hold: 1s\nhold: 2s\n",
		"nested":      "hold: {a: b}\n",
		"null":        "hold:\n",
		"deep list":   "bind-addr: [[a]]\n",
		"comma":       "bind-addr: ['a,b']\n",
		"no mapping":  "- hold\n",
		"two":         "hold: 1s\n---\ngrace: 1s\n",
		"no yaml":     "hold: [\n",
		"alias":       "hold: &a 1s\ngrace: *a\n",
		"bad value":   "hold: soon\n",
		"config":      "config: other.yaml\n",
		"help":        "help: true\n",
		"enumeration": "tls: maybe\n",
		"huge":        "# " + strings.Repeat("x", maxConfigBytes),
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, "config", "check", "--config", writeFile(t, "c.yaml", text, 0o644)); status != exitUsage {
			t.Errorf("%s: status %d, want 2: %s", name, status, term.out.String())
		}
	}
	term := newTestCLI("")
	if status := runCLI(t, term, "config", "check", "--config", "/does/not/exist.yaml"); status != exitUsage || !strings.Contains(term.err.String(), "/does/not/exist.yaml") {
		t.Errorf("a missing file: status %d, %s", status, term.err.String())
	}
}

func TestErrorsNameTheSource(t *testing.T) {
	t.Parallel()
	term := newTestCLI("", "TRUNKLINE_HOLD", "soon")
	if runCLI(t, term, "config", "check"); !strings.Contains(term.err.String(), "TRUNKLINE_HOLD") || !strings.Contains(term.err.String(), "30s") {
		t.Errorf("%s", term.err.String())
	}
	file := writeFile(t, "c.yaml", "max-message: big\n", 0o644)
	term = newTestCLI("")
	if runCLI(t, term, "config", "check", "--config", file); !strings.Contains(term.err.String(), file) {
		t.Errorf("%s", term.err.String())
	}
}

func TestParseConfigReturnsOnlyKnownKeys(t *testing.T) {
	t.Parallel()
	known := []string{"hold", "bind-addr", "region"}
	bits := []string{"hold", "bind-addr", "region", "other", ":", " ", "\n", "- ", "[", "]", "{", "}", ",", "&a", "*a", "!!binary ", "? ", "---\n", "...\n", "#", "'", "\"", "|", ">", "1s", "\t", "\x00", "\xff", "%", "<<"}
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(bits), 0, 24).Draw(t, "file"), "")
		values, err := parseConfig(strings.NewReader(text), known)
		if err != nil {
			return
		}
		for key := range values {
			if !slices.Contains(known, key) {
				t.Fatalf("unknown key %q was accepted", key)
			}
		}
	})
}

// Errors in the file are attributed to --config, not to the flag that kong was resolving.
func TestFileErrorsMentionConfigFlag(t *testing.T) {
	t.Parallel()
	for file, wantErr := range map[string]string{writeFile(t, "bad.yaml", "nodeid: n1\n", 0o644): "line 1: unknown key", "/nowhere.yaml": "no such file"} {
		term := newTestCLI("")
		if status := runCLI(t, term, "serve", "--config", file); status != exitUsage || !strings.HasPrefix(term.err.String(), "trunkline: load --config: ") || !strings.Contains(term.err.String(), wantErr) {
			t.Errorf("status %d: %s", status, term.err.String())
		}
	}
}
