package main

import (
	"os"
	"strings"
	"testing"
)

// The quick start quotes main.go without its imports, and the two must stay in sync.
func TestQuickStartShowsThisClient(t *testing.T) {
	program, err := os.ReadFile("main.go")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/build/quick-start.md")
	if err != nil {
		t.Fatal(err)
	}
	_, shown, found := strings.Cut(string(program), "\n)\n\n")
	if !found || !strings.Contains(string(page), "```go\n"+shown+"```\n") {
		t.Error("the code in docs/build/quick-start.md differs from main.go")
	}
}
