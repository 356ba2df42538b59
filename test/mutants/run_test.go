//go:build nightly

package mutants

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Compiling a mutant takes longer than testing it, and optimizing is a large part of that time.
const unoptimized = "-gcflags=github.com/trunkline-edge/trunkline/...=-N -l -dwarf=false"

// Rule simulation.5: A test fails if one of the [listed rules](test/mutants) or inequalities is switched off. `make mutants`
// checks this, for a seventh of them each night. It covers the node and both backend SDKs.
func TestEveryRuleIsNoticedWhenItIsSwitchedOff(t *testing.T) {
	for _, m := range allMutants {
		if !runsToday(m) {
			continue
		}
		t.Run(m.rule, func(t *testing.T) {
			t.Parallel()
			if strings.HasSuffix(m.file, ".js") {
				m.checkJS(t)
				return
			}
			args := []string{unoptimized, "-tags", "e2e", "./" + m.pkg, "-timeout", "3m", "-run", m.run}
			checkControl(t, args...)
			if out := m.goTest(t, args...); !strings.Contains(out, "--- FAIL") {
				t.Errorf("no test failed:\n%.2000s", out)
			}
		})
	}
}

// The simulation uses every timing that the node would accept at its start. So without an inequality, it runs unsafe timings.
//
// Proves rule simulation.5.
func TestSimulationNoticesTheRulesThatItRuns(t *testing.T) {
	violation := regexp.MustCompile(`schedule \d+ fails at \S+ (I\d|leases|stability|replies|alarms|requests|versions|stores|progress): .*`)
	chosen := slices.Concat(modelMutants, simulatedRequestMutants)
	for _, rule := range simulated {
		i := slices.IndexFunc(allMutants, func(m mutant) bool { return m.rule == rule })
		if i < 0 {
			t.Fatalf("no mutant has the rule %q; update the list", rule)
		}
		chosen = append(chosen, allMutants[i])
	}
	// `make simulation` runs many more schedules without a mutant.
	checkControl(t, "./test/simulation", "-run", "TestSchedules")
	for _, m := range chosen {
		if !runsToday(m) {
			continue
		}
		t.Run(m.rule, func(t *testing.T) {
			t.Parallel()
			// The run ends with its first violation, and the rarest ones take more than 100,000 schedules.
			out := m.goTest(t, "./test/simulation", "-run", "TestSchedules", "-schedules", "500000")
			if t.Log(violation.FindString(out)); !violation.MatchString(out) {
				t.Errorf("no invariant was violated:\n%.2000s", out)
			}
		})
	}
}

// controls has a function for each go test command, which runs it once without a mutant.
var controls sync.Map

// checkControl stops the test unless the command runs some tests and they pass. Otherwise, any failure would count as a catch.
func checkControl(t *testing.T, args ...string) {
	t.Helper()
	test := exec.Command("go", slices.Concat([]string{"test", "-count=1"}, args)...)
	test.Dir = "../.."
	once, _ := controls.LoadOrStore(test.String(), sync.OnceValues(test.CombinedOutput))
	if out, err := once.(func() ([]byte, error))(); err != nil || strings.Contains(string(out), "no tests to run") {
		t.Fatalf("without the mutant, %s must run tests that pass:\n%.2000s", test, out)
	}
}

// goTest runs go test on the mutated module, and returns the output.
func (m mutant) goTest(t *testing.T, args ...string) string {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	test := exec.Command("go", append([]string{"test", "-failfast", "-overlay", m.writeOverlay(t, root)}, args...)...)
	test.Dir = root
	out, _ := test.CombinedOutput()
	return string(out)
}
