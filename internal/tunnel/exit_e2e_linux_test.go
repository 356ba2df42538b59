//go:build e2e

package tunnel

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestExitIsSeenWithAndWithoutReaping(t *testing.T) {
	child := exec.CommandContext(t.Context(), "sleep", "600")
	testenv.Check(t, child.Start())
	hasExited := func(timeout time.Duration) bool {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		return awaitExit(ctx, child.Process.Pid)
	}

	if hasExited(10 * time.Millisecond) {
		t.Error("a running process counts as exited")
	}
	time.AfterFunc(10*time.Millisecond, func() { _ = child.Process.Kill() })
	if !hasExited(testTimeout) {
		t.Error("an exit during the wait is missed")
	}
	if !hasExited(testTimeout) {
		t.Error("a zombie counts as running")
	}
	_ = child.Wait()
	if !hasExited(testTimeout) {
		t.Error("a reaped process counts as running")
	}
}
