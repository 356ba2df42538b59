package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The manual page has every setting, and groff formats it without a warning.
func TestManListsEverySetting(t *testing.T) {
	t.Parallel()
	term := newTestCLI("")
	if status := runCLI(t, term, "man"); status != exitOK {
		t.Fatalf("status %d", status)
	}
	page := term.out.String()
	for _, f := range flagsOf(t, "serve") {
		if !strings.Contains(page, escapeRoff("--"+f.Name)) {
			t.Errorf("--%s is missing", f.Name)
		}
	}
	groff, err := exec.LookPath("groff")
	if err != nil {
		testenv.SkipOrFail(t, "groff is not installed")
	}
	format := exec.CommandContext(t.Context(), groff, "-man", "-Tutf8", "-ww", "-z")
	format.Stdin = strings.NewReader(page)
	if out, err := format.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("groff: %s (%v)", out, err)
	}
}
