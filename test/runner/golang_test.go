package main

import (
	"errors"
	"strings"
	"testing"
)

func parseFailed(output string) result {
	s := step{name: "suite", command: command{"go", "test", "-v", "./..."}, realTime: true}
	return s.parse(strings.Split(output, "\n"), errors.New("exit status 1"))
}

func TestLinesOfParallelTestsAreSeparated(t *testing.T) {
	r := parseFailed(`=== RUN   TestA
=== PAUSE TestA
=== RUN   TestB
    b_test.go:1: INVARIANT of b holds
=== CONT  TestA
    a_test.go:1: first of a, with a child's
        --- FAIL: TestOfAChild (0.00s)
=== NAME  TestB
no newline--- PASS: TestB (0.00s)
=== NAME  TestA
    a_test.go:2: second of a
--- FAIL: TestA (0.00s)
FAIL
FAIL	p	0.1s`)
	want := "    a_test.go:1: first of a, with a child's\n        --- FAIL: TestOfAChild (0.00s)\n    a_test.go:2: second of a\n"
	if r.Passed != 1 || r.Failed != 1 || len(r.Failures) != 1 || r.Failures[0].Message != want || r.Failures[0].Again == nil {
		t.Errorf("got %+v", r)
	}
}

func TestRaceIsShownWithItsAccesses(t *testing.T) {
	r := parseFailed(`=== RUN   TestA
=== RUN   TestB
WARNING: DATA RACE
Write at 0x1 by goroutine 7:
Previous read at 0x1 by goroutine 8:
Goroutine 7 (running) created at:
--- PASS: TestB (0.00s)
=== NAME  TestA
    testing.go:1: race detected during execution of test
--- FAIL: TestA (0.00s)
FAIL
FAIL	p	0.1s`)
	if len(r.Failures) != 1 || !strings.Contains(r.Failures[0].Message, "Previous read") || r.Failures[0].Again != nil {
		t.Errorf("got %+v", r)
	}
}

// A second try of the failed test alone would hide what else has gone wrong.
func TestFailureOutsideOfATestGetsNoSecondTry(t *testing.T) {
	const failedTest = "=== RUN   TestA\n--- FAIL: TestA (0.00s)\n"
	for want, output := range map[string]string{
		"leaked goroutines": "=== RUN   TestA\n--- PASS: TestA (0.00s)\nPASS\nleaked goroutines\nFAIL\tp\t0.1s",
		"signal: killed":    failedTest + "=== RUN   TestB\nsignal: killed\nFAIL\tp\t0.1s",
		"timed out":         failedTest + "=== RUN   TestB\npanic: test timed out after 1s\nFAIL\tp\t0.1s",
		"cut off":           failedTest + "FAIL\nFAIL\tp\t0.1s\n=== RUN   TestB\ncut off",
		"not built: q":      failedTest + "FAIL\nFAIL\tp\t0.1s\nFAIL\tq [setup failed]",
		"go.mod is bad":     "go: go.mod is bad",
	} {
		r := parseFailed(output)
		last := r.Failures[len(r.Failures)-1]
		if r.Failed != len(r.Failures) || last.Again != nil || !strings.Contains(last.Message, want) {
			t.Errorf("%s: got %+v", want, r)
		}
	}
}

func TestLongLogLeavesRoomForTheMessage(t *testing.T) {
	log := "    process.go:1: log of node:\n" + strings.Repeat("        noise\n", 500)
	r := parseFailed("=== RUN   TestA\n" + log + "    a_test.go:1: the reason\n" + log + "--- FAIL: TestA (0.00s)\nFAIL\nFAIL\tp\t0.1s")
	if message := r.Failures[0].Message; !strings.Contains(message, "the reason") || strings.Count(message, "\n") > 40 {
		t.Errorf("got:\n%s", message)
	}
}

func TestNarrowedCommandKeepsItsFlags(t *testing.T) {
	whole := command{"env", "A=1", "env", "B=2", "go", "test", "-run", "X", "-exec", "unshare --net", "./a", "./b/...", "-schedules", "5"}
	want := `env A=1 B=2 go test -exec 'unshare --net' ./b/c -schedules 5 -run '^TestA$/^x\.y$'`
	if got := whole.only(module+"/b/c", "TestA/x.y").String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestLogsOfAParentLeaveRoomForTheMessage(t *testing.T) {
	logs := strings.Repeat("    process.go:1: log of node:\n"+strings.Repeat("        noise\n", 500), 4)
	r := parseFailed("=== RUN   TestA\n" + logs + "=== RUN   TestA/b\n    a_test.go:1: the reason\n" + logs +
		"--- FAIL: TestA (0.00s)\n    --- FAIL: TestA/b (0.00s)\nFAIL\nFAIL\tp\t0.1s")
	if message := r.Failures[0].Message; !strings.HasPrefix(message, "    a_test.go:1: the reason") {
		t.Errorf("got:\n%s", message)
	}
}
