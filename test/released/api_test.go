//go:build e2e

package released

import (
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const module = "github.com/trunkline-edge/trunkline"

// offeredPackages are the Go packages that other programs may import.
var offeredPackages = []string{"admin", "agent", "sdk", "sdk/sdktest", "sdk/store", "sdk/store/buckettest", "server", "wire", "wire/hathora"}

// loadPackages returns the types of the packages in the given folders, by folder.
func loadPackages(t *testing.T, dir string, folders []string) map[string]*types.Package {
	t.Helper()
	var patterns []string
	for _, folder := range folders {
		patterns = append(patterns, "./"+folder)
	}
	// With -trimpath, the build cache serves every checkout of a release.
	loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes, Dir: dir, BuildFlags: []string{"-trimpath"}}, patterns...)
	harness.Check(t, err)
	if packages.PrintErrors(loaded) > 0 {
		t.Fatalf("cannot load %v in %s", folders, dir)
	}
	byFolder := map[string]*types.Package{}
	for _, p := range loaded {
		byFolder[strings.TrimPrefix(p.PkgPath, module+"/")] = p.Types
	}
	return byFolder
}

// Rule 29.1: What a release has offered remains: its Go API, verbs, flags, variables, configuration keys, routes, JSON fields,
// metrics, close codes and JavaScript exports. [upgrade.md](docs/operations/upgrade.md) has the exceptions.
func TestGoAPIRemains(t *testing.T) {
	t.Parallel()
	today, excused := loadPackages(t, root, offeredPackages), exceptions(t)
	for commit := range releases(t) {
		t.Run(commit, func(t *testing.T) {
			dir := testenv.CheckOut(t, commit)
			folders := slices.DeleteFunc(slices.Clone(offeredPackages), func(folder string) bool {
				_, err := os.Stat(filepath.Join(dir, folder))
				return err != nil || excused.MatchString(commit+" go "+folder)
			})
			var gone []string
			for folder, released := range loadPackages(t, dir, folders) {
				for _, change := range apidiff.Changes(released, today[folder]).Changes {
					line := commit + " go " + folder + ": " + strings.ReplaceAll(change.Message, module+"/", "")
					if !change.Compatible && !excused.MatchString(line) {
						gone = append(gone, line)
					}
				}
			}
			slices.Sort(gone)
			report(t, gone)
		})
	}
}
