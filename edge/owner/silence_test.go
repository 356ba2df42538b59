package owner

import (
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestOnlyALaterBackendReplacesOneInADebugger(t *testing.T) {
	var d debugWait
	d.heard(10)
	for id, want := range map[wire.BackendID]bool{9: false, 10: false, 11: true} {
		if got := d.isReplaced([]placement.Candidate{{ID: id}}); got != want {
			t.Errorf("backend %d: replaces %v, want %v", id, got, want)
		}
	}
	first := d.noteSilence()
	second := d.noteSilence()
	if !first || second || !d.isStopped() {
		t.Errorf("a silence is new: %v, then %v; stopped: %v", first, second, d.isStopped())
	}
	d.heard(12)
	if d.isStopped() {
		t.Error("the backend counts as stopped after a heartbeat")
	}
}
