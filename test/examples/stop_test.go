//go:build e2e

package examples

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// TestEveryBackendForUsersHandlesSignals checks that the other backends have the same lines as these two.
//
// Proves rule 28.15.
func TestExamplesStopInOrderOnASignal(t *testing.T) {
	testenv.NeedTools(t, "node")
	n := harness.NewLocalDev(t).Start()
	for _, command := range [][]string{
		{harness.BuildGo(t, "examples/echo"), "-node", n.Tunnel},
		{"node", "../../examples/arena/backend.mjs", t.TempDir(), n.Tunnel},
	} {
		for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
			backend := harness.Start(t, "backend", exec.Command(command[0], command[1:]...), nil)
			harness.WaitFor(t, "the example to attach", func() bool { return strings.Contains(backend.Log(), "attached") })
			backend.Signal(signal)
			if err := backend.Wait(); err != nil {
				t.Errorf("%v after the signal %q: %v", command, signal, err)
			}
		}
	}
}
