package crashes

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func checkCrashes(t *testing.T, versions string, running wire.BackendID, want int) {
	t.Helper()
	for _, handler := range []wire.Handler{wire.HandlerLoad, wire.HandlerJoin, wire.HandlerRequest} {
		m := newModel(1)
		m.versions, m.running = versions, running
		m.addCrashingRoom(handler, 0)
		if m.settle(t, calm); m.crashes != want {
			t.Errorf("%s has stopped %d backends of the versions %s, want %d", handler, m.crashes, versions, want)
		}
	}
}

func TestCallThatCrashesTwoVersionsStopsFourBackends(t *testing.T) {
	checkCrashes(t, "1212", 0, 4)
}

// Rule 16.2: That also holds while several versions run.
func TestRunningBackendOfAnotherVersionIsSpared(t *testing.T) {
	checkCrashes(t, "22221", 5, 4)
}

// Proves rule 16.2.
func TestVersionOfTheUntracedCrashIsSpared(t *testing.T) {
	checkCrashes(t, "12221", 0, 4)
}

// Proves rule 16.2.
func TestVersionThatStartsLaterGetsOneTry(t *testing.T) {
	checkCrashes(t, "111122222", 0, 5)
}
