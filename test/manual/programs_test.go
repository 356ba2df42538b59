//go:build e2e

package manual

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// goProgram matches an example that is a whole program, or the test of the program before it. sdk/js/test/packages/manual.test.js checks
// those in JavaScript.
var goProgram = regexp.MustCompile("(?ms)^```go\n((// main_test.go\n)?package main\n.*?)^```")

// compileErrors checks the types of all whole programs. They exist only in an overlay, and their errors name the page and its line.
func compileErrors(t *testing.T, pages []Page) (programs int, errors []string) {
	t.Helper()
	config := &packages.Config{Mode: packages.LoadSyntax, Overlay: map[string][]byte{}}
	var folders []string
	for _, page := range pages {
		for _, at := range goProgram.FindAllStringSubmatchIndex(page.Text, -1) {
			if isTest := at[4] >= 0; !isTest {
				folders = append(folders, fmt.Sprint("./program", len(folders)))
			}
			file, err := filepath.Abs(fmt.Sprintf("%s/part%d.go", folders[len(folders)-1], at[0]))
			if err != nil {
				t.Fatal(err)
			}
			config.Overlay[file] = fmt.Appendf(nil, "//line /%s:%d\n%s", page.Name, page.Line(at[2]), page.Text[at[2]:at[3]])
		}
	}
	loaded, err := packages.Load(config, folders...)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range loaded {
		for _, err := range p.Errors {
			errors = append(errors, err.Error())
		}
	}
	return len(folders), errors
}

func TestWholeGoProgramsCompile(t *testing.T) {
	programs, errors := compileErrors(t, Pages(t, "../.."))
	if programs == 0 {
		t.Error("no page has a whole program")
	}
	for _, err := range errors {
		t.Error(err)
	}
}

func TestBrokenProgramIsFoundWithItsLine(t *testing.T) {
	page := Page{"docs/page", "# Title\n\n```go\npackage main\n\nfunc main() { missing() }\n```\n\n```go\nfragment()\n```\n"}
	programs, errors := compileErrors(t, []Page{page})
	if all := strings.Join(errors, "\n"); programs != 1 || !strings.Contains(all, "docs/page:6") || !strings.Contains(all, "missing") {
		t.Errorf("%d programs have the errors %q", programs, errors)
	}
}

func TestTestIsCompiledWithItsProgram(t *testing.T) {
	page := Page{"docs/page", "```go\npackage main\n\nfunc main() {}\n```\n\n```go\n// main_test.go\npackage main\n\nvar _ int = main\n```\n"}
	programs, errors := compileErrors(t, []Page{page})
	if all := strings.Join(errors, "\n"); programs != 1 || !strings.Contains(all, "docs/page:11") || !strings.Contains(all, "cannot use main") {
		t.Errorf("%d programs have the errors %q", programs, errors)
	}
}
