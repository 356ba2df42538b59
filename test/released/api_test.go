//go:build e2e

package released

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const module = "github.com/trunkline-edge/trunkline"

// offeredPackages are the Go packages that other programs may import.
var offeredPackages = []string{"admin", "agent", "sdk", "sdk/sdktest", "sdk/store", "sdk/store/buckettest", "server", "wire", "wire/hathora"}

// Rule 29.1: What a release has offered remains: its Go API, verbs, flags, variables, configuration keys, routes, JSON fields,
// metrics, close codes and JavaScript exports. [upgrade.md](docs/operations/upgrade.md) has the exceptions.
func TestGoAPIRemains(t *testing.T) {
	t.Parallel()
	loader := newTypeLoader()
	today, excused := loader.load(t, root, offeredPackages), exceptions(t)
	for commit := range releases(t) {
		t.Run(commit, func(t *testing.T) {
			dir := testenv.CheckOut(t, commit)
			folders := slices.DeleteFunc(slices.Clone(offeredPackages), func(folder string) bool {
				_, err := os.Stat(filepath.Join(dir, folder))
				return err != nil || excused.MatchString(commit+" go "+folder)
			})
			var gone []string
			for folder, released := range loader.load(t, dir, folders) {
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
