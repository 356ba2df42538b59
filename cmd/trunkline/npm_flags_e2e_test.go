//go:build e2e

package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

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
		"CI=true npm run deploy --force":                      "npm run deploy -- --force",
		"npm run deploy --dryrun":                             "npm run deploy -- ...",
		"npm run deploy --env=staging -- --skip-tests":        "npm run deploy -- ...",
		"npm run restore --fiel=staging.yaml":                 "npm run restore -- ...",
		"npm run rollback --tag=staging":                      "npm run rollback -- ...",
		"npm run deploy --logs-max=0 --dryrun":                "npm run deploy -- ...",
		"npm run deploy -n":                                   "npm run deploy -- ...",
		"npm run outer --dryrun":                              "npm run deploy -- ...",
		"npm_config_env=a npm run deploy --env=b":             "npm run deploy -- ...",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			if got := runNPM(t, "timeout=60000", line).Error; !strings.Contains(got, "\n  "+want+"\n") {
				t.Errorf("got %q", got)
			}
		})
	}
}

func TestCommandStopsOnAFlagThatNPMDoesNotExport(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"npm run deploy --dev":                                    "--dev",
		"npm run -s deploy --local":                               "--no-global",
		"npm --production run-script deploy -- --skip-tests":      "--production",
		"npm run rollback --only=fra":                             "--only",
		"npm run restore --key 'a \" --secret' --logs-dir=~/logs": "--key",
		"npm run outer --dev":                                     "--dev",
		`npm pkg set scripts.deploy='npm run deploy --prefix inner'; npm run deploy --dev`: "--dev",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			if got := runNPM(t, "", line).Error; !strings.HasSuffix(got, " -- ...\nnpm read it as "+want) {
				t.Errorf("got %q", got)
			}
		})
	}
}

func TestHealthyNPMRunIsNotRejected(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ npmrc, line string }{
		{"", "npm run --silent deploy -- --file=staging.yaml --force"},
		{"", "npm --prefix . run admin -- store list"},
		{"", "npm run passes --env=staging"},
		{"", "npm run version --json"},
		{"", "npm exec --yes --force -- npm run deploy"},
		{"", "export npm_config_python=python3 npm_config_build_from_source=true; npm run outer"},
		{"", "npm run sets"},
		{"", "echo 'export npm_config_arch=x64; npm run deploy; true' >ci.sh; npm run ci"},
		{"save-exact=true", "npm run outer"},
		{"save-exact=true", "npm run deploy --workspace member"},
		{"save-exact=true", "cd member; npm run deploy"},
		{"", "echo save-exact=true >member/.npmrc; npm run deploy --prefix member"},
		{"", `printf 'email=a@example.com\nsass_binary_site=${HOME}\nomit[]=dev\nomit[]=peer' >~/.npmrc; npm run deploy`},
		{"", "echo Engine-Strict=false >~/global; npm run deploy --globalconfig ~/global"},
		{"", "NPM_CONFIG_FORCE=true npm run deploy"},
		{"", "CI=true npm_config_force=true npm run deploy"},
		{"", "CI=true npm_config_yes=true npm run admin -- rooms delete a"},
		{"force=true\ntimeout=6000000", "npm run deploy"},
		{"browser=false", "npm run console"},
		{"json=true", "npm run status"},
		{"logs-max=0", "npm run deploy"},
		{"production=true", "npm run deploy -- --dev"},
		{"", "npm run deploy -s --if-present --no-color --node-options=--no-warnings --@game:registry=http://localhost"},
		{"", "npm run deploy --dev; npm run deploy"},
	} {
		t.Run(c.line, func(t *testing.T) {
			t.Parallel()
			if got := runNPM(t, c.npmrc, c.line).Error; got != "" {
				t.Error(got)
			}
		})
	}
}

// A new flag, or a new version of npm, may need an entry in npmExpansions, or collide with harmlessSettings.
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
	environ := runNPM(t, "", line).Environ
	for name, flag := range flags {
		if len(parseNPMRun(environ).settings().find([]*kong.Flag{flag}, false)) == 0 {
			t.Errorf("npm keeps --%s unnoticed", name)
		}
	}
}

// These commands have no --dry-run, and reject it after "--". Without "--", they would change the live game.
func TestCommandStopsIfNPMKeptDryRun(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"npm run deploy --dry-run", "npm run rollback --dry-run"} {
		if got := runNPM(t, "", line).Error; !strings.Contains(got, "has no --dry-run") {
			t.Errorf("%s: got %q", line, got)
		}
	}
}
