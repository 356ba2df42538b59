//go:build e2e

package gate

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// scenarioTests run the fault scenarios with processes, in one region and across the world.
var scenarioTests = []string{"TestScenarios", "TestWorldScenarios"}

func TestReleaseUsesProcessesOnlyForScenariosThatNeedThem(t *testing.T) {
	testenv.NeedTools(t, "make")
	commands := dryRun(t, stepsOf(t, "test-release")...)
	if !slices.ContainsFunc(selectionsOf(commands), func(s selection) bool {
		return s.has("test/cluster/scenarios_fake_time_test.go", "TestFakeTime") && !strings.Contains(s.flag("-run"), "/")
	}) {
		t.Error("test-release does not run all scenarios of TestFakeTime")
	}
	for _, s := range readScenarios(t) {
		for _, test := range scenarioTests {
			if got := s.runsInFull(test, commands); got != s.needsProcesses {
				t.Errorf("test-release runs %s/%s at full length: %t, want %t", test, s.name, got, s.needsProcesses)
			}
		}
	}
}

func TestNightsRunEveryScenarioWithProcesses(t *testing.T) {
	testenv.NeedTools(t, "make")
	steps := slices.DeleteFunc(stepsOf(t, "test-nightly"), func(step string) bool { return !strings.HasSuffix(step, "scenarios") })
	var fortnight string
	for day := range 14 {
		fortnight += dryRun(t, append(steps, fmt.Sprint("DAY=", day%7+1), fmt.Sprintf("WEEK=%02d", day/7+1))...)
	}
	for _, s := range readScenarios(t) {
		for _, test := range scenarioTests {
			if !s.runsInFull(test, fortnight) {
				t.Errorf("no night in two weeks runs %s/%s", test, s.name)
			}
		}
	}
}

type scenario struct {
	name           string
	needsProcesses bool
}

func readScenarios(t *testing.T) (scenarios []scenario) {
	source := readFile(t, "test/cluster/scenarios_test.go")
	for _, row := range regexp.MustCompile(`(?m)^\t\{name: "(\w+)".*\},$`).FindAllStringSubmatch(source, -1) {
		scenarios = append(scenarios, scenario{row[1], strings.Contains(row[0], " needs: ")})
	}
	if want := strings.Count(source, `name: "`); want == 0 || len(scenarios) != want {
		t.Fatalf("read %d of %d scenarios; keep each on one line", len(scenarios), want)
	}
	return scenarios
}

// runsInFull reports whether one of the commands runs the scenario as a subtest of test, at full length and with its time limits.
func (s scenario) runsInFull(test, commands string) bool {
	for line := range strings.Lines(commands) {
		words := selection(strings.Fields(line))
		if words.variable("TRUNKLINE_SOAK") == "" || words.variable("TRUNKLINE_LIMITS") == "" {
			continue
		}
		which := words.variable("TRUNKLINE_ALL_SCENARIOS")
		_, subtests, _ := strings.Cut(words.flag("-run"), "/")
		isSelected := which == "1" || which == "processes" && s.needsProcesses
		if isSelected && words.has("test/cluster/scenarios_test.go", test) && regexp.MustCompile(subtests).MatchString(s.name) {
			return true
		}
	}
	return false
}

// variable returns the last value that the command assigns to an environment variable.
func (s selection) variable(name string) (value string) {
	for _, word := range s {
		if rest, ok := strings.CutPrefix(word, name+"="); ok {
			value = rest
		}
	}
	return value
}
