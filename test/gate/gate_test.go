package gate

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const root = "../.."

func TestSecretsAreRecognised(t *testing.T) {
	for _, line := range []string{
		"level=INFO msg=login token=eyJhbGciOiJFZERTQSJ9.eyJpZCI6ImFsaWNlIn0.c2lnbmF0dXJlc2lnbmF0dXJl",
		"register: canary-secret-ABCDEF",
		"-----BEGIN PRIVATE KEY-----",
		"AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA primary",
		"join=trunkline-invite-AQRzaG9wAAAAAAAAAAAAAAAA",
	} {
		if !testenv.SecretPattern.MatchString(line) {
			t.Errorf("not recognised: %s", line)
		}
	}
	if line := "level=INFO msg=registered app=4e738ca5 backend=7 secret=***"; testenv.SecretPattern.MatchString(line) {
		t.Errorf("false positive: %s", line)
	}
}

// Every rule in test/guarantees.md and test/security.md must name at least one test, and all named tests must exist. Every
// promise to users must have its rules in test/guarantees.md.
func TestGuaranteesNameTheirTests(t *testing.T) {
	checkPromisesHaveRules(t)
	tests := testNames(t)
	named := regexp.MustCompile("`((?:Test|Fuzz|Example|Benchmark)[A-Za-z0-9_]+)")
	for _, document := range []string{"test/guarantees.md", "test/security.md"} {
		text, err := os.ReadFile(filepath.Join(root, document))
		if err != nil {
			t.Fatal(err)
		}
		rules := parseRules(string(text))
		for _, rule := range rules {
			head, _, _ := strings.Cut(strings.TrimSpace(rule), "\n")
			names := named.FindAllStringSubmatch(rule, -1)
			if len(names) == 0 {
				t.Errorf("%s: rule %q names no test", document, head)
			}
			for _, name := range names {
				if !tests[name[1]] {
					t.Errorf("%s: the rule %q names %s, which does not exist", document, head, name[1])
				}
			}
		}
		if len(rules) == 0 {
			t.Errorf("%s has no list items or table rows", document)
		}
		t.Logf("%s: %d rules", document, len(rules))
	}
}

// checkPromisesHaveRules compares the numbers of the manual's promises with those of the sections of test/guarantees.md.
func checkPromisesHaveRules(t *testing.T) {
	t.Helper()
	number := regexp.MustCompile(`(?m)^\d+\. `)
	promised := number.FindAllString(readFile(t, "docs/build/guarantees.md"), -1)
	var ruled []string
	for _, section := range strings.Split(readFile(t, "test/guarantees.md"), "\n## ")[1:] {
		heading, body, _ := strings.Cut(section, "\n")
		if number.MatchString(heading) && len(parseListItems(body)) > 0 {
			ruled = append(ruled, number.FindString(heading))
		}
	}
	slices.Sort(promised)
	slices.Sort(ruled)
	if len(promised) == 0 || !slices.Equal(promised, ruled) {
		t.Errorf("docs/build/guarantees.md has the promises %q, but test/guarantees.md has rules for %q", promised, ruled)
	}
}

var (
	listItem = regexp.MustCompile(`^(?:[-*]|\d+\.) `)
	tableRow = regexp.MustCompile(`^\|.*\|\s*$`)
	tableBar = regexp.MustCompile(`^\|[-:| ]+\|\s*$`)
)

// parseRules returns a document's top-level list items and table rows. It skips sections with a heading that begins with
// "What" or "Words".
func parseRules(text string) []string {
	var rules []string
	for _, section := range regexp.MustCompile(`(?m)^#+ `).Split(text, -1)[1:] {
		heading, body, _ := strings.Cut(section, "\n")
		if strings.HasPrefix(heading, "What") || strings.HasPrefix(heading, "Words") {
			continue
		}
		rules = append(rules, parseListItems(body)...)
		rules = append(rules, parseTableRows(body)...)
	}
	return rules
}

// parseListItems returns the Markdown list items in body. An item ends at an empty line, a table or the next item.
func parseListItems(body string) []string {
	var items []string
	in := false
	for line := range strings.Lines(body) {
		switch {
		case listItem.MatchString(line):
			items, in = append(items, line), true
		case strings.TrimSpace(line) == "" || tableRow.MatchString(line):
			in = false
		case in:
			items[len(items)-1] += line
		}
	}
	return items
}

func parseTableRows(body string) []string {
	var rows []string
	lines := strings.Split(body, "\n")
	for i, line := range lines {
		head := i+1 < len(lines) && tableBar.MatchString(lines[i+1])
		if tableRow.MatchString(line) && !tableBar.MatchString(line) && !head {
			rows = append(rows, line)
		}
	}
	return rows
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// testNames returns the names of all functions in the module's test files.
func testNames(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	walkFiles(t, func(name string) {
		for _, function := range parseTestFuncs(t, name) {
			names[function.Name.Name] = true
		}
	})
	return names
}

// parseTestFuncs returns the top-level functions of a _test.go file, or nil for any other file.
func parseTestFuncs(t *testing.T, name string) []*ast.FuncDecl {
	t.Helper()
	if !strings.HasSuffix(name, "_test.go") {
		return nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var functions []*ast.FuncDecl
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil {
			functions = append(functions, f)
		}
	}
	return functions
}

// A lock file must work on any machine, so it gives checksums and no download addresses.
func TestLockFilesNameNoRegistry(t *testing.T) {
	walkFiles(t, func(file string) {
		if path.Base(file) != "package-lock.json" {
			return
		}
		var lock struct {
			Packages map[string]struct {
				Resolved, Integrity string
				Link                bool
			}
		}
		if err := json.Unmarshal([]byte(readFile(t, file)), &lock); err != nil {
			t.Fatal(err)
		}
		for name, p := range lock.Packages {
			isOwnFolder := p.Link && filepath.IsLocal(p.Resolved)
			if strings.Contains(name, "node_modules/") && !isOwnFolder && (p.Resolved != "" || p.Integrity == "") {
				t.Errorf("%s: %s has the address %q and the checksum %q", file, name, p.Resolved, p.Integrity)
			}
		}
	})
}

// walkFiles calls visit with the path of each file, relative to the module root. It skips hidden directories and
// node_modules.
func walkFiles(t *testing.T, visit func(name string)) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if base := path.Base(name); name != "." && strings.HasPrefix(base, ".") || base == "node_modules" {
				return fs.SkipDir
			}
			return nil
		}
		visit(name)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
