package deploy

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// team has the repository "remote", Ann's clone "ann" with three commits on main, and a host.
type team struct {
	t    *testing.T
	dir  string
	host releaseHost
}

func newTeam(t *testing.T) team {
	testenv.NeedTools(t, "bash", "git")
	for pair := range strings.FieldsSeq(`GITHUB_SHA= GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1 GIT_CONFIG_COUNT=0
		GIT_AUTHOR_NAME=Ann GIT_AUTHOR_EMAIL=ann@example.com GIT_COMMITTER_NAME=Ann GIT_COMMITTER_EMAIL=ann@example.com`) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	m := team{t, t.TempDir(), newReleaseHost(t, "fra")}
	m.run(`git init -q --bare -b main remote; git init -q -b main ann; cd ann; git remote add origin "$remote"
		commit a; commit b; commit c; git push -q origin main`)
	return m
}

// run runs a script, in which 'commit NAME' adds a line to a file, and 'checkout' makes the clone "bob" as actions/checkout does.
func (m team) run(script string) {
	m.t.Helper()
	cmd := exec.Command("bash", "-ec", `top=$PWD remote=file://$PWD/remote
		commit() { echo line >>"$1"; git add .; git commit -qm "Change $1"; }
		checkout() {
			git init -q "$top/bob"; cd "$top/bob"; git remote add origin "$remote"
			git -c safe.directory="$PWD" fetch -q --no-tags --depth=1 origin '+refs/heads/main*:refs/remotes/origin/main*'
			git checkout -q -B main origin/main
		}
		`+script)
	cmd.Dir = m.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// deploy checks a clone's commit, and releases the given code from it.
func (m team) deploy(clone, code string, cfg Config) error {
	cfg.File, cfg.Force = filepath.Join(m.dir, clone, "deploy.yaml"), true
	d := newDeployment(cfg, releasesOn(m.t, m.host).fleet, inputs{})
	if err := d.checkCommit(m.t.Context()); err != nil {
		return err
	}
	origin := readOrigin(m.t.Context(), filepath.Dir(cfg.File), time.Now())
	return d.releases.release(buildOf(m.t, code, origin), map[*host]envFile{m.host.host: m.host.env})
}

func TestRolledBackCommitIsNotRequired(t *testing.T) {
	m := newTeam(t)
	testenv.Check(t, m.deploy("ann", "first", Config{}))
	m.run("cd ann; commit d")
	testenv.Check(t, m.deploy("ann", "second", Config{}))
	testenv.Check(t, releasesOn(t, m.host).rollBack(""))
	m.run("checkout")
	testenv.Check(t, m.deploy("bob", "third", Config{}))
}

// A deploy of the same build makes no release, which would leave the discarded commit live.
func TestRewrittenHistoryNeedsTheFlagOnlyOnce(t *testing.T) {
	m := newTeam(t)
	testenv.Check(t, m.deploy("ann", "same", Config{}))
	m.run("cd ann; git reset -q --hard HEAD~; commit d")
	testenv.Check(t, m.deploy("ann", "same", Config{SkipCommitCheck: true}))
	testenv.Check(t, m.deploy("ann", "changed", Config{}))
}
