package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const guide = "../../docs/build/plain/go.md"

// The guide quotes main.go without its imports, and the two must stay in sync.
func TestGuideShowsThisClient(t *testing.T) {
	_, shown, found := strings.Cut(read(t, "main.go"), "\n)\n\n")
	if !found || !strings.Contains(read(t, guide), "```go\n"+shown+"```\n") {
		t.Error("the code in docs/build/plain/go.md differs from main.go")
	}
}

// Every snippet of the guide compiles, because it is a part of an example, apart from its indentation.
func TestGuideQuotesOnlyExamples(t *testing.T) {
	indentation := regexp.MustCompile(`(?m)^\t+`)
	examples := indentation.ReplaceAllString(read(t, "main.go")+read(t, "../echo/main.go")+read(t, "../../sdk/example_test.go"), "")
	snippets := regexp.MustCompile("(?s)```go(\n.*?)```").FindAllStringSubmatch(read(t, guide), -1)
	if len(snippets) == 0 {
		t.Fatal("docs/build/plain/go.md has no Go code")
	}
	for _, snippet := range snippets {
		if !strings.Contains(examples, indentation.ReplaceAllString(snippet[1], "")) {
			t.Errorf("no example has this code of docs/build/plain/go.md:%s", snippet[1])
		}
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
