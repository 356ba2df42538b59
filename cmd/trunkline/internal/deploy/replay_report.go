package deploy

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// maxDifferences limits the functions whose differences are listed.
const maxDifferences = 10

// replayReport is the output of replayProgram: the result of checkRelease, with Kinds and Problem.
type replayReport struct {
	Kinds                 []string // that the new code records
	Problem               string   // what has prevented or ended the replay
	Recordings, Functions int
	Differences, Excused  []finding
	Warnings              []string
	Untested              []string // the calls and inputs that never ran
	Failure               *finding
	TimedOut              bool
}

type finding struct {
	Recording, Room, Function, Reason, Stack, Excuse string
	Position                                         int
}

// judge prints the report, and returns its failure.
func (r replayReport) judge(say progress, file string) error {
	r.Problem = oneLine(r.Problem)
	switch {
	case r.Recordings > 0:
		more := ""
		if r.TimedOut {
			more = ", which is all that the time limit allows"
		}
		say("Replayed %s, with %s%s", CountOf(r.Recordings, "recording"), CountOf(r.Functions, "function"), more)
		if len(r.Untested) > 0 && r.Failure == nil {
			say("  These calls and inputs never ran: %s", strings.Join(r.Untested, ", "))
		}
		if r.Problem != "" {
			say("Warning: the replay ended early: %s", r.Problem)
		}
	case r.Problem != "":
		say("Warning: the replay could not run: %s", r.Problem)
	case r.TimedOut:
		say("Warning: the replay could not run: loading the code and the recordings took too long")
	case len(r.Kinds) == 0:
		say("Nothing to replay, because no class records its rooms")
	default:
		say("Nothing to replay, because the game has no recordings yet")
	}

	for _, warning := range r.Warnings {
		say("Warning: %s", oneLine(warning))
	}
	for _, e := range r.Excused {
		say("Warning: %s fails in room %q: %s. That does not stop the release, because %s. See '%s'",
			e.Function, e.Room, oneLine(e.Reason), e.Excuse, e.command(file))
	}

	var listed []string
	recordings := map[string]bool{}
	for _, d := range r.Differences {
		recordings[d.Recording] = true
		if !slices.Contains(listed, d.Function) && len(listed) < maxDifferences {
			listed = append(listed, d.Function)
			say("  %s differs in room %q: %s. See '%s'", d.Function, d.Room, oneLine(d.Reason), d.command(file))
		}
	}
	if len(listed) > 0 {
		say("  The outcome differs in %s, which does not stop the release", CountOf(len(recordings), "recording"))
	}

	f := r.Failure
	if f == nil {
		return nil
	}
	return fmt.Errorf("%s fails on a recording of room %q: %s%s\nReproduce it with:\n  %s\nFix it, or deploy anyway with '%s'",
		f.Function, f.Room, oneLine(f.Reason), f.place(), f.command(file), "npm run deploy -- --skip-replay"+fileFlag(file))
}

// oneLine keeps an exception that quotes a player's input from forging lines.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// CountOf returns a number with its noun, such as "2 rooms".
func CountOf(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// place returns the innermost stack frame that is in the game's own code.
func (f finding) place() string {
	_, frames, _ := strings.Cut(f.Stack, f.Reason)
	for line := range strings.Lines(frames) {
		if strings.HasPrefix(line, "    at ") && strings.Contains(line, ".ts:") {
			return "\n  " + strings.TrimSpace(line)
		}
	}
	return ""
}

func (f finding) command(file string) string {
	return fmt.Sprintf("npm run replay -- test %s --from %d%s", f.Recording, f.Position, fileFlag(file))
}

// fileFlag returns the flag that selects a deployment in the project's directory, unless that is the default one.
func fileFlag(path string) string {
	switch name := filepath.Base(path); {
	case name == "deploy.yaml":
		return ""
	case plainValue.MatchString(name):
		return " --file " + name
	default:
		return fmt.Sprintf(" --file %q", name)
	}
}
