//go:build e2e

package packages

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The commands work through sudo, while the first host is down and a deploy holds the lock.
func TestLogsConsoleAndAdminWorkAfterADeploy(t *testing.T) {
	testenv.NeedTools(t, "script")
	w := newInternet(t)
	game, host := w.newGame(), w.boot("iad")
	game.replace("server/match.ts", "  join() {", `  fail() { throw Object.assign(new Error("a planted bug"), { code: 7 }); }
  start() { this.state.moves++; }
  echo(text: string) { return text; }
  flood() { for (let i = 1; i <= 4500; i++) console.log("line " + i); }
  join() {`)
	game.write("deploy.env", "INSPECT=1")
	game.list("", "iad")
	w.publishRecords(game.isRejected("deploy"))
	game.succeeds("deploy")
	game.list("", "fra", "iad")
	host.run(`systemd-run --unit lock flock /run/game-deploy.lock sleep infinity
		printf '#!/bin/sh\nsed -i "/moves/s/1/5/" "$1"' >/usr/local/bin/vi; chmod +x /usr/local/bin/vi`)
	startMatches(game, host)

	checkLiveAdmin(game)
	checkLiveLogs(game, host)
	checkLiveConsole(game, host)

	host.run("systemctl stop trunkline; echo ': invalid' >>/etc/trunkline/trunkline.yaml; mount -t tmpfs -o ro full /var/tmp")
	game.expectLive("", 1, "no reachable host has a running node", "admin", "status")
	game.expectLive("", 0, "Stopped trunkline.service", "logs", "--source", "node")
}

func startMatches(g *deployedGame, host *server) {
	g.write("root.pem", g.world.issued.rootPEM)
	cmd := g.world.developer.Command("node", "--input-type=module", "-e", `import { connectServer } from "@trunkline/rooms/server";
		for (const id of ["one", "two"]) await connectServer().match(id).start();`)
	cmd.Dir = g.dir
	cmd.Env = slices.Concat(g.env, strings.Fields(host.run(`grep ^APP_ /etc/game.env | tr -d "\"'"`)), []string{"NODE_URL=" + gameURL, "NODE_EXTRA_CA_CERTS=root.pem"})
	if out, err := cmd.CombinedOutput(); err != nil {
		g.t.Fatalf("start the matches: %v\n%s", err, out)
	}
}

func (g *deployedGame) live(args ...string) *exec.Cmd {
	cmd := g.world.developer.Command(harness.Binary(g.t), append([]string{"live"}, args...)...)
	cmd.Dir = g.dir
	cmd.Env = slices.DeleteFunc(slices.Clone(g.env), func(v string) bool { return strings.HasPrefix(v, "TRUNKLINE_") }) // which cause warnings
	return cmd
}

// expectLive looks for the pattern in both outputs, and returns the standard output.
func (g *deployedGame) expectLive(input string, status int, pattern string, args ...string) string {
	g.t.Helper()
	var stdout, stderr strings.Builder
	cmd := g.live(args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	err := cmd.Run()
	g.t.Logf("trunkline live %q:\n%.4000s%s", args, &stdout, &stderr)
	if cmd.ProcessState.ExitCode() != status || !regexp.MustCompile(pattern).MatchString(stdout.String()+stderr.String()) {
		g.t.Errorf("trunkline live %q: got %v, want status %d and %q", args, err, status, pattern)
	}
	return stdout.String()
}

func checkLiveAdmin(g *deployedGame) {
	const user = `o'neil "$HOME" \ *`
	g.expectLive("", 0, "warning: .*skipping "+g.world.address("fra"), "admin", "users", "ban", user, "--for=1h")
	admin := func(input string, status int, pattern string, args ...string) {
		g.t.Helper()
		g.expectLive(input, status, pattern, append([]string{"admin", "--host", "iad"}, args...)...)
	}
	admin("", 0, regexp.QuoteMeta(user), "users", "bans")
	admin("", 2, "unknown flag --typo", "users", "bans", "--typo")

	admin("", 0, `^"a \$b"\n`, "rooms", "call", "match:one", "echo", `"a $b"`)
	admin("", 0, "match:one", "rooms", "why", "match:one")
	admin("", 0, "match:one", "store", "list")
	admin("", 1, "pass --yes", "rooms", "delete", "match:two")
	admin("delete\n", 0, "is deleted", "rooms", "delete", "match:two")

	// script provides a terminal, without which the host would not start an editor.
	cmd := g.world.developer.Command("script", "-qec", harness.Binary(g.t)+" live admin --host iad rooms edit match:one", "/dev/null")
	cmd.Dir, cmd.Env, cmd.Stdin = g.dir, append(g.env, "TERM=dumb"), strings.NewReader("")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "now has revision") {
		g.t.Errorf("edit in a terminal: %v\n%s", err, out)
	}
}

func checkLiveLogs(g *deployedGame, host *server) {
	t := g.t
	logs := func(pattern string, args ...string) string {
		t.Helper()
		return g.expectLive("", 0, pattern, append([]string{"logs", "--host", "iad"}, args...)...)
	}
	g.expectLive("", 0, `(?s)iad-1 trunkline .*iad-1 game@.*attached.*skipping`, "logs")
	host.run("! trunkline rooms call match:one fail; trunkline rooms call match:one flood")
	logs("^.* line 4500\nThese are the newest 1 ", "--source", "backend", "--limit", "1")
	if got := strings.Count(logs("", "--since", "1h", "--grep", "line"), "  line "); got != 4500 {
		t.Errorf("got %d of the 4500 lines, which fill several pages", got)
	}

	const trace = `(?s)iad-1 game@[^\n]*"match:one" \((\w+)\).*a planted bug.*\n +at .*code: 7`
	byName := logs(trace, "--room", "match:one", "--grep", "planted")
	if id := regexp.MustCompile(trace).FindStringSubmatch(byName); id == nil || logs("", "--room", id[1], "--grep", "planted") != byName {
		t.Error("the room's ID does not find the same entries as its name")
	}
	logs("^No entry", "--room", "match:two", "--grep", "planted")
	logs("^No entry", "--to", "2020-01-01")
	logs("postgresql .*ready to accept connections", "--source", "database")

	follower := harness.Start(t, "logs", g.live("logs", "--follow", "--host", "iad-1", "--source", "backend,backup", "--limit", "1"), nil)
	await := func(text string) {
		harness.WaitFor(t, "the logs to show "+text, func() bool { return strings.Contains(follower.Log(), text) })
	}
	await("Waiting for new entries")
	host.run("systemctl stop lock; systemctl start game-backup")
	await(" game-backup  ")
	g.replace("server/main.ts", "\nserve(", "\nconsole.log(\"the second release\");\nserve(")
	g.list("", "iad")
	g.succeeds("deploy")
	g.list("", "fra", "iad")
	await("the second release")
	follower.Terminate()
	harness.Check(t, follower.Wait())
}

func checkLiveConsole(g *deployedGame, host *server) {
	t := g.t
	console := harness.Start(t, "console", g.live("console"), nil)
	var link []string
	harness.WaitFor(t, "a login link", func() bool {
		link = regexp.MustCompile(`(http://127\.0\.0\.1:\d+)/#once=(\S+)\n`).FindStringSubmatch(console.Log())
		return link != nil
	})

	jar, _ := cookiejar.New(nil)
	client := http.Client{Jar: jar, Timeout: harness.Timeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       g.world.developer.Dial,
	}}
	expect := func(status int, method, path, body string) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), method, link[1]+path, strings.NewReader(body))
		harness.Check(t, err)
		request.Header = http.Header{"Origin": {link[1]}, "Content-Type": {"application/json"}}
		response, err := client.Do(request)
		harness.Check(t, err)
		if response.Body.Close(); response.StatusCode != status {
			t.Errorf("%s %s: got status %d, want %d", method, path, response.StatusCode, status)
		}
	}
	expect(http.StatusOK, "GET", "/", "")
	expect(http.StatusUnauthorized, "GET", "/v1/rooms", "")
	expect(http.StatusNoContent, "POST", "/v1/console/login", fmt.Sprintf(`{"code":%q}`, link[2]))
	expect(http.StatusOK, "GET", "/v1/rooms", "")

	console.Terminate()
	harness.Check(t, console.Wait())
	harness.WaitFor(t, "the host's console to stop", func() bool {
		return !strings.Contains(host.run("cat /proc/[0-9]*/cmdline 2>/dev/null || true"), "--no-browser")
	})
}
