//go:build e2e

package gate

import (
	"fmt"
	"go/build"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestEveryTestBelongsToATarget(t *testing.T) {
	testenv.NeedTools(t, "make")
	steps := stepsOf(t, "test-release")
	inRelease := dryRun(t, steps...)
	known := slices.Concat(steps, stepsOf(t, "test-nightly"), stepsOf(t, "test-search"), loggedSteps(inRelease))
	known = append(known, "scenarios", "world-scenarios") // TestNightsRunEveryScenarioWithProcesses covers these
	for _, rule := range makeRule.FindAllStringSubmatch(readMakefile(t), -1) {
		isBenchmark := strings.Contains(rule[2], "-run '^$$' -bench ")
		if goTest.MatchString(rule[2]) && !isBenchmark && !slices.Contains(known, rule[1]) {
			t.Errorf("`make %s` runs tests, but is not part of test-release, test-nightly or test-search", rule[1])
		}
	}
	selections, nightly := selectionsOf(inRelease), selectionsOf(dryRun(t, stepsOf(t, "test-nightly")...))
	walkFiles(t, func(file string) {
		for _, function := range parseTestFuncs(t, file) {
			name := function.Name.Name
			if !testName.MatchString(name) || name == "TestMain" {
				continue
			}
			runsIt := func(s selection) bool { return s.has(file, name) }
			if path.Dir(file) == "test/mutants" {
				if !slices.ContainsFunc(nightly, runsIt) {
					t.Errorf("%s: no step of test-nightly runs %s", file, name)
				}
			} else if !slices.ContainsFunc(selections, runsIt) {
				t.Errorf("%s: no step of test-release runs %s", file, name)
			}
		}
	})
}

func TestReleaseHasAllOfTestAllAndChecksTheLogsLast(t *testing.T) {
	testenv.NeedTools(t, "make")
	release := stepsOf(t, "test-release")
	for _, step := range stepsOf(t, "test-all") {
		if !slices.Contains(release, step) {
			t.Errorf("test-release lacks %s", step)
		}
	}
	if last := release[len(release)-1]; last != "gate" {
		t.Errorf("test-release ends with %s, want gate", last)
	}
}

// The gate skips a target that has logs, so no other step may rely on what that target builds.
func TestReleaseRebuildsItsPrerequisites(t *testing.T) {
	testenv.NeedTools(t, "make")
	if logged := loggedSteps(dryRun(t, append([]string{"build"}, prerequisites...)...)); len(logged) > 0 {
		t.Errorf("a resumed gate would skip the prerequisite that runs %v", logged)
	}
}

func TestReleaseIgnoresTheOptionsOfItsSteps(t *testing.T) {
	testenv.NeedTools(t, "make")
	gate, steps := dryRun(t, "test-release"), stepsOf(t, "test-release")
	options := []string{"RUNS", "CLIENTS"} // these have no default
	for _, found := range makeOption.FindAllStringSubmatch(readMakefile(t), -1) {
		options = append(options, found[1])
	}
	options = slices.DeleteFunc(options, func(name string) bool { return name == "BIN" || strings.Contains(gate, " -u "+name+" ") })
	for _, name := range options {
		steps = append(steps, name+"=changed-"+name)
	}
	if found := regexp.MustCompile(`changed-[A-Z_]+`).FindAllString(dryRun(t, steps...), -1); found != nil {
		t.Errorf("add these options to GATE_SETTINGS: %v", found)
	}
}

func TestAWeekOfNightsHasTheStepsOfARelease(t *testing.T) {
	testenv.NeedTools(t, "make")
	week := loggedSteps(dryRun(t, stepsOf(t, "test-nightly")...))
	for day := range 7 {
		week = append(week, loggedSteps(dryRun(t, "weekly", fmt.Sprint("DAY=", day+1)))...)
	}
	for _, step := range loggedSteps(dryRun(t, longSteps(t)...)) {
		isScenarios := strings.Contains(step, "process-scenarios-") // TestNightsRunEveryScenarioWithProcesses covers these
		if !isScenarios && !slices.Contains(week, step) {
			t.Errorf("no night runs %s", step)
		}
	}
}

func TestOnlySearchesTryNewInputs(t *testing.T) {
	testenv.NeedTools(t, "make")
	for _, target := range []string{"test-release", "test-nightly"} {
		for command := range strings.Lines(dryRun(t, stepsOf(t, target)...)) {
			if isSearch(command) {
				t.Errorf("`make %s` can fail on unchanged code, so move this to SEARCH_STEPS: %s", target, command)
			}
		}
	}
	for _, step := range stepsOf(t, "test-search") {
		if !slices.ContainsFunc(strings.Split(dryRun(t, step), "\n"), isSearch) {
			t.Errorf("`make %s` tries nothing new, so it belongs in RELEASE_STAGES", step)
		}
	}
}

// isSearch reports whether a command fuzzes, repeats tests, draws new seeds, or tries as many as fit into a given time.
func isSearch(command string) bool {
	return searchCommand.MatchString(command) || strings.Contains(command, "TRUNKLINE_SOAK=1") && !fixedSeed.MatchString(command)
}

func TestWorkflowsRunTheStepsOfTheMakefile(t *testing.T) {
	testenv.NeedTools(t, "make")
	// ci.yml runs `make test` and the gate outside of its matrix, and each job prepares only what it needs.
	others := append(stepsOf(t, "test"), "gate")
	others = append(others, prerequisites...)
	for workflow, want := range map[string][]string{
		"ci.yml":      slices.DeleteFunc(stepsOf(t, "test-all"), func(step string) bool { return slices.Contains(others, step) }),
		"nightly.yml": stepsOf(t, "test-nightly"),
		"release.yml": longSteps(t),
		"search.yml":  stepsOf(t, "test-search"),
	} {
		matrix := workflowSteps.FindString(readFile(t, ".github/workflows/"+workflow))
		_, list, _ := strings.Cut(matrix, "[")
		got := slices.DeleteFunc(targetName.FindAllString(list, -1), func(step string) bool { return step == "test" })
		if workflow == "release.yml" { // its jobs use targets that group the gate's steps
			got, want = loggedSteps(dryRun(t, got...)), loggedSteps(dryRun(t, want...))
		}
		slices.Sort(got)
		slices.Sort(want)
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s runs %v, but the Makefile has %v", workflow, got, want)
		}
	}
}

func TestOnlyCIGivesASecondTry(t *testing.T) {
	testenv.NeedTools(t, "make")
	for target, want := range map[string]int{"test": 0, "test-ci": 1, "test-all": 1, "test-nightly": 0, "test-release": 0, "test-search": 0} {
		if got := strings.Count(dryRun(t, target, "SECOND_TRY=1"), "-second-try"); got != want {
			t.Errorf("`make %s` has %d runs with a second try, want %d", target, got, want)
		}
	}
}

// prerequisites are the steps that only download or build.
var prerequisites = []string{"downloads", "suite-downloads", "build-race", "compile-race", "tools", "host-release", "compile-suites"}

var (
	makeOption    = regexp.MustCompile(`(?m)^(\w+) *\?=`)
	makeInclude   = regexp.MustCompile(`(?m)^include (.+)`)
	makeRule      = regexp.MustCompile(`(?m)^([a-z0-9-]+):.*((?:\n\t.*)*)`)
	runnerStages  = regexp.MustCompile(`runner (?:stages|gate) (.*)`)
	runnerStep    = regexp.MustCompile(`runner step (?:-real-time )?(\S+)`)
	workflowSteps = regexp.MustCompile(` steps: \[[^\]]+\]`)
	targetName    = regexp.MustCompile(`[A-Za-z][\w-]*`)
	goTest        = regexp.MustCompile(`go test |\$\(\w*(TEST|DEPLOY)\w*\)`)
	searchCommand = regexp.MustCompile(`runner step .*(fuzz\.sh|repeat\.sh| -fuzz| -shuffle|TRUNKLINE_SOAK_TIME=)`)
	fixedSeed     = regexp.MustCompile(`TRUNKLINE_SEED=\d`)
)

// readMakefile returns the Makefile and its included files.
func readMakefile(t *testing.T) string {
	text := readFile(t, "Makefile")
	for file := range strings.FieldsSeq(makeInclude.FindStringSubmatch(text)[1]) {
		text += readFile(t, file)
	}
	return strings.ReplaceAll(text, "\\\n", "")
}

// dryRuns caches the results of dryRun by their arguments, because make lists all Go packages for most targets.
var dryRuns sync.Map

// dryRun returns the commands that make would run, one on each line and without quotes.
func dryRun(t *testing.T, arguments ...string) string {
	key := strings.Join(arguments, " ")
	if commands, ok := dryRuns.Load(key); ok {
		return commands.(string)
	}

	// Even a dry run executes the lines that mention $(MAKE).
	cmd := exec.Command("make", append([]string{"--dry-run", "MAKE=true", "STEPS="}, arguments...)...)
	cmd.Dir, cmd.Env, cmd.Stderr = root, append(os.Environ(), "MAKEFLAGS="), t.Output()
	out, err := cmd.Output()
	testenv.Check(t, err)
	commands := strings.NewReplacer("\\\n", "", "'", "").Replace(string(out))
	dryRuns.Store(key, commands)
	return commands
}

// stepsOf returns the targets that a target passes to test/runner.
func stepsOf(t *testing.T, target string) (steps []string) {
	for _, found := range runnerStages.FindAllStringSubmatch(dryRun(t, target), -1) {
		for word := range strings.FieldsSeq(found[1]) {
			if word == targetName.FindString(word) && word != "nice" {
				steps = append(steps, word)
			}
		}
	}
	return steps
}

// longSteps returns the steps that a release has in addition to those of test-all.
func longSteps(t *testing.T) []string {
	common := stepsOf(t, "test-all")
	return slices.DeleteFunc(stepsOf(t, "test-release"), func(step string) bool { return slices.Contains(common, step) })
}

// loggedSteps returns the names of the logs that some commands write.
func loggedSteps(commands string) (names []string) {
	for _, found := range runnerStep.FindAllStringSubmatch(commands, -1) {
		names = append(names, found[1])
	}
	return names
}

func selectionsOf(commands string) (selections []selection) {
	for line := range strings.Lines(commands) {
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
