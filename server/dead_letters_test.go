package server

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestDeadLetterRequestsFailClearly(t *testing.T) {
	_, c, app := startStuckSender(t, 0) // its backend has no dead letters, like an SDK of 0.8.0
	for req, want := range map[admin.DeadLetterRequest]string{
		{}:                            "SDK is too old",
		{Action: "resend", All: true}: "SDK is too old",
		{Action: "burn", All: true}:   "unknown action",
		{Action: "discard"}:           "either a number or all",
		{Action: "discard", Number: 1, All: true}: "either a number or all",
		{Number: 1}: "missing action",
	} {
		if _, err := c.DeadLetters(t.Context(), app.ID, "match:1", req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", req, err, want)
		}
	}
}
