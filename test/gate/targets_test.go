package gate

import (
	"go/build"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestEveryTestBelongsToATarget(t *testing.T) {
	testenv.NeedTools(t, "make")
	rules := parseMakefile(t)
	reached := map[string]bool{}
	for _, target := range []string{"test", "test-all", "test-nightly"} {
		reach(rules, target, reached)
	}
	for target, rule := range rules {
		if goTest.MatchString(rule) && !reached[target] {
			t.Errorf("`make %s` runs tests, but is no part of test, test-all or test-nightly", target)
		}
	}
	selections := dryRun(t, slices.Sorted(maps.Keys(reached)))
	walkFiles(t, func(file string) {
		for _, function := range parseTestFuncs(t, file) {
			name := function.Name.Name
			if !testName.MatchString(name) || name == "TestMain" {
				continue
			}
			if !slices.ContainsFunc(selections, func(s selection) bool { return s.has(file, name) }) {
				t.Errorf("%s: no step of test, test-all or test-nightly runs %s", file, name)
			}
		}
	})
}

func TestNightlyWorkflowRunsTheTargetsOfTheMakefile(t *testing.T) {
	words := func(pattern, text string) []string {
		list := regexp.MustCompile(pattern).FindString(text)
		return slices.Sorted(slices.Values(targetName.FindAllString(list, -1)))
	}
	want := words(`'[^']+'`, parseMakefile(t)["test-nightly"])
	_, matrix, _ := strings.Cut(readFile(t, ".github/workflows/nightly.yml"), " target:")
	if got := words(`\[[^\]]+\]`, matrix); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("nightly.yml runs %v, but `make test-nightly` runs %v", got, want)
	}
}

var (
	makeInclude = regexp.MustCompile(`(?m)^include (.+)`)
	makeRule    = regexp.MustCompile(`(?m)^([a-z0-9-]+):([^#\n]*).*((?:\n\t.*)*)`)
	subMake     = regexp.MustCompile(`(?:steps\.sh|\$\(MAKE\)) .*`)
	targetName  = regexp.MustCompile(`[a-z][a-z0-9-]*`)
	goTest      = regexp.MustCompile(`go test |\$\(\w*(TEST|DEPLOY)\w*\)`)
	testName    = regexp.MustCompile(`^(Test|Fuzz|Example)`)
)

// parseMakefile returns the rule of each target in the Makefile and its included files: a line with the prerequisites, and then
// the recipe.
func parseMakefile(t *testing.T) map[string]string {
	text := readFile(t, "Makefile")
	for file := range strings.FieldsSeq(makeInclude.FindStringSubmatch(text)[1]) {
		text += readFile(t, file)
	}
	rules := map[string]string{}
	for _, rule := range makeRule.FindAllStringSubmatch(strings.ReplaceAll(text, "\\\n", ""), -1) {
		rules[rule[1]] = rule[2] + rule[3]
	}
	return rules
}

// reach adds a target to reached, with its prerequisites and the targets that its recipe passes to make.
func reach(rules map[string]string, target string, reached map[string]bool) {
	rule, ok := rules[target]
	if !ok || reached[target] {
		return
	}
	reached[target] = true
	prerequisites, recipe, _ := strings.Cut(rule, "\n")
	for _, next := range targetName.FindAllString(prerequisites+" "+strings.Join(subMake.FindAllString(recipe, -1), " "), -1) {
		reach(rules, next, reached)
	}
}

// dryRun returns the go test commands of some targets.
func dryRun(t *testing.T, targets []string) (selections []selection) {
	// Even a dry run executes the lines that mention $(MAKE).
	cmd := exec.Command("make", append([]string{"--dry-run", "MAKE=true"}, targets...)...)
	cmd.Dir, cmd.Env, cmd.Stderr = root, append(os.Environ(), "MAKEFLAGS="), t.Output()
	out, err := cmd.Output()
	testenv.Check(t, err)
	for line := range strings.Lines(strings.NewReplacer("\\\n", "", "'", "", "github.com/trunkline-edge/trunkline/", "./").Replace(string(out))) {
		if _, arguments, ok := strings.Cut(line, "go test "); ok {
			selections = append(selections, strings.Fields(arguments))
		}
	}
	return selections
}

// selection is the arguments of a go test command.
type selection []string

// flag returns the last value of a flag.
func (s selection) flag(name string) (value string) {
	for i := range len(s) - 1 {
		if s[i] == name {
			value = s[i+1]
		}
	}
	return value
}

// has reports whether the command runs a test on Linux.
func (s selection) has(file, test string) bool {
	dir := "./" + path.Dir(file)
	hasPackage := slices.ContainsFunc(s, func(argument string) bool {
		prefix, wildcard := strings.CutSuffix(argument, "...")
		return argument == dir || "./"+argument == dir || wildcard && strings.HasPrefix(dir+"/", prefix)
	})
	if !hasPackage {
		return false
	}
	linux := build.Context{GOOS: "linux", GOARCH: "amd64", BuildTags: strings.Split(s.flag("-tags"), ",")}
	compiles, _ := linux.MatchFile(path.Join(root, dir), path.Base(file))
	run, _, _ := strings.Cut(s.flag("-run"), "/")
	skip := s.flag("-skip")
	return compiles && regexp.MustCompile(run).MatchString(test) && (skip == "" || !regexp.MustCompile(skip).MatchString(test))
}
