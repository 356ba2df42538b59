//go:build e2e

package crashes

import (
	"fmt"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 16.1.
func TestOneCallStopsFourBackends(t *testing.T) {
	actions := map[wire.Handler]Action{
		wire.HandlerLoad: Quarantined, wire.HandlerJoin: UserRefused, wire.HandlerMessage: MessageDropped,
		wire.HandlerRequest: RequestRefused, wire.HandlerSave: Quarantined, wire.HandlerDo: Quarantined,
	}
	for handler, action := range actions {
		for _, after := range []time.Duration{0, 30 * ms, 300 * ms, 2500 * ms} {
			t.Run(fmt.Sprint(handler, " after ", after), func(t *testing.T) {
				forEachNeighbourhood(t, func(t *testing.T, m *model) {
					r := m.addCrashingRoom(handler, after)
					for c := m.lookup(r.id); !c.HasFatalCall() && m.crashes < 10; c = m.lookup(r.id) {
						m.runBackend(time.Minute, true)
					}
					limit := 4
					if handler == wire.HandlerSave || handler == wire.HandlerDo { // one crash postpones no such call
						limit++
					}
					if len(m.rooms) > 100 && after > 0 && after < time.Second { // its first try overlaps with those of other suspects
						limit++
					}
					c := m.lookup(r.id)
					if m.crashes < 4 || m.crashes > limit || c.Fatal[0].Handler != handler || c.Action(m.now) != action {
						t.Errorf("%d backends have stopped, and the room has the record %+v", m.crashes, c.Record)
					}
					if m.runBackend(5*time.Second, false) || action != Quarantined && len(r.jobs) > 0 {
						t.Errorf("the room is not contained, or its other calls are left: %+v", r.jobs)
					}
					m.checkUnharmed(t, r)
				})
			})
		}
	}
}
