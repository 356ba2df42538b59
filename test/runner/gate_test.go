//go:build e2e

package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	gateCommand = `$RUNNER gate tool 'one two' logs`
	gitCommand  = `git -c safe.directory="$PWD" -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false `
	commitAll   = gitCommand + "add . && " + gitCommand + "commit -qm change"
)

func newRepository(t *testing.T) outcome {
	project := newProject(t)
	testenv.NeedTools(t, "git")
	return project.prepare(`printf '.build\nbin\n' >.gitignore; echo first >notes; ` + gitCommand + "init -q && " + commitAll)
}

func (o outcome) prepare(script string) outcome {
	o.t.Helper()
	if o = o.shell(script); o.failed {
		o.t.Fatalf("%s failed:\n%s", script, o.text)
	}
	return o
}

// ran checks which steps were started.
func (o outcome) ran(want string) outcome {
	o.t.Helper()
	var steps []string
	for _, found := range regexp.MustCompile(`(?m)^== (\S+)$`).FindAllStringSubmatch(o.text, -1) {
		steps = append(steps, found[1])
	}
	if got := strings.Join(steps, " "); got != want {
		o.t.Fatalf("the steps %q ran, want %q:\n%s", got, want, o.text)
	}
	return o
}

func (o outcome) passesGate() outcome {
	o.t.Helper()
	if o.failed {
		o.t.Fatalf("the gate failed:\n%s", o.text)
	}
	return o.has("2 passed, 0 failed", "The gate has passed on ")
}

func (o outcome) failsGate(reason string) outcome {
	o.t.Helper()
	if !o.failed {
		o.t.Fatalf("the gate succeeded:\n%s", o.text)
	}
	return o.has("The gate has not passed on ", reason).lacks("The gate has passed")
}

func TestGateRerunsOnlyWhatFailed(t *testing.T) {
	repo := newRepository(t)
	repo.shell("HOOK_one=false "+gateCommand).ran("one two logs").failsGate("retry the failed steps").has("--- FAIL: one", "\nfailed  ", " one\npassed  ")
	repo.shell(gateCommand).ran("one logs").passesGate()
	run := repo.shell(gateCommand).ran("logs").passesGate().has(" one (from an earlier run) (earlier failures: 1)\n")
	if !regexp.MustCompile(`\npassed +\d{4}-\d\d-\d\d \d\d:\d\d UTC +\w+s  two \(from an earlier run\)\n`).MatchString(run.text) {
		t.Errorf("the summary does not say when two passed:\n%s", run.text)
	}
}

func TestGateResumesAfterItIsKilled(t *testing.T) {
	repo := newRepository(t)
	testenv.NeedTools(t, "setsid")
	killed := `HOOK_two='kill -9 0' setsid --wait ` + gateCommand // the signal goes to the gate's own process group
	repo.shell(killed).ran("one two").lacks("The gate has")
	repo.shell(gateCommand).ran("two logs").passesGate().lacks("earlier failures")

	// The interrupted attempt restores the missing file, which must not revive the earlier pass.
	repo.prepare("rm .build/gate/*/logs/two/node.log")
	repo.shell(`HOOK_two='echo "# pass 1 and more"; sleep 1; kill -9 0' setsid --wait ` + gateCommand).ran("two")
	repo.shell(gateCommand).ran("two logs").passesGate()
}

func TestGateRecordsAFailureOutsideOfItsSteps(t *testing.T) {
	repo := newRepository(t)
	for range 2 {
		repo.shell(`$RUNNER gate 'lint one two' logs`).failsGate("retry").has("== lint took", "--- FAIL: lint (make)")
	}
}

func TestGateReplacesWhatIsGone(t *testing.T) {
	repo := newRepository(t)
	repo.shell(gateCommand).passesGate()
	for _, c := range []struct{ damage, steps string }{
		{"rm -r bin .build/gate/*/logs/one.log", "one logs"},
		{"rm -r .build/gate/*/logs/two", "two logs"},
		{"truncate -s 0 .build/gate/*/logs/two.log", "two logs"},
		{"truncate -s 40 .build/gate/*/one.json", "one logs"},
		{"rm -r .build/gate/*/logs", "one two logs"},
		{"$RUNNER stages tool; rm -r .build/logs", "logs"},
	} {
		repo.prepare(c.damage).shell(gateCommand).ran(c.steps).passesGate().has("== tool took")
	}
}

func TestGateReusesNothingFromAnotherTree(t *testing.T) {
	repo := newRepository(t)
	repo.shell(gateCommand).passesGate()
	for _, c := range []struct{ change, undo string }{{"echo second >notes", "echo first >notes"}, {"touch new.go", "rm new.go"}} {
		repo.prepare(c.change)
		for range 2 {
			repo.shell(gateCommand).ran("one two logs").failsGate("uncommitted changes")
		}
		repo.prepare(c.undo).shell(gateCommand).ran("logs").passesGate()
	}
	repo.prepare("echo second >notes; " + commitAll).shell(gateCommand).ran("one two logs").passesGate()
}

func TestGateDiscardsAStepDuringWhichTheTreeChanged(t *testing.T) {
	for name, c := range map[string]struct{ change, undo string }{
		"edit":   {"echo second >notes", "echo first >notes"},
		"commit": {"echo second >notes; " + commitAll, gitCommand + "reset -q --hard HEAD~"},
	} {
		t.Run(name, func(t *testing.T) {
			repo := newRepository(t)
			repo.shell("HOOK_two='" + c.change + "' " + gateCommand).ran("one two").failsGate("the tree changed during the run")
			repo.prepare(c.undo).shell(gateCommand).ran("two logs").passesGate()
		})
	}
}
