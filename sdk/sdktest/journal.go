package sdktest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

// A transcript shows the last shownLines lines of each section, and the first shownBytes bytes of each message.
const shownLines, shownBytes = 50, 500

// journal keeps a test's transcript and its handlers' failures, and lets the test wait for conditions. Its lock guards all state that a
// wait depends on.
type journal struct {
	t             testing.TB
	timeout       time.Duration
	allowFailures bool
	started       time.Time
	backend       *section
	changed       chans.Signal

	mu         sync.Mutex
	sections   []*section
	failures   []sdk.Failure
	unreported string // describes a handler's failure that must end the test
}

// section holds the title and the timestamped lines of a transcript's part about the backend or one player.
type section struct {
	title string
	lines []string
}

func newJournal(t testing.TB, timeout time.Duration, allowFailures bool) *journal {
	j := &journal{t: t, timeout: timeout, allowFailures: allowFailures, started: time.Now()}
	j.backend = j.addSection("the backend")
	return j
}

// update calls change with the journal's lock held, and then wakes all calls of wait, which check their conditions again.
func (j *journal) update(change func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change()
	j.changed.Broadcast()
}

func (j *journal) addSection(title string) *section {
	s := &section{title: title}
	j.update(func() { j.sections = append(j.sections, s) })
	return s
}

func (j *journal) note(s *section, line string) { j.update(func() { j.noteLocked(s, line) }) }

func (j *journal) noteLocked(s *section, line string) {
	s.lines = append(s.lines, fmt.Sprintf("%6d ms  %s", time.Since(j.started).Milliseconds(), line))
}

func (j *journal) log(line string) { j.note(j.backend, line) }

// handlerFailed adds a handler's failure to the transcript and the list of failures. The first one ends the test at its next wait, unless
// Config.AllowFailures is set.
func (j *journal) handlerFailed(r *sdk.Room, f sdk.Failure) {
	problem := fmt.Sprintf("%s of room %q has failed: %v", f.Handler, r.Name(), f.Err)
	j.log(problem)
	j.update(func() {
		j.failures = append(j.failures, f)
		if !j.allowFailures && len(j.failures) == 1 {
			j.unreported = strings.TrimSpace(problem + "\n" + string(f.Stack))
		}
	})
}

// until waits for a condition, which it calls with the lock held. It ends the test after the timeout, or as soon as a handler has failed.
// what describes the condition in the timeout's message, after the words "waiting for".
func (j *journal) until(what string, condition func() bool) {
	j.t.Helper()
	j.untilDeadline(j.deadline(), what, condition)
}

func (j *journal) deadline() time.Time { return time.Now().Add(j.timeout) }

func (j *journal) untilDeadline(deadline time.Time, what string, condition func() bool) {
	j.t.Helper()
	met := j.wait(deadline, func() bool { return j.unreported != "" || condition() })
	if problem := j.takeProblem(); problem != "" {
		j.t.Fatal("sdktest: " + problem)
	}
	if !met {
		j.t.Fatalf("sdktest: timed out after %v waiting for %s", j.timeout, what)
	}
}

// await runs a blocking function on a goroutine, and waits for it. Its error, the timeout or a handler's failure ends the test.
func (j *journal) await(what string, work func() error) {
	j.t.Helper()
	var done bool
	var failure error
	go func() {
		err := work()
		j.update(func() { done, failure = true, err })
	}()
	j.until(what, func() bool { return done })
	if failure != nil {
		j.t.Fatalf("sdktest: wait for %s: %v", what, failure)
	}
}

// wait blocks until a condition holds or the deadline passes, and reports whether it holds. It calls the condition with the lock held.
func (j *journal) wait(deadline time.Time, condition func() bool) bool {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	j.mu.Lock()
	defer j.mu.Unlock()
	for !condition() {
		if j.changed.Await(ctx, &j.mu) != nil {
			return false
		}
	}
	return true
}

func (j *journal) takeProblem() (problem string) {
	j.update(func() { problem, j.unreported = j.unreported, "" })
	return problem
}

// close fails the test for a handler's failure that no wait has seen, and prints the transcript if the test has failed.
func (j *journal) close() {
	j.t.Helper()
	if problem := j.takeProblem(); problem != "" {
		j.t.Error("sdktest: " + problem)
	}
	if j.t.Failed() {
		j.t.Log(j.transcript())
	}
}

func (j *journal) transcript() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	lines := []string{"sdktest: what has happened"}
	for _, s := range j.sections {
		lines = append(lines, s.title+":")
		omitted := max(len(s.lines)-shownLines, 0)
		if omitted > 0 {
			lines = append(lines, fmt.Sprintf("  (%d earlier lines)", omitted))
		}
		lines = append(lines, s.lines[omitted:]...)
	}
	return strings.Join(lines, "\n")
}

// quote returns a message as a quoted Go string on one line. It cuts the message after shownBytes, and says how many bytes follow.
func quote(message string) string {
	if len(message) > shownBytes {
		return fmt.Sprintf("%#q... %d more bytes", message[:shownBytes], len(message)-shownBytes)
	}
	return fmt.Sprintf("%#q", message)
}
