package main

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestLogsOfOtherNPMRunsAreIgnored(t *testing.T) {
	t.Parallel()
	log := func(script, flag, end string) *fstest.MapFile {
		return &fstest.MapFile{Data: fmt.Appendf(nil, "7 verbose title npm run %s\r\n8 verbose argv \"run\" %[1]q %q\r\n%s", script, flag, end)}
	}
	cache := t.TempDir()
	testenv.Check(t, os.CopyFS(cache, fstest.MapFS{
		"_logs/1-debug-0.log": log("deploy", "--killed", ""),
		"_logs/2-debug-0.log": log("deploy", "--own", ""),
		"_logs/3-debug-0.log": log("deploy", "--finished", "9 verbose exit 0\r\n"),
		"_logs/4-debug-0.log": log("deploy-docs", "--running", ""),
	}))
	env := npmRun{"npm_execpath": "npm-cli.js", "npm_command": "run", "npm_lifecycle_event": "deploy", "npm_config_cache": cache}
	if got := env.withAncestors(nil).loggedFlags(); !slices.Equal(got, []string{"--own"}) {
		t.Errorf("got %q", got)
	}
	env["npm_config_logs_max"] = "0"
	if got := env.withAncestors(nil).loggedFlags(); len(got) > 0 {
		t.Errorf("without a log of its own: got %q", got)
	}
}

func TestOnlyAutomationsSettingsPassWithoutAncestors(t *testing.T) {
	t.Parallel()
	env := npmRun{"CI": "true", "npm_config_yes": "true", "npm_config_prefix": `C:\npm`, "npm_config_dryrun": "true"}
	env["npm_execpath"], env["npm_command"] = "npm-cli.js", "run"
	if kept := env.withAncestors(nil).keptFlags(t.Context()); len(kept) != 1 || kept["npm_config_dryrun"] == "" {
		t.Errorf("got %q", kept)
	}
}

func TestYarnsSettingsPassInsideAnNPMScript(t *testing.T) {
	t.Parallel()
	yarn := []string{"npm_execpath=npm-cli.js", "npm_command=run", "npm_lifecycle_event=release"}
	env := parseNPMRun(append(slices.Clone(yarn), "npm_lifecycle_event=deploy", "npm_config_argv={}", "npm_config_bin_links=true"))
	if kept := env.withAncestors([][]string{yarn}).keptFlags(t.Context()); len(kept) > 0 {
		t.Errorf("got %q", kept)
	}
}
