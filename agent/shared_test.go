package agent

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
)

func TestSharedServerThatHangsDecidesTheAgentsHealth(t *testing.T) {
	var log strings.Builder
	var reported []sdk.Health
	cfg := Config{ServerURL: "ws://127.0.0.1:1"} // nothing dials it
	cfg.Backend.Log = slog.New(slog.NewTextHandler(&log, nil))
	s, err := newShared(cfg, func(health sdk.Health) { reported = append(reported, health) })
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		hang                   sdk.Health
		hangs, takesNoMessages bool
		logged                 string
	}{
		{sdk.Healthy, false, false, ""},
		{sdk.Degraded, true, false, "does not answer"},
		{sdk.Degraded, true, false, ""},
		{sdk.Failed, true, true, "its rooms move"},
		{sdk.Healthy, false, false, "taking new rooms again"},
	} {
		log.Reset()
		s.reportHang(step.hang)
		if s.hangs() != step.hangs || s.takesNoMessages() != step.takesNoMessages {
			t.Errorf("step %d: hangs %v, takes no messages %v", i, s.hangs(), s.takesNoMessages())
		}
		if got := log.String(); !strings.Contains(got, step.logged) || (got == "") != (step.logged == "") {
			t.Errorf("step %d: logged %q", i, got)
		}
	}
	if !slices.Equal(reported, []sdk.Health{sdk.Degraded, sdk.Failed, sdk.Healthy}) {
		t.Errorf("the cluster has learned %v", reported)
	}
}
