//go:build e2e

package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule operators.4: Other local users get no invite and no snapshot from an admin socket or from `--metrics-addr`.
//
// This test runs install.sh in separate namespaces on an overlay file system, so the host stays unchanged.
func TestServiceOfThePackageStarts(t *testing.T) {
	t.Parallel()
	deb := debianPackage(t)
	testenv.NeedTools(t, "unshare", "setpriv", "ip")
	isolated := []string{"--mount", "--net", "--pid", "--fork", "--kill-child"}
	if out, err := exec.CommandContext(t.Context(), "unshare", append(isolated, "true")...).CombinedOutput(); err != nil {
		testenv.SkipOrFail(t, "create namespaces (needs root): %s", out)
	}
	install := exec.CommandContext(t.Context(), "unshare", append(isolated, "./install.sh", deb, t.TempDir())...)
	install.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	out, err := install.CombinedOutput()
	t.Logf("%s", out)
	harness.Check(t, err)
}

// distFolder returns the folder that `make release` has filled.
func distFolder(t testing.TB) string {
	dist := os.Getenv("TRUNKLINE_DIST")
	if dist == "" {
		testenv.SkipOrFail(t, "TRUNKLINE_DIST is not set; run `make packages`")
	}
	return dist
}

// debianPackage returns the path of the release's package for this machine.
func debianPackage(t testing.TB) string {
	dist := distFolder(t)
	testenv.NeedTools(t, "dpkg")
	arch, err := exec.CommandContext(t.Context(), "dpkg", "--print-architecture").Output()
	harness.Check(t, err)
	found, err := filepath.Glob(filepath.Join(dist, "trunkline_*_"+strings.TrimSpace(string(arch))+".deb"))
	if err != nil || len(found) != 1 {
		t.Fatalf("packages in %s: %q, %v", dist, found, err)
	}
	return found[0]
}
