package owner

import (
	"testing"

	"github.com/trunkline-edge/trunkline/edge/room"
)

func TestARoomIsUnprovenUntilItsTargetResponds(t *testing.T) {
	key := arrivalKey{room.Key{ID: 7}, 1}
	for name, c := range map[string]struct {
		events func(*arrivals)
		want   bool
	}{
		"no response":      {func(*arrivals) {}, true},
		"a later handover": {func(s *arrivals) { s.expect(key, false, 0) }, false},
		"another target's": {func(s *arrivals) { s.expect(arrivalKey{key.Key, 2}, false, 0) }, true},
		"the room is loaded": {func(s *arrivals) {
			a, _ := s.expected.Get(key)
			a.decide(errArrived)
		}, false},
	} {
		s := newArrivals()
		s.expect(key, true, 0)
		c.events(s)
		if got := s.isUnproven(key); got != c.want {
			t.Errorf("%s: unproven %v, want %v", name, got, c.want)
		}
	}
}
