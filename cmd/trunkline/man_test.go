package main

import (
	"strings"
	"testing"
)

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
}
