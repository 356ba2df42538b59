package owner

import (
	"testing"

	"github.com/trunkline-edge/trunkline/edge/room"
)

func TestEventsOfACreationInAnyOrder(t *testing.T) {
	events := map[rune]func(*creation){
		'c': func(e *creation) { e.committed = true },
		's': func(e *creation) { e.waits = true },
		'a': func(e *creation) { *e = creation{committed: e.committed, accepted: true} },
	}
	for order, want := range map[string]struct {
		waits bool
		kept  int
	}{ // the row is committed, and the room is sent and accepted
		"c": {false, 1}, "cs": {true, 1}, "ssc": {true, 1}, "sa": {false, 1}, "csa": {false, 0}, "sac": {false, 0},
	} {
		c := Creations{entries: map[assignment]*creation{}}
		a := assignment{room.Key{ID: 7}, 1}
		for _, event := range order {
			c.update(a, 1, events[event])
		}
		if c.waits(a) != want.waits || len(c.entries) != want.kept || (c.waiting.Load() == 1) != want.waits {
			t.Errorf("%s: waits %v, %d kept, %d waiting; want %+v", order, c.waits(a), len(c.entries), c.waiting.Load(), want)
		}
	}
}
