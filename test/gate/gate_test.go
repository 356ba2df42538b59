package gate

import (
	"bufio"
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
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const root = "../.."

// minCoverage is the minimum statement coverage of each directory tree, in percent.
var minCoverage = map[string]float64{"wire": 90, "placement": 90, "auth": 90}

func TestStatementsAreCovered(t *testing.T) {
	dir := resultsDir(t, "TRUNKLINE_COVER", "make cover")
	for folder, floor := range minCoverage {
		covered, all := countStatements(t, filepath.Join(dir, "cover-"+folder+".out"))
		if all == 0 {
			t.Errorf("the profile of %s is empty", folder)
			continue
		}
		percent := 100 * float64(covered) / float64(all)
		t.Logf("%s: %.1f %% of %d statements", folder, percent, all)
		if percent < floor {
			t.Errorf("coverage of %s is %.1f%%, want at least %.0f%%", folder, percent, floor)
		}
	}
}

// countStatements returns the numbers of covered and total statements in a coverage profile. A block that several test
// binaries report is counted once.
func countStatements(t *testing.T, profile string) (covered, all int) {
	t.Helper()
	f, err := os.Open(profile)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	type block struct {
		statements int
		hit        bool
	}
	blocks := map[string]block{}
	for lines := bufio.NewScanner(f); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) != 3 {
			continue // skips the mode line
		}
		n, err := strconv.Atoi(fields[1])
		if err != nil {
			t.Fatalf("%s: %v", profile, err)
		}
		blocks[fields[0]] = block{n, blocks[fields[0]].hit || fields[2] != "0"}
	}
	for _, b := range blocks {
		all += b.statements
		if b.hit {
			covered += b.statements
		}
	}
	return covered, all
}

func TestNoLogShowsASecret(t *testing.T) {
	dir := resultsDir(t, "TRUNKLINE_LOGS", "make unit node compat compat-clustered cluster")
	files := 0
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		files++
		number := 0
		for line := range strings.Lines(string(data)) {
			number++
			if found := testenv.SecretPattern.FindString(line); found != "" {
				t.Errorf("%s:%d shows %.24s…", name, number, found)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	// Make sure that the logs of every suite were checked.
	for _, suite := range []string{
		"unit.log", "node.log", "node/*.log", "compat.log", "compat/*.log", "compat-clustered.log", "compat-clustered/*.log", "cluster.log",
	} {
		if found, _ := filepath.Glob(filepath.Join(dir, suite)); len(found) == 0 {
			t.Errorf("%s has no logs that match %s", dir, suite)
		}
	}
	t.Logf("%d logs", files)
}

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

// Every rule in docs/guarantees.md and docs/security.md must name at least one test, and all named tests must exist.
func TestGuaranteesNameTheirTests(t *testing.T) {
	tests := testNames(t)
	named := regexp.MustCompile("`((?:Test|Fuzz|Example|Benchmark)[A-Za-z0-9_]+)")
	for _, document := range []string{"docs/guarantees.md", "docs/security.md"} {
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

func TestRulesOfADocument(t *testing.T) {
	const text = "# Guarantees\n\nIntro - with a dash.\n\n## What this is\n- no rule\n\n## Order\n- **One.** Held by\n  `TestA`.\n- Two\n\n" +
		"| rule | test |\n|---|---|\n| three | `TestB` |\n"
	want := []string{"- **One.** Held by\n  `TestA`.\n", "- Two\n", "| three | `TestB` |"}
	if got := parseRules(text); !slices.Equal(got, want) {
		t.Errorf("parseRules returned %q", got)
	}
}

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
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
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

// Every fuzz target must have seeds, either from f.Add or in testdata/fuzz. The total fuzzing time must fit within the CI
// budget.
func TestFuzzTargetsHaveACorpus(t *testing.T) {
	// The budget is in CPU time. `make fuzz` runs one target per core.
	const budget = 100 * time.Second
	targets := 0
	walkFiles(t, func(name string) {
		for _, function := range parseTestFuncs(t, name) {
			target := function.Name.Name
			if !strings.HasPrefix(target, "Fuzz") {
				continue
			}
			targets++
			corpus, _ := filepath.Glob(filepath.Join(root, path.Dir(name), "testdata/fuzz", target, "*"))
			if len(corpus) == 0 && !addsSeeds(function) {
				t.Errorf("%s in %s has no seed and no corpus in testdata/fuzz", target, name)
			}
		}
	})
	each := fuzzTime(t)
	if all := time.Duration(targets) * each; all > budget {
		t.Errorf("%d fuzz targets, %v each, take %v; CI has %v: merge targets or lower FUZZTIME in the Makefile", targets, each, all, budget)
	}
	t.Logf("%d fuzz targets, %v each", targets, each)
}

func addsSeeds(target *ast.FuncDecl) bool {
	found := false
	ast.Inspect(target.Body, func(n ast.Node) bool {
		if call, ok := n.(*ast.SelectorExpr); ok && call.Sel.Name == "Add" {
			if x, ok := call.X.(*ast.Ident); ok && x.Name == "f" {
				found = true
			}
		}
		return !found
	})
	return found
}

// fuzzTime returns the Makefile's default FUZZTIME.
func fuzzTime(t *testing.T) time.Duration {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^FUZZTIME \?= (\S+)$`).FindSubmatch(text)
	if found == nil {
		t.Fatal("the Makefile has no FUZZTIME")
	}
	each, err := time.ParseDuration(string(found[1]))
	if err != nil {
		t.Fatal(err)
	}
	return each
}

// The lock file must work on any machine, so it may refer only to the public registry.
func TestLockFileNamesNoMirror(t *testing.T) {
	data, err := os.ReadFile(filepath.Join(root, "test/compat/node/package-lock.json"))
	if err != nil {
		t.Fatal(err)
	}
	var lock struct {
		Packages map[string]struct{ Version, Resolved, Integrity string }
	}
	if err := json.Unmarshal(data, &lock); err != nil {
		t.Fatal(err)
	}
	for name, p := range lock.Packages {
		if name == "" {
			continue
		}
		if p.Resolved != "" && !strings.HasPrefix(p.Resolved, "https://registry.npmjs.org/") {
			t.Errorf("%s is resolved at %s", name, p.Resolved)
		}
		if p.Integrity == "" {
			t.Errorf("%s has no checksum", name)
		}
	}
}

var link = regexp.MustCompile(`\]\(([^)\s]+)\)`)

func TestDocumentLinksResolve(t *testing.T) {
	walkFiles(t, func(name string) {
		if path.Ext(name) != ".md" {
			return
		}
		data, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range link.FindAllStringSubmatch(string(data), -1) {
			target, _, _ := strings.Cut(found[1], "#")
			if target == "" || strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
				continue
			}
			if _, err := os.Stat(filepath.Join(root, path.Dir(name), target)); err != nil {
				t.Errorf("%s links to %s, which does not exist", name, target)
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

// resultsDir returns the directory in the given environment variable. If the variable is unset, resultsDir calls SkipOrFail
// and tells the user which step to run first.
func resultsDir(t *testing.T, variable, step string) string {
	t.Helper()
	dir := os.Getenv(variable)
	if dir == "" {
		testenv.SkipOrFail(t, "%s is not set; run `%s` first", variable, step)
	}
	return dir
}
