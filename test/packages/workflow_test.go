//go:build e2e

package packages

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// The workflow starts from a fresh clone of the game, and builds the binary and the Debian package from the last commit.
func TestWorkflowTestsAndDeploysAFreshClone(t *testing.T) {
	w := newInternet(t)
	game := &deployedGame{project: project{t, t.TempDir(), teamEnv(t)}, world: w}
	game.run(fmt.Sprintf(`game=$PWD; cd "$CLONE"; %q new "$game"; cd "$game"; npm install --package-lock-only
		sed -i "s,https://github.com/trunkline-edge/trunkline,$CLONE," trunkline.json
		sed -i "s,\"commit\": \"[^\"]*,\"commit\": \"$(git -c safe.directory="$CLONE" -C "$CLONE" rev-parse HEAD)," trunkline.json`, harness.Binary(t)))
	game.list("", "fra")
	game.run("git init --quiet --initial-branch trunk; " + commitAll)
	host := w.boot("fra")
	w.publishRecords("  " + serverName + ". A " + w.address("fra"))

	repo := newGitHub(game)
	repo.mustRun("test")
	if repo.wouldRun("deploy") {
		t.Error("a repository without secrets deploys")
	}

	key, err := os.ReadFile(strings.TrimSuffix(w.publicKey, ".pub"))
	harness.Check(t, err)
	repo.secrets["DEPLOY_SSH_KEY"] = strings.ReplaceAll(strings.TrimSpace(string(key)), "\n", "\r\n") // as pasted on Windows
	for ref, want := range map[string]bool{"refs/heads/trunk": true, "refs/heads/main": false, "refs/tags/trunk": false} {
		if repo.ref = ref; repo.wouldRun("deploy") != want {
			t.Errorf("a push to %s deploys: %t", ref, !want)
		}
	}
	repo.ref = "refs/heads/trunk"
	repo.mustFail("deploy", "Set the secret DEPLOY_KNOWN_HOSTS")
	repo.secrets["DEPLOY_KNOWN_HOSTS"] = "other.example.com " + host.run("cat /etc/ssh/ssh_host_ed25519_key.pub")
	repo.mustFail("deploy", "Host key verification failed")

	const secret = "canary $HOME `id`"
	repo.secrets["DEPLOY_KNOWN_HOSTS"] = strings.Replace(repo.secrets["DEPLOY_KNOWN_HOSTS"], "other.example.com", w.address("fra"), 1)
	repo.secrets["DEPLOY_ENV"] = "FIRST=1\nAPI_KEY='" + secret + "'"
	out := repo.mustRun("deploy")
	if !strings.Contains(out, "Running the tests") || !strings.Contains(out, "Play at "+gameURL) || strings.Contains(out, "canary $") {
		t.Errorf("the deploy skipped the tests, did not finish, or printed a secret:\n%s", out)
	}
	w.liveRelease()
	if got := host.run(`. /etc/game.env; echo "$API_KEY"`); got != secret {
		t.Errorf("the backends get %q", got)
	}
	if got, want := host.run("trunkline version"), game.run(`git -c safe.directory="$CLONE" -C "$CLONE" rev-parse HEAD`)[:12]; !strings.Contains(got, "+"+want+" ") {
		t.Errorf("the host runs %s, want commit %s", got, want)
	}

	// The next push's shallow clone lacks the live commit.
	game.write("server/main.ts", game.read("server/main.ts")+`console.log("second");`)
	game.run(commitAll)
	if out := repo.mustRun("deploy"); !strings.Contains(out, "Rolling out") {
		t.Errorf("the second deploy made no release:\n%s", out)
	}
	if got := strings.TrimSpace(repo.runner.run("git rev-list --count HEAD")); got != "2" {
		t.Errorf("the clone has %s commits, so the deploy has not fetched the live one", got)
	}
}

// gitHub runs the shell steps of a game's workflow. It has stand-ins for the checkout and cache actions, and uses this machine's Node and Go.
type gitHub struct {
	game    *deployedGame
	ref     string
	secrets map[string]string
	cache   string
	runner  project // of the last job
	Jobs    map[string]struct {
		If      string
		Outputs map[string]string
		Steps   []struct {
			Uses, Run string
			With, Env map[string]string
		}
	}
}

func newGitHub(game *deployedGame) *gitHub {
	g := &gitHub{game: game, ref: "refs/heads/trunk", secrets: map[string]string{}, cache: game.t.TempDir()}
	harness.Check(game.t, yaml.Unmarshal([]byte(game.read(".github/workflows/game.yml")), g))
	return g
}

// evaluate uses Node, because the workflow's expressions mean the same in JavaScript.
func (g *gitHub) evaluate(expression string, needs any) string {
	contexts, _ := json.Marshal(map[string]any{"ref": g.ref, "given": g.secrets, "needs": needs})
	cmd := g.game.command("node", "-e", `const { ref, given, needs } = JSON.parse(process.env.CONTEXTS);
		const secrets = new Proxy(given, { get: (_, name) => given[name] ?? "" }), format = (text, value) => text.replace("{0}", value);
		const github = { ref, event: { repository: { default_branch: "trunk" } } };
		process.stdout.write(String(`+expression+`));`)
	cmd.Env = append(slices.Clip(cmd.Env), "CONTEXTS="+string(contexts))
	out, err := cmd.Output()
	harness.Check(g.game.t, err)
	return string(out)
}

func (g *gitHub) expand(text string) string {
	return regexp.MustCompile(`\$\{\{.*?\}\}`).ReplaceAllStringFunc(text, func(found string) string { return g.evaluate(found[3:len(found)-2], nil) })
}

func (g *gitHub) wouldRun(job string) bool {
	outputs := map[string]string{}
	for name, value := range g.Jobs["test"].Outputs {
		outputs[name] = g.expand(value)
	}
	return g.evaluate(g.Jobs[job].If, map[string]any{"test": map[string]any{"outputs": outputs}}) == "true"
}

// newRunner returns an empty workspace and home directory, with this machine's caches and settings for Go and npm.
func (g *gitHub) newRunner() project {
	t, home := g.game.t, g.game.t.TempDir()
	shared := g.game.run(`for name in GOCACHE GOMODCACHE GOENV; do echo "$name=$(go env $name)"; done; echo "npm_config_userconfig=$HOME/.npmrc"`)

	// ssh ignores HOME.
	config := filepath.Join(g.game.world.developer.Etc, "ssh/ssh_config")
	harness.Check(t, os.WriteFile(config, []byte("Include "+home+"/.ssh/config\n"), 0o644))
	return project{t, t.TempDir(), slices.Concat(g.game.env, strings.Split(strings.TrimSpace(shared), "\n"), []string{"HOME=" + home, "CI=true"})}
}

func (g *gitHub) run(job string) (log string, err error) {
	runner := g.newRunner()
	g.runner = runner
	for _, step := range g.Jobs[job].Steps {
		switch action, _, _ := strings.Cut(step.Uses, "@"); action {
		case "actions/checkout":
			runner.run(fmt.Sprintf("git -c safe.directory=%q clone --quiet --depth 1 %q .", g.game.dir, "file://"+g.game.dir))
		case "actions/cache":
			// node_modules is cached too, which spares all jobs but the first an installation.
			runner.run(fmt.Sprintf("cp -al %q/. .", g.cache))
			defer runner.run(fmt.Sprintf("test -e %[2]q/node_modules || cp -al --parents %[1]q node_modules %[2]q || true", step.With["path"], g.cache))
		case "actions/setup-node", "actions/setup-go":
		case "":
			cmd := runner.command("bash", "-e", "-c", step.Run)
			if step.Run == "npm run deploy" { // the other steps need the npm registry, which the simulated network lacks
				cmd = g.game.world.developer.Command("bash", "-e", "-c", step.Run)
			}
			cmd.Dir, cmd.Env = runner.dir, slices.Clone(runner.env)
			for name, value := range step.Env {
				cmd.Env = append(cmd.Env, name+"="+g.expand(value))
			}
			out, err := cmd.CombinedOutput()
			if log += string(out); err != nil {
				return log, err
			}
		default:
			runner.t.Fatalf("the test has no stand-in for %s", action)
		}
	}
	return log, nil
}

func (g *gitHub) mustRun(job string) string {
	g.game.t.Helper()
	log, err := g.run(job)
	g.game.t.Logf("job %s:\n%s", job, log)
	harness.Check(g.game.t, err)
	return log
}

func (g *gitHub) mustFail(job, message string) {
	g.game.t.Helper()
	if log, err := g.run(job); err == nil || !strings.Contains(log, message) {
		g.game.t.Fatalf("job %s: got %v, want a failure with %q:\n%s", job, err, message, log)
	}
}
