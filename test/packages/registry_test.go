//go:build e2e

package packages

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// registry is a Verdaccio on loopback, which ends with its test.
type registry struct{ url string }

// startRegistry returns a registry that has none of Trunkline's packages.
func startRegistry(t testing.TB) registry {
	testenv.NeedTools(t, "node", "npm")
	if _, err := os.Stat("node_modules/verdaccio"); err != nil {
		testenv.SkipOrFail(t, "Verdaccio is not installed; run `make packages`")
	}
	uplink, err := exec.Command("npm", "config", "get", "registry").Output()
	harness.Check(t, err)
	cmd := exec.Command("node", "registry.js", t.TempDir())
	cmd.Env = append(os.Environ(), "UPLINK="+strings.TrimSpace(string(uplink)))
	return registry{awaitPrinted(t, harness.Start(t, "verdaccio", cmd, nil), `The registry is at (\S+)\n`)}
}

// startReleaseRegistry returns a registry with the packages that `make release` has built.
func startReleaseRegistry(t *testing.T) registry {
	tarballs := filepath.Join(distFolder(t), "npm")
	r := startRegistry(t)
	r.newUser(t).run(publishCommand(tarballs))
	return r
}

// publishCommand returns the release workflow's command for the tarballs in a folder.
func publishCommand(folder string) string {
	return fmt.Sprintf(`node "$ROOT/deploy/npm/publish.js" %q`, folder)
}

// foreignSetting matches the variables that could lead a user to another registry, program or cache.
var foreignSetting = regexp.MustCompile(`(?i)^(p?npm_|TRUNKLINE|XDG_|NODE_PATH=|(https?|all)_proxy=)`)

// newUser returns an empty folder of a user who has empty caches, knows only this registry, and has neither Go nor Trunkline. A node
// that the user starts listens on a loopback address of its own. $ROOT is the repository.
func (r registry) newUser(t *testing.T) project {
	root, err := filepath.Abs("../..")
	harness.Check(t, err)
	home := t.TempDir()
	settings := fmt.Sprintf("registry=%s\n%s:_authToken=anybody\naudit=false\nfund=false\nupdate-notifier=false\nyes=true\n",
		r.url, strings.TrimPrefix(r.url, "http:"))
	harness.Check(t, os.WriteFile(filepath.Join(home, ".npmrc"), []byte(settings), 0o600))
	env := append(slices.DeleteFunc(os.Environ(), foreignSetting.MatchString), "HOME="+home, "PATH="+pathWithoutGo(t, root), "ROOT="+root,
		"npm_config_globalconfig="+filepath.Join(home, "none"), "npm_config_registry="+r.url, "TRUNKLINE_BIND_ADDR="+harness.NewIP())
	return project{t, t.TempDir(), env}
}

// pathWithoutGo returns a folder with Node, the package managers, and the few tools that their scripts and the tests need.
func pathWithoutGo(t *testing.T, root string) string {
	dir := t.TempDir()
	for _, name := range strings.Fields("node npm npx sh env sed dirname readlink uname tar gzip cp mv rm mkdir") {
		path, err := exec.LookPath(name)
		harness.Check(t, err)
		harness.Check(t, os.Symlink(path, filepath.Join(dir, name)))
	}
	harness.Check(t, os.Symlink(filepath.Join(root, "test/packages/node_modules/.bin/pnpm"), filepath.Join(dir, "pnpm")))
	return dir
}

// in returns the same user in a subfolder.
func (p project) in(folder string) project {
	p.dir = filepath.Join(p.dir, folder)
	return p
}

// start runs a shell's simple command in the background, until the test ends.
func (p project) start(name, command string) *harness.Process {
	return harness.Start(p.t, name, p.command("sh", "-c", "exec "+command), nil)
}

// awaitPrinted waits until a process has printed the pattern, and returns the pattern's group.
func awaitPrinted(t testing.TB, p *harness.Process, pattern string) string {
	t.Helper()
	var found []string
	expression := regexp.MustCompile(pattern)
	harness.WaitFor(t, pattern, func() bool {
		found = expression.FindStringSubmatch(p.Log())
		return found != nil
	})
	return found[1]
}
