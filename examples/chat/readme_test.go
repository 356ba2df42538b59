package main

import (
	"os"
	"strings"
	"testing"
)

// The README quotes backend.mjs, and the two must stay in sync.
func TestReadmeShowsThisBackend(t *testing.T) {
	program, err := os.ReadFile("backend.mjs")
	if err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, shown, found := strings.Cut(string(program), "\nconst file")
	if !found || !strings.Contains(string(readme), shown) {
		t.Error("the code in README.md differs from backend.mjs")
	}
}
