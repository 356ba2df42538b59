package placement

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestAbandonedRegistrationReplacesNoLaterOne(t *testing.T) {
	w := newFixture(t)
	slow, fast := w.openLease(), w.openLease()
	attempt := func(number wire.Gen, node wire.LeaseID) Command {
		register := Register{App: appA, BackendName: "a", Native: true, Incarnation: [16]byte{1}, Node: node}
		return &RegisterAttempt{RegisterVersioned{Register: register}, number}
	}
	w.wantOutcome(Refused, attempt(1, fast))
	w.mustApply(&RaiseLevel{Level: AttemptsLevel})
	for _, number := range []wire.Gen{3, 6} {
		id := w.mustApply(attempt(number, fast)).Backend
		w.wantOutcome(Stale, attempt(number-1, slow))
		if b, _ := w.table.Backend(id); b.Node != fast || b.Gen != number {
			t.Errorf("backend after attempt %d: %+v", number, b)
		}
	}
}
