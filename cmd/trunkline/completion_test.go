//go:build e2e

package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestBashCompletion(t *testing.T) {
	t.Parallel()
	bash, err := exec.LookPath("bash")
	if err != nil {
		testenv.SkipOrFail(t, "bash is not installed")
	}
	term := newTestCLI("")
	if status := runCLI(t, term, "completion", "bash"); status != exitOK {
		t.Fatalf("status %d", status)
	}
	for words, want := range map[string]string{
		"serve --tls ''":         "on both off",
		"serve --tls = b":        "both",
		"serve --tls on --data-": "--data-dir",
		"serve --data-dir ''":    "", // falls back to file names
		"snapshot save --over":   "--overwrite",
		"key ''":                 "add use drop status --help",
		"config check --for s":   "serve",
	} {
		script := term.out.String() + "\nCOMP_WORDS=(trunkline " + words + ")\nCOMP_CWORD=$((${#COMP_WORDS[@]} - 1))\n_trunkline\necho \"${COMPREPLY[*]}\"\n"
		out, err := exec.CommandContext(t.Context(), bash, "--norc", "-c", script).CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != want {
			t.Errorf("after %q: %q, want %q: %v", words, got, want, err)
		}
	}
}
