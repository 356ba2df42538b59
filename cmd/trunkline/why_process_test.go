package main

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestWhyListsAProcessWhoseAgentHasLostTheRoom(t *testing.T) {
	reportedAt := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	var out strings.Builder
	writeProcesses(&out, []admin.RoomProcess{
		{PID: 4711, BackendName: "killed", State: admin.ProcessUnknown, ReportedAt: reportedAt},
		{PID: 4712, BackendName: "alive", State: admin.ProcessRunning},
	})
	for _, want := range []string{"4711", "killed", "after " + formatTime(reportedAt), "unknown: its agent has lost the room"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &out)
		}
	}
	if strings.Contains(out.String(), "4712") {
		t.Errorf("the running process counts as a former one:\n%s", &out)
	}
}

func TestWhyAllowsThatAFailedProcessHasWrittenNothing(t *testing.T) {
	var out strings.Builder
	writeProcesses(&out, []admin.RoomProcess{{BackendName: "a1", State: admin.ProcessEnded, End: &admin.ProcessEnd{Failure: admin.ProblemCrash}}})
	for _, want := range []string{"wrote nothing", "without --report-output", "agent a1"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &out)
		}
	}
}
