package main

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

// printInspection prints a typed room, with its state last, because that may be long.
func printInspection(w io.Writer, room admin.Inspection) error {
	t := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	writeRow(t, "room", room.Name)
	writeRow(t, "kind", fmt.Sprintf("%s, version %v", room.Kind, room.Version))
	if room.Phase != "present" {
		writeRow(t, "phase", room.Phase)
	}
	writeRow(t, "revision", room.Revision)
	writeRow(t, "online", formatNames(room.Online))
	alarm := "-"
	if room.AlarmAt != nil {
		alarm = formatUnixMillis(*room.AlarmAt)
	}
	writeRow(t, "alarm", alarm)
	writeRow(t, "methods", formatNames(room.Methods))

	if len(room.Tasks) > 0 {
		writeRow(t)
		writeRow(t, "TASK", "NAME", "KEY", "STATUS", "DUE", "ATTEMPTS", "INPUT", "ERROR")
	}
	for _, task := range room.Tasks {
		writeRow(t, task.ID, task.Name, orDash(task.Key), task.Status, formatUnixMillis(task.At), task.Attempts,
			orDash(preview(task.Input)), orDash(task.Error))
	}

	if len(room.Errors) > 0 {
		writeRow(t)
		writeRow(t, "FAILED AT", "FUNCTION", "USER", "ERROR")
	}
	for _, e := range room.Errors {
		writeRow(t, formatUnixMillis(e.At), e.Function, orDash(e.User), e.Message)
	}

	writeRow(t)
	if err := t.Flush(); err != nil {
		return err
	}
	if lacksState(room) {
		writeRow(w, errStateTooLarge)
		return nil
	}
	return writeJSON(w, room.State, "  ")
}

var errStateTooLarge = errors.New("the state is too large for the inspector; read it with 'trunkline store show', and change it with 'trunkline rooms call'")

func lacksState(room admin.Inspection) bool { return string(room.State) == "null" }

// formatNames joins names with commas, and quotes those that could pass for several names or none.
func formatNames(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = name
		if !plainRoomName.MatchString(name) || name == "-" {
			quoted[i] = strconv.Quote(name)
		}
	}
	return orDash(strings.Join(quoted, ", "))
}

func formatUnixMillis(millis float64) string {
	if millis == 0 {
		return "-"
	}
	return time.UnixMilli(int64(millis)).Local().Format(time.DateTime)
}

// printCallOutcome prints a method's result as JSON, or the whole outcome if asJSON is set. It returns a refusal as an error.
func printCallOutcome(w *cli, outcome admin.RoomOutcome, asJSON bool) (err error) {
	switch {
	case asJSON:
		err = writeJSON(w.stdout, outcome, "  ")
	case outcome.Applied:
		writeRow(w.stderr, "A call with this key was already applied, and its result is no longer stored.")
	case outcome.Value != nil:
		err = writeJSON(w.stdout, outcome.Value, "  ")
	}
	if outcome.Refused == "" {
		return err
	}

	if outcome.Detail != "" {
		return fmt.Errorf("the room refused the call with %q: %q", outcome.Refused, outcome.Detail)
	}
	return fmt.Errorf("the room refused the call with %q", outcome.Refused)
}
