package main

import (
	"os"
	"strings"
	"testing"
)

// The README quotes main.go, and the two must stay in sync.
func TestReadmeShowsThisBackend(t *testing.T) {
	program, err := os.ReadFile("main.go")
	if err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(program), "\tbackend, err := ")
	shown, _, found := strings.Cut(after, "\n\t})\n")
	if !found || !strings.Contains(string(readme), strings.ReplaceAll(shown, "\n\t", "\n")+"\n})\n") {
		t.Error("the code in README.md differs from main.go")
	}
}
