package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// runNPM runs a command line in a project with the starter's script names, and returns what trunkline would get from the real npm.
func runNPM(t *testing.T, npmrc, line string) (args, environ []string) {
	t.Helper()
	testenv.NeedTools(t, "npm", "sh")
	dir, scripts := t.TempDir(), map[string]string{"passes": "node report.js deploy --file=$npm_config_file"}
	for _, command := range []string{"deploy", "rollback", "restore", "upgrade", "version", "live status", "live logs", "live console", "live admin"} {
		scripts[strings.TrimPrefix(command, "live ")] = "node report.js " + command
	}
	manifest, _ := json.Marshal(map[string]any{"scripts": scripts})
	const report = `require("fs").writeFileSync("report.json",
		JSON.stringify([process.argv.slice(2), Object.entries(process.env).map((pair) => pair.join("="))]))`
	for name, text := range map[string]string{"package.json": string(manifest), "report.js": report, ".npmrc": "update-notifier=false\n" + npmrc} {
		testenv.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	out, err := cmd.CombinedOutput()
	text, _ := os.ReadFile(filepath.Join(dir, "report.json"))
	var got [2][]string
	if err != nil || json.Unmarshal(text, &got) != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return got[0], got[1]
}

func TestCommandStopsIfNPMKeptItsFlag(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"npm run deploy --file=staging.yaml":                  "npm run deploy -- --file=staging.yaml",
		"npm run deploy --file staging.yaml":                  "npm run deploy -- --file FILE ...",
		"npm run deploy --force -- --file staging.yaml":       "npm run deploy -- --force --file staging.yaml",
		"npm run deploy --timeout=5m":                         "npm run deploy -- --timeout=5m",
		"CI=true npm run restore --file=staging.yaml":         "npm run restore -- --file=staging.yaml",
		"npm run rollback --to=abcdef0":                       "npm run rollback -- --to=abcdef0",
		"npm run rollback --to=":                              "npm run rollback -- --to RELEASE",
		"npm run upgrade --force":                             "npm run upgrade -- --force",
		"npm run -s status --json":                            "npm run status -- --json",
		"npm run logs -f":                                     "npm run logs -- --follow",
		"npm run logs --no-follow":                            "npm run logs -- --no-follow",
		"npm run console --no-browser":                        "npm run console -- --no-browser",
		"npm run console --no-browser --file=staging.yaml":    "npm run console -- --no-browser ...",
		"npm run admin users ban x --app y":                   "npm run admin -- ... --app APP",
		"npm run admin users ban x --for=7d --host=fra":       "npm run admin -- --host=fra users ban x --for=7d",
		"npm run admin --host fra rooms":                      "npm run admin -- --host NAME ...",
		"npm run admin rooms delete a:1 --yes":                "npm run admin -- rooms delete a:1 --yes",
		"CI=true npm run admin rebalance --dry-run":           "npm run admin -- rebalance --dry-run",
		"npm run admin store list --store=postgres://a:b@c/d": "npm run admin -- ... --store DIR|URL",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			term := newTestCLI("")
			var args []string
			args, term.environ = runNPM(t, "timeout=60000", line)
			if status := runCLI(t, term, args...); status != exitUsage || !strings.Contains(term.err.String(), "\n  "+want+"\n") {
				t.Errorf("got status %d and %s", status, &term.err)
			}
		})
	}
}

func TestHealthyNPMRunIsNotRejected(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ npmrc, line string }{
		{"", "npm run --silent deploy -- --file=staging.yaml --force"},
		{"", "npm --prefix . run admin -- store list"},
		{"", "npm run passes --file=staging.yaml"},
		{"", "npm run version --json"},
		{"", "npm exec --yes --force -- node report.js deploy"},
		{"", "NPM_CONFIG_FORCE=true npm run deploy"},
		{"", "CI=true npm_config_force=true npm run deploy"},
		{"", "CI=true npm_config_yes=true npm run admin -- rooms delete a"},
		{"force=true\ntimeout=6000000", "npm run deploy"},
		{"browser=false", "npm run console"},
		{"json=true", "npm run status"},
	} {
		t.Run(c.line, func(t *testing.T) {
			t.Parallel()
			term := newTestCLI("")
			var args []string
			args, term.environ = runNPM(t, c.npmrc, c.line)
			parser, _ := newParser(new(commands), &term.cli)
			testenv.Check(t, checkNPMFlags(t.Context(), &term.cli, parser.Model.Node, args))
		})
	}
}

// A new flag, or a new version of npm, may need an entry in npmExpansions.
func TestEveryFlagThatNPMKeepsIsRecognized(t *testing.T) {
	t.Parallel()
	parser, _ := newParser(new(commands), &newTestCLI("").cli)
	line, flags := "npm run admin", map[string]*kong.Flag{}
	for _, command := range parser.Model.Leaves(false) {
		if slices.Contains([]string{"serve", "dev", "demo", "drill", "agent", "config check"}, command.Path()) { // not for a live game
			continue
		}
		for _, flag := range command.Flags {
			// With --prefix or --csv, npm does not run the script. The negative flags would hide others, and npm never exports --key.
			if flags[flag.Name] == nil && !slices.Contains([]string{"prefix", "csv", "no-follow", "no-browser", "key"}, flag.Name) {
				flags[flag.Name], line = flag, line+" --"+flag.Name
				if !flag.IsBool() {
					line += "=1"
				}
			}
		}
	}
	_, environ := runNPM(t, "", line)
	for name, flag := range flags {
		if len(parseNPMRun(environ).find([]*kong.Flag{flag}, nil, false)) == 0 {
			t.Errorf("npm keeps --%s unnoticed", name)
		}
	}
}

// These commands have no --dry-run, and reject it after "--". Without "--", they would change the live game.
func TestCommandStopsIfNPMKeptDryRun(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"npm run deploy --dry-run", "npm run rollback --dry-run"} {
		term := newTestCLI("")
		var args []string
		args, term.environ = runNPM(t, "", line)
		parser, _ := newParser(new(commands), &term.cli)
		if checkNPMFlags(t.Context(), &term.cli, parser.Model.Node, args) == nil {
			t.Errorf("%s runs the command", line)
		}
	}
}
