//go:build e2e

package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestGroffFormatsTheManualPageWithoutAWarning(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "groff")
	term := newTestCLI("")
	if status := runCLI(t, term, "man"); status != exitOK {
		t.Fatalf("status %d", status)
	}
	format := exec.CommandContext(t.Context(), "groff", "-man", "-Tutf8", "-ww", "-z")
	format.Stdin = strings.NewReader(term.out.String())
	if out, err := format.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("groff: %s (%v)", out, err)
	}
}
