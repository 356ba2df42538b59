package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// result is the outcome of a step or a run. It counts top-level Go tests and all JavaScript tests. A failure outside of any test
// counts once.
type result struct {
	Passed, Failed, Skipped int
	Failures, Flaky         []failure
	Findings                []failure // reported by tests, but they fail nothing
	Steps                   []string
}

type failure struct {
	Step, Name, Package string
	Message             string
	Command             string // reproduces the failure
	Log                 string
	// Again runs the whole top-level test, because subtests may depend on each other. It is nil if there is no second try.
	Again command
}

func (r *result) add(other result) {
	r.Passed += other.Passed
	r.Failed += other.Failed
	r.Skipped += other.Skipped
	r.Failures = append(r.Failures, other.Failures...)
	r.Findings = append(r.Findings, other.Findings...)
	r.Steps = append(r.Steps, other.Steps...)
}

// addFailure adds a failure that no test has counted.
func (r *result) addFailure(f failure) { r.add(result{Failed: 1, Failures: []failure{f}}) }

// save writes a new file, whose name sorts by time.
func (r result) save(dir string) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d-%d.json", time.Now().UnixNano(), os.Getpid())), data, 0o644)
}

func loadResults(dir string) (sum result, err error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return sum, err
	}
	for _, file := range files {
		data, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			return sum, err
		}
		var r result
		if err := json.Unmarshal(data, &r); err != nil {
			return sum, fmt.Errorf("read %s: %w", file.Name(), err)
		}
		sum.add(r)
	}
	return sum, nil
}

// After this many failures, which usually have one cause, a message is cut to its first lines.
const wholeMessages = 20

// report prints the findings, the failures and the totals, and returns errFailed if there is a failure.
func (r result) report(out io.Writer) error {
	for _, f := range r.Findings {
		f.print(out, "--- FINDING, needs a directed test")
	}
	for _, f := range r.Flaky {
		f.print(out, "--- FLAKY, passed on its second try")
	}
	for i, f := range r.Failures {
		if i >= wholeMessages {
			f.Message = clip(strings.Split(f.Message, "\n"), 3, 0)
		}
		f.print(out, "--- FAIL")
	}
	for _, f := range r.Findings {
		fmt.Fprintf(out, "%sfinding: %s in %s: %s\n", annotation(), f.Name, f.Step, strings.SplitN(f.Message, "\n", 2)[0])
	}
	for _, f := range r.Flaky {
		fmt.Fprintf(out, "flaky: %s in %s\n", f.Name, f.Step)
	}
	for _, f := range r.Failures {
		fmt.Fprintf(out, "failed: %s in %s\n", f.Name, f.Step)
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", r.Passed, r.Failed, r.Skipped)
	if len(r.Failures) > 0 {
		return errFailed
	}
	return nil
}

// annotation returns the prefix with which GitHub shows a line on a run's summary page. Nobody opens the log of a job that has passed.
func annotation() string {
	if os.Getenv("GITHUB_ACTIONS") == "" {
		return ""
	}
	return "::warning::"
}

func (f failure) print(out io.Writer, verdict string) {
	fmt.Fprintf(out, "\n%s: %s (%s)\n", verdict, f.Name, strings.TrimSpace(f.Step+" "+strings.Replace(f.Package, module, ".", 1)))
	for line := range strings.Lines(f.Message) {
		fmt.Fprint(out, "  ", line)
	}
	if f.Log != "" {
		fmt.Fprintln(out, "  The whole output is in", f.Log)
	}
	fmt.Fprintf(out, "  To reproduce it:\n    %s\n\n", f.Command)
}
