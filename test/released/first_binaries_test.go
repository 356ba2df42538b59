//go:build e2e && nightly

package released

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestBinariesOfTheFirstReleaseAreToldToRebuild(t *testing.T) {
	t.Parallel()
	checkout, _ := firstPrograms(t)
	bin := t.TempDir()
	run(t, checkout, "go", "build", "-trimpath", "-o", bin, "./sdk/examples/echo", "./sdk/examples/client")
	n, app := harness.NewServe(t).Start(), harness.NewApp("chat")
	processes := []*harness.Process{startBackend(t, filepath.Join(bin, "echo"), n, app)}
	for _, addr := range []string{"ws://" + n.Client, "tcp://" + n.TCP} {
		processes = append(processes, harness.Start(t, "client", exec.Command(filepath.Join(bin, "client"), addr, app.ID, "1", "a-token", "hi"), nil))
	}
	for _, p := range processes {
		if err := p.Wait(); err == nil || !strings.Contains(p.Log(), "rebuild with the current SDK") {
			t.Errorf("the program ends with %v, and prints %q", err, p.Log())
		}
	}
}
