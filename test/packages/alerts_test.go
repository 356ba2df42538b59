//go:build e2e

package packages

import (
	"os/exec"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Proves rule 28.13.
func TestAlertsFireForFailuresAndNotForPlannedWork(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "promtool")
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", "testdata/alerts.yml").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
