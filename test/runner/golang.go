package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A test's output may lack its last newline, so the lines of the framework need not begin in the first column.
var (
	testEvent    = regexp.MustCompile(`^(?:\S.*?)?=== (RUN|PAUSE|CONT|NAME) +(\S*)$`)
	testResult   = regexp.MustCompile(`^(?: *|\S.*?)--- (PASS|FAIL|SKIP): (\S+) \(`)
	packageEnd   = regexp.MustCompile(`^(ok  |FAIL|\?   )\t(\S+)(.*)`)
	crashStart   = regexp.MustCompile(`^(panic: |fatal error: |SIG[A-Z]+: )`)
	compilerLine = regexp.MustCompile(`^# \S+( \[.*\])?$|^\S+\.go:\d+:\d+: `)
	logEntry     = regexp.MustCompile(`^ +\S+\.go:\d+: `)
	findingEntry = regexp.MustCompile(`^ +\S+\.go:\d+: FINDING: `)
	testPlace    = regexp.MustCompile(`\S+_test\.go:\d+`)
	seedVariable = regexp.MustCompile(`TRUNKLINE_SEED=\d+`)
	seedFlag     = regexp.MustCompile(`-rapid\.seed=\d+`)
)

const (
	raceMarker      = "DATA RACE"
	invariantMarker = "INVARIANT"
)

// goTest is one run of a test or a subtest.
type goTest struct {
	name          string
	parent        *goTest
	status        string // the last event or the result, such as PAUSE or FAIL
	output        []string
	hasFailedPart bool
}

func (t *goTest) top() *goTest {
	if t.parent == nil {
		return t
	}
	return t.parent.top()
}

// lines returns the output of the test's parents, and then its own.
func (t *goTest) lines() []string {
	if t == nil {
		return nil
	}
	return append(t.parent.lines(), t.output...)
}

// goPackage is the output of one test program.
type goPackage struct {
	lines   []string
	tests   []*goTest
	byName  map[string]*goTest
	current *goTest // gets the next line of output
	crash   []string
	ended   bool // the program has run all its tests
}

// parseGo reads the output of go test -v, which prints one package after the other.
func parseGo(lines []string, s step) (r result) {
	var unbuilt []string
	p := &goPackage{byName: map[string]*goTest{}}
	for _, line := range lines {
		end := packageEnd.FindStringSubmatch(line)
		if end == nil {
			p.read(line)
			continue
		}
		r.add(p.count())
		r.Findings = append(r.Findings, p.findings(end[2], s.command)...)
		if strings.HasSuffix(end[3], " failed]") {
			unbuilt = append(unbuilt, end[2])
		} else if end[1] == "FAIL" {
			r.add(p.explain(end[2], s))
		}
		p = &goPackage{byName: map[string]*goTest{}}
	}
	if len(p.tests) > 0 { // the go command itself has died
		r.add(p.count())
		r.addFailure(failure{Name: s.name, Message: clip(p.lines, 0, 60), Command: s.command.with().String()})
	}
	if len(unbuilt) > 0 {
		message := clip(compilerOutput(lines), 40, 0) + "not built: " + strings.Join(unbuilt, " ") + "\n"
		r.addFailure(failure{Name: "build", Message: message, Command: s.command.only(unbuilt[0]).with().String()})
	}
	return r
}

func compilerOutput(lines []string) (found []string) {
	inside := false
	for _, line := range lines {
		inside = compilerLine.MatchString(line) || inside && !progressLine.MatchString(line) && !testEvent.MatchString(line)
		if inside {
			found = append(found, line)
		}
	}
	return found
}

func (p *goPackage) read(line string) {
	p.lines = append(p.lines, line)
	if event := testEvent.FindStringSubmatch(line); event != nil {
		p.readEvent(event[1], event[2])
		return
	}
	if found := testResult.FindStringSubmatch(line); found != nil && p.byName[found[2]] != nil {
		p.current = p.byName[found[2]]
		p.current.status = found[1]
		if found[1] == "FAIL" && p.current.parent != nil {
			p.current.parent.hasFailedPart = true
		}
		return
	}
	switch {
	case line == "PASS" || line == "FAIL":
		p.ended = true
		p.current = nil
		p.crash = nil // it was the output of a test's child
	case p.crash != nil || crashStart.MatchString(line):
		p.crash = append(p.crash, line)
	case p.current != nil:
		p.current.output = append(p.current.output, line)
	}
}

func (p *goPackage) readEvent(event, name string) {
	if event == "RUN" {
		t := &goTest{name: name}
		for rest := name; t.parent == nil && strings.Contains(rest, "/"); {
			rest = rest[:strings.LastIndex(rest, "/")]
			t.parent = p.byName[rest]
		}
		p.tests = append(p.tests, t)
		p.byName[name] = t
	}
	p.ended = false
	p.crash = nil
	p.current = p.byName[name]
	if p.current != nil && event != "NAME" {
		p.current.status = event
	}
}

func (p *goPackage) count() (r result) {
	for _, t := range p.tests {
		switch {
		case t.parent != nil:
		case t.status == "PASS":
			r.Passed++
		case t.status == "FAIL":
			r.Failed++
		case t.status == "SKIP":
			r.Skipped++
		}
	}
	return r
}

// findings returns the log entries that begin with "FINDING: ", whether their tests have passed or not.
func (p *goPackage) findings(pkg string, c command) (found []failure) {
	for _, t := range p.tests {
		for i, line := range t.output {
			prefix := findingEntry.FindString(line)
			if prefix == "" {
				continue
			}
			rest := t.output[i+1:]
			if end := slices.IndexFunc(rest, logEntry.MatchString); end >= 0 {
				rest = rest[:end]
			}
			message := clip(append([]string{line[len(prefix):]}, rest...), 60, 20)
			found = append(found, failure{Name: t.name, Package: pkg, Message: message, Command: t.reproduce(pkg, c).String()})
		}
	}
	return found
}

// explain returns at least one failure for a package that has failed.
func (p *goPackage) explain(pkg string, s step) (r result) {
	panicked := p.crash != nil && p.current != nil && p.current.status == "FAIL"
	for _, t := range p.tests {
		if t.status != "FAIL" || t.hasFailedPart {
			continue
		}
		lines := slices.Concat(t.output, t.parent.lines()) // a parent's long logs must not push the test's own message out
		f := failure{Name: t.name, Package: pkg, Message: summarize(lines), Command: t.reproduce(pkg, s.command).String()}
		if strings.Contains(f.Message, "race detected") {
			f.Message += p.firstRace()
		}
		if panicked && t == p.current {
			f.Message += clip(p.crash, 40, 0)
		}
		if s.realTime && p.allowsSecondTry(t.top()) {
			f.Again = s.command.only(pkg, t.top().name)
		}
		r.Failures = append(r.Failures, f)
	}
	if len(r.Failures) == 0 || !p.ended && !panicked {
		r.addFailure(p.explainCrash(pkg, s.command))
	}
	return r
}

// reproduce takes the last seed that the test has printed.
func (t *goTest) reproduce(pkg string, c command) command {
	text := strings.Join(t.lines(), "\n")
	last := func(found []string) []string { return found[max(len(found)-1, 0):] }
	c = c.only(pkg, t.name).with(last(seedVariable.FindAllString(text, -1))...)
	return append(c, last(seedFlag.FindAllString(text, -1))...)
}

func (p *goPackage) allowsSecondTry(top *goTest) bool {
	breaksInvariant := func(t *goTest) bool { return t.top() == top && indexOf(t.output, invariantMarker) >= 0 }
	return p.ended && indexOf(p.lines, raceMarker) < 0 && !slices.ContainsFunc(p.tests, breaksInvariant)
}

// explainCrash covers a timeout, a panic outside of a test's goroutine, a signal and a failure in TestMain.
func (p *goPackage) explainCrash(pkg string, c command) failure {
	var running, output []string
	for _, t := range p.tests {
		if status := t.top().status; status != "RUN" && status != "CONT" {
			continue
		}
		output = append(output, t.output...)
		if t.parent == nil {
			running = append(running, t.name)
		}
	}
	f := failure{Name: pkg, Command: c.only(pkg, running...).with().String()}
	if len(running) > 0 {
		f.Name, f.Package = strings.Join(running, ", "), pkg
	}
	if p.crash == nil {
		f.Message = clip(slices.DeleteFunc(slices.Clone(p.lines), passingLine.MatchString), 0, 60) + p.firstRace()
		if !p.ended {
			f.Message += "The test program has ended before its tests.\n"
		}
		return f
	}
	places := testPlace.FindAllString(strings.Join(p.crash, "\n"), -1)
	slices.Sort(places)
	f.Message = summarize(output) + clip(p.crash, 40, 0)
	if len(places) > 0 {
		f.Message += "The stacks pass through:\n" + clip(slices.Compact(places), 30, 0)
	}
	return f
}

// firstRace returns the two accesses of the first data race. A test that has raced names only the fact.
func (p *goPackage) firstRace() string {
	start := indexOf(p.lines, raceMarker)
	if start < 0 {
		return ""
	}
	report := p.lines[start:]
	if end := indexOf(report, "Goroutine "); end >= 0 {
		report = report[:end]
	}
	return clip(report, 60, 0)
}

// summarize shortens each entry of a test's log first, so that the log of a process does not push out the test's own message.
func summarize(lines []string) string {
	var short strings.Builder
	for len(lines) > 0 {
		length := 1 + slices.IndexFunc(lines[1:], logEntry.MatchString)
		if length == 0 {
			length = len(lines)
		}
		short.WriteString(clip(lines[:length], 10, 6))
		lines = lines[length:]
	}
	if short.Len() == 0 {
		return ""
	}
	return clip(strings.Split(strings.TrimSuffix(short.String(), "\n"), "\n"), 50, 50)
}

// clip returns the first and the last lines as a text.
func clip(lines []string, first, last int) string {
	if left := len(lines) - first - last; left > 1 {
		lines = slices.Concat(lines[:first], []string{fmt.Sprintf("[%d more lines]", left)}, lines[len(lines)-last:])
	}
	var text strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&text, "%.500s\n", line)
	}
	return text.String()
}

func indexOf(lines []string, text string) int {
	return slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, text) })
}
