//go:build e2e

package node

import (
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// The node drops a message that has crashed four backends. The sender is notified through OnGap, and its later messages are
// delivered.
//
// Proves rule 16.1.
func TestMessageThatCrashesProcessesIsDropped(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.NewServe(t, "--grace", "500ms").Start()
		a := harness.NewApp("fatal")
		backends := attachBackends(t, c, 5, harness.Backend{App: a})
		client := a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + c.Client}, Room: "room", Token: a.IssueToken(t, c, "ann")})
		for _, text := range []string{"one", "exit", "two", "three"} {
			client.SendText(t, text)
		}
		for !strings.HasSuffix(harness.WaitNext(t, "the last reply", &client.Messages), " three") {
		}
		if gaps := client.Gaps.Filter(func(g sdk.Gap) bool { return g.Lost > 0 }); len(gaps) != 1 || gaps[0].Lost != 1 {
			t.Errorf("gaps = %+v, want one lost message", gaps)
		}
		if crashed := len(slices.DeleteFunc(backends, (*harness.Process).Running)); crashed != 4 {
			t.Errorf("%d backends crashed, want 4", crashed)
		}
	})
}
