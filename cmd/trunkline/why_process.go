package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

// writeProcessSummary prints that a full agent has refused a room, if one has, and the state of the latest process that an agent has run
// for the room, if any. If that process has not ended, it also says how the one before it ended.
func writeProcessSummary(t io.Writer, e admin.RoomExplanation, now time.Time) {
	if full := e.AgentFull; full != nil {
		writeRow(t, fmt.Sprintf("Agent %s refused it at %s, because it was full. Add an agent, or raise --max-rooms.",
			full.BackendName, formatTime(full.Time)))
	}

	n := len(e.Processes)
	if n == 0 {
		return
	}
	last := e.Processes[n-1]
	writeRow(t, describeProcess(last, now))
	if last.End == nil && n > 1 && e.Processes[n-2].End != nil {
		writeRow(t, describeProcessEnd("The process before it", e.Processes[n-2].End))
	}
}

func describeProcess(p admin.RoomProcess, now time.Time) string {
	var state string
	switch {
	case p.End != nil:
		state = describeProcessEnd("Its last process", p.End)
	case p.State == admin.ProcessUnknown:
		state = fmt.Sprintf("Its last process was last reported at %s. Its agent has lost the room, and has reported no end.", formatTime(p.ReportedAt))
	default:
		state = fmt.Sprintf("Its process has been %s %s.", p.State, formatSince(p.StartedAt, now))
	}
	return fmt.Sprintf("%s PID: %s. Memory: %s. Restarts: %d.", state, formatPID(p), formatProcessMemory(p), p.Restarts)
}

func describeProcessEnd(subject string, end *admin.ProcessEnd) string {
	return fmt.Sprintf("%s ended at %s: it %s.", subject, formatTime(end.Time), end.Text)
}

// writeProcesses prints a table of a room's processes that have ended or are lost, if any, and the output of the last one that has failed.
func writeProcesses(t io.Writer, all []admin.RoomProcess) {
	former := slices.DeleteFunc(slices.Clone(all), func(p admin.RoomProcess) bool { return p.End == nil && p.State != admin.ProcessUnknown })
	if len(former) == 0 {
		return
	}

	writeRow(t)
	writeRow(t, "FORMER PID", "AGENT", "FROM", "UNTIL", "MEMORY", "END")
	for _, p := range former {
		until, end := "after "+formatTime(p.ReportedAt), "unknown: its agent has lost the room"
		if p.End != nil {
			until, end = formatTime(p.End.Time), p.End.Text
		}
		writeRow(t, formatPID(p), p.BackendName, formatTime(p.StartedAt), until, formatProcessMemory(p), end)
	}

	for _, p := range slices.Backward(former) {
		if p.End != nil && p.End.Failure != "" {
			writeFailureOutput(t, p)
			return
		}
	}
}

func writeFailureOutput(t io.Writer, p admin.RoomProcess) {
	writeRow(t)
	if len(p.End.Output) == 0 {
		writeRow(t, "No output of the last failure was reported. Either the process wrote nothing, or agent "+p.BackendName+
			" runs without --report-output and keeps the output in its log.")
		return
	}
	writeRow(t, "The output of the last failure ended with:")
	for _, line := range p.End.Output {
		writeRow(t, "  | "+line)
	}
}

func formatPID(p admin.RoomProcess) string {
	if p.PID == 0 {
		return "none"
	}
	return fmt.Sprint(p.PID)
}

func formatProcessMemory(p admin.RoomProcess) string {
	return formatOr("%.1f MiB", float64(p.MemoryBytes)/(1<<20), "not measured")
}
