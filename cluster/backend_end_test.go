package cluster

import (
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
)

// Nodes of release 0.1.0 stop at a command that they do not know, so the reason must wait for its feature level.
func TestEndOfABackendHasAReasonOnlyAtItsLevel(t *testing.T) {
	for level, want := range map[uint16]placement.Kind{1: placement.KindMarkGone, placement.EndBackendLevel: placement.KindEndBackend} {
		l := startNode(t, Config{Level: level})
		kinds := make(chan placement.Kind, 1)
		l.Table().Observe(func(e placement.Event) {
			if e.Kind == placement.BackendEnded {
				kinds <- e.Command.Kind()
			}
		})
		a := l.registerLegacy("a")
		l.must(l.EndBackend(t.Context(), a.Backend, a.Gen, placement.EndShutdown))
		if got := <-kinds; got != want {
			t.Errorf("at level %d, the command has kind %d, want %d", level, got, want)
		}
	}
}
