package main

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
)

// More failed tests than this are no accident.
const maxSecondTries = 5

// tryAgain runs each failed test once more, unless the run fails anyway. The failures of a test that now passes become flaky.
func (r *result) tryAgain(out io.Writer) error {
	if r.Failed > maxSecondTries || slices.ContainsFunc(r.Failures, func(f failure) bool { return f.Again == nil }) {
		return nil
	}
	pending := r.Failures
	r.Failures = nil
	for try := 1; len(pending) > 0; try++ {
		first := pending[0]
		isOther := func(f failure) bool { return !slices.Equal(f.Again, first.Again) }
		ofTest := slices.DeleteFunc(slices.Clone(pending), isOther)
		pending = slices.DeleteFunc(pending, func(f failure) bool { return !isOther(f) })

		again, err := first.secondStep(try).run(out)
		if err != nil {
			return err
		}
		if again.Passed == 0 || len(again.Failures) > 0 { // a skip proves nothing
			r.Failures = slices.Concat(r.Failures, ofTest, again.Failures)
			continue
		}
		r.Flaky = append(r.Flaky, ofTest...)
		r.Failed--
		r.Passed++
	}
	return nil
}

// secondStep keeps the logs of the first try.
func (f failure) secondStep(try int) step {
	s := step{name: fmt.Sprintf("%s-again-%d", f.Step, try), command: f.Again}
	if logs := s.command.variable("TRUNKLINE_LOGS"); logs != "" {
		s.command = s.command.with("TRUNKLINE_LOGS=" + filepath.Join(filepath.Dir(logs), s.name))
	}
	return s
}
