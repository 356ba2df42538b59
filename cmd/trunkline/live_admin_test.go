package main

import (
	"slices"
	"strings"
	"testing"
)

func TestLiveAdminKeepsItsArgumentsExact(t *testing.T) {
	t.Parallel()
	want := []string{"rooms", "edit", " a, b ", "", "--file", "~", "--help", "007", "--", "--host"}
	for _, flags := range [][]string{{"--host", "fra"}, {"--host=fra", "--"}} {
		g, _, err := parseArgs(t, newTestCLI(""), slices.Concat([]string{"live", "admin"}, flags, want)...)
		if err != nil {
			t.Fatal(err)
		}
		c := g.Live.Admin
		if got, err := c.arguments(); !slices.Equal(got, want) || c.Host != "fra" || c.File != "deploy.yaml" {
			t.Errorf("%q: got %q for %+v, %v", flags, got, c.targetFlags, err)
		}
	}
}

func TestLiveCommandsRejectBadInputBeforeConnecting(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"admin":                                  "name a command",
		"admin status --host fra":                "put --host before the command",
		"logs --source backends":                 "must be one of",
		"logs --source=":                         "--source",
		"logs --limit 0":                         "invalid --limit",
		"logs -f --to 2026-03-14":                "mutually exclusive",
		"logs -f --no-follow":                    "can't be used together",
		"logs --since 1h --from 2026-03-14":      "mutually exclusive",
		"logs --from 2026-03-15 --to 2026-03-14": "after the end",
		"logs --room " + strings.Repeat("x", 65): "parse room",
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, strings.Fields("live "+args)...); status != exitUsage || !strings.Contains(term.err.String(), want) {
			t.Errorf("%s: status %d, %s", args, status, &term.err)
		}
	}
}

func TestEscapedLinesKeepSplitCharacters(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	lines := &escapedLines{w: &out}
	for _, part := range []string{"a\n\xc3", "\xa9\x1b[2J\n\xc2", "\x9b"} {
		_, _ = lines.Write([]byte(part))
	}
	if lines.flush(); out.String() != "a\né\\x1b[2J\n\\u009b" {
		t.Errorf("got %q", &out)
	}
}
