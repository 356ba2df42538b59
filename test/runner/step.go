package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// step is a test command.
type step struct {
	name     string
	command  command
	realTime bool
}

// runAndReport leaves a failure to the surrounding run, if there is one. So make goes on with the target's other commands, which a
// second try would not repeat.
func (s step) runAndReport(out io.Writer) error {
	r, err := s.run(out)
	if err != nil {
		return err
	}
	if dir := os.Getenv(resultsVariable); dir != "" {
		return r.save(dir)
	}
	return r.report(out)
}

// run returns an error only if it cannot keep the log.
func (s step) run(out io.Writer) (result, error) {
	path := filepath.Join(logDir(), s.name+".log")
	if err := errors.Join(os.RemoveAll(filepath.Join(logDir(), s.name)), os.MkdirAll(logDir(), 0o755)); err != nil {
		return result{}, err
	}
	log, err := os.Create(path)
	if err != nil {
		return result{}, err
	}
	defer log.Close()

	fmt.Fprintln(out, "==", s.name)
	cmd := exec.Command(s.command[0], s.command[1:]...)
	cmd.Env = append(os.Environ(), resultsVariable+"=", logsVariable+"=") // a test's own steps are no part of this run
	exit := execute(cmd, io.MultiWriter(log, &progress{out: out}))
	text, err := os.ReadFile(path)
	if err != nil {
		return result{}, err
	}
	r := s.parse(strings.Split(strings.TrimRight(string(text), "\n"), "\n"), exit)
	r.Steps = []string{s.name}
	for _, list := range [][]failure{r.Failures, r.Findings} {
		for i := range list {
			list[i].Step, list[i].Log = s.name, path
		}
	}
	return r, nil
}

// parse returns failures if and only if the command has failed, whatever its output says.
func (s step) parse(lines []string, exit error) (r result) {
	if s.command.isGoTest() {
		r = parseGo(lines, s)
	} else {
		r = parseNode(lines, s.command)
	}
	if exit == nil {
		return result{Passed: r.Passed, Skipped: r.Skipped, Findings: r.Findings}
	}
	if len(r.Failures) == 0 {
		lines = slices.DeleteFunc(lines, passingLine.MatchString)
		r.Failed = max(r.Failed, 1)
		r.Failures = []failure{{Name: s.name, Message: clip(append(lines, exit.Error()), 30, 70), Command: s.command.with().String()}}
	}
	return r
}

var (
	passingLine  = regexp.MustCompile(`^(ok\s|✔|\s*--- (PASS|SKIP)|=== )`)
	progressLine = regexp.MustCompile(`^(ok\s|not ok|FAIL\s+\S|panic:|✔|✖|\s*--- FAIL)`)
)

// progress passes on the lines that show how far a step is.
type progress struct {
	out     io.Writer
	partial []byte
}

func (p *progress) Write(data []byte) (int, error) {
	p.partial = append(p.partial, data...)
	for {
		line, rest, isWhole := bytes.Cut(p.partial, []byte("\n"))
		if !isWhole {
			return len(data), nil
		}
		if progressLine.Match(line) {
			fmt.Fprintf(p.out, "%s\n", line)
		}
		p.partial = rest
	}
}
