package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// localSession takes the place of 'bash -s'. It needs no lock, and applies OVERRIDES after the scripts. It reads those in one piece, because
// Bash would make a system call for each byte.
var localSession = fmt.Sprintf(`eval "$(head -c %d | sed 's|/run/game-deploy.lock|/dev/null|')"
eval "$OVERRIDES"
read -r start && eval "$start"
`, len(allScripts()))

// fakeSSH runs its command locally. A host's name is the state of its node, or "down", and the node's ID is that name with "node-".
// A host whose name begins with "asks" needs a prompt, which leaves a file. A killed session leaves its scratch directory, so that goes
// next to the script.
var fakeSSH = `#!/usr/bin/env bash
export HOST=${*: -2:1}
if [ "$HOST" = down ]; then echo "Connection timed out" >&2; exit 255; fi
if [[ $HOST = asks* && $* = *BatchMode=yes* ]]; then echo "Permission denied (password)." >&2; exit 255; fi
if [[ $HOST = asks* ]]; then touch "$0.$HOST"; fi
if [[ ${!#} != *"'bash' '-s'"* ]]; then exec sh -c "${!#}"; fi
export OVERRIDES='identify_node() { fact config echo "node-id: node-$HOST"; }; node_readiness() { echo "${HOST%[0-9]}"; }; '$MORE_OVERRIDES
set -- "${0%/*}"
` + localSession

// fakeTarget lists hosts of fakeSSH, on which trunkline is the given script.
func fakeTarget(t *testing.T, trunkline string, hosts ...string) (target Target, warnings *[]string) {
	testenv.NeedTools(t, "bash")
	dir, text := t.TempDir(), "domain: game.example.com\nemail: you@example.com\nhosts:\n"
	for i, name := range hosts {
		text += fmt.Sprintf("  - { ssh: %s, region: r%d }\n", name, i)
	}
	for name, text := range map[string]string{"ssh": fakeSSH, "id": "#!/bin/sh\necho 0", "trunkline": "#!/bin/sh\n" + trunkline, "deploy.yaml": text} {
		testenv.Check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	warnings = new([]string)
	return Target{File: filepath.Join(dir, "deploy.yaml"), Warn: func(message string) { *warnings = append(*warnings, message) }}, warnings
}

func TestOnlyAHostThatIsNeededPrompts(t *testing.T) {
	target, warnings := fakeTarget(t, `echo "$HOST"`, "asks1", "ready", "asks2")
	var out strings.Builder
	_, err := Admin(t.Context(), target, []string{"status"}, Streams{Out: &out})
	prompts, _ := filepath.Glob(filepath.Join(filepath.Dir(target.File), "ssh.*"))
	if err != nil || out.String() != "ready\n" || len(*warnings) > 0 || len(prompts) != 1 || !strings.HasSuffix(prompts[0], "asks1") {
		t.Errorf("got %q, %v, the warnings %q and the prompts %q", &out, err, *warnings, prompts)
	}
}

func TestReleasesAreListedWhileAHostIsDownOrBehind(t *testing.T) {
	target, warnings := fakeTarget(t, "", "down", "ready1", "ready2")
	t.Setenv("MORE_OVERRIDES", `describe_host() { n=${HOST#ready}; fact key echo key; fact variables echo A=1; fact serial echo "$n"
		fact page echo "releases/$n/page"; fact releases printf '%s digest published active\n' $(seq "$n"); }`)
	kept, err := ListReleases(t.Context(), target)
	if got := history(kept).String(); got != "\n  2 (live)\n  1" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got := *warnings; len(got) != 2 || !strings.HasPrefix(got[0], "skipping down") || !strings.HasPrefix(got[1], "ready1 has missed") {
		t.Errorf("got the warnings %q", got)
	}
}

func TestAdminPassesArgumentsStreamsAndStatus(t *testing.T) {
	target, _ := fakeTarget(t, `printf '%s\0' "$HOST" "$@"; cat; echo problem >&2; exit 3`, "down", "ready")
	args := []string{"a b", "", `it's "so"`, "$HOME `id` $(id)", `\ \\ \'`, "*", "line\nbreak", "; exit 9", "-t", "é\xff"}
	var out, errOut strings.Builder
	status, err := Admin(t.Context(), target, args, Streams{In: strings.NewReader("~.\r\ninput"), Out: &out, Err: &errOut})
	want := slices.Concat([]string{"ready"}, args, []string{"~.\r\ninput"})
	if got := strings.Split(out.String(), "\x00"); !slices.Equal(got, want) || errOut.String() != "problem\n" || status != 3 || err != nil {
		t.Errorf("got %q, %q, status %d, %v", got, &errOut, status, err)
	}
}

func TestStoreCommandsUseTheGamesStore(t *testing.T) {
	const database = "DATABASE_URL=postgres://game:hunter2@db:7432/game"
	for _, c := range []struct{ env, args, want string }{
		{database, "store show a --raw", "store show --store postgres://game@db:7432/game --prefix game a --raw\ndb:7432:*:game:hunter2\n"},
		{database, "store list --prefix=old", "store list --store postgres://game@db:7432/game --prefix=old\ndb:7432:*:game:hunter2\n"},
		{database, "store list --store /backup", "store list --store /backup\n"},
		{database, "store --help", "store --help\n"},
		{database, "rooms why store", "rooms why store\n"},
		{"DATABASE_URL=", "store list", "store list --store /var/lib/game --prefix \n"},
	} {
		target, _ := fakeTarget(t, `echo "$*"; cat "${PGPASSFILE:-/dev/null}"`, "ready")
		t.Setenv("PGPASSFILE", "")
		t.Setenv("MORE_OVERRIDES", "read_variables() { echo "+c.env+"; }")
		var out strings.Builder
		if status, err := Admin(t.Context(), target, strings.Fields(c.args), Streams{Out: &out}); out.String() != c.want || status != 0 || err != nil {
			t.Errorf("%s: got %q, status %d, %v", c.args, &out, status, err)
		}
	}
}

func TestAdminIsNotRepeatedAfterALostConnection(t *testing.T) {
	target, _ := fakeTarget(t, `echo "$HOST"; exit 255`, "ready1", "ready2")
	var out strings.Builder
	if _, err := Admin(t.Context(), target, []string{"leave"}, Streams{Out: &out}); out.String() != "ready1\n" || !strings.Contains(fmt.Sprint(err), "check its effect") {
		t.Errorf("got %q, %v", &out, err)
	}
}

func TestConsoleExplainsWhyItHasNoLink(t *testing.T) {
	for script, want := range map[string]string{
		`echo "cannot reach a node" >&2; exit 1`:             "open the console: cannot reach a node",
		`echo Welcome; echo "http://127.0.0.1:7180/#once=a"`: "no admin socket",
		`echo "http://127.0.0.1:$4/#once=a"; exec sleep 600`: "AllowTcpForwarding", // fakeSSH forwards nothing
	} {
		target, _ := fakeTarget(t, script, "ready")
		err := Console(t.Context(), target, 0, func(link string) error { return fmt.Errorf("showed %s", link) })
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v", script, err)
		}
	}
}
