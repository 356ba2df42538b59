package crashes

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func checkCrashes(t *testing.T, versions string, running wire.BackendID, want int) {
	t.Helper()
	for _, handler := range []wire.Handler{wire.HandlerLoad, wire.HandlerJoin, wire.HandlerRequest} {
		m := newModel(1)
		m.versions, m.running = versions, running
		m.addGuiltyRoom(handler, 0)
		if m.settle(t, time.Second); m.crashes != want {
			t.Errorf("%s has stopped %d backends of the versions %s, want %d", handler, m.crashes, versions, want)
		}
	}
}

func TestCallThatCrashesTwoVersionsStopsThreeBackends(t *testing.T) {
	checkCrashes(t, "1212", 0, 3)
}

func TestRunningBackendOfAnotherVersionIsSpared(t *testing.T) {
	checkCrashes(t, "2221", 4, 3)
}

func TestVersionOfTheUntracedCrashIsSpared(t *testing.T) {
	checkCrashes(t, "1221", 0, 3)
}

func TestVersionThatStartsLaterGetsOneTry(t *testing.T) {
	checkCrashes(t, "1112222", 0, 4)
}
