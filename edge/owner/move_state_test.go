package owner

import (
	"testing"
)

func TestStatesOfAMove(t *testing.T) {
	type changes = map[moveEvent]moveState // any other event leaves the state as it is
	for state, c := range map[moveState]struct {
		changes                 changes
		pauses, awaits, decided bool
	}{
		moveDraining: {changes{saveAsked: moveSaving, moveCanceled: moveEnded}, false, false, false},
		moveSaving:   {changes{forceBegun: moveForcing, roomReleased: moveReleased, moveCanceled: moveEnded}, true, true, false},
		moveForcing:  {changes{roomReleased: moveReleased, moveCanceled: moveEnded}, true, true, false},
		moveReleased: {changes{transferEnded: moveEnded}, true, false, true},
		moveEnded:    {nil, false, false, true},
	} {
		for event := range transferEnded + 1 {
			want, ok := c.changes[event]
			if !ok {
				want = state
			}
			if got := state.next(event); got != want {
				t.Errorf("state %d, event %d: state %d, want %d", state, event, got, want)
			}
		}
		if state.pausesMessages() != c.pauses || state.awaitsBackend() != c.awaits || state.isDecided() != c.decided {
			t.Errorf("state %d: pauses %v, awaits %v, decided %v", state, state.pausesMessages(), state.awaitsBackend(), state.isDecided())
		}
	}
}
