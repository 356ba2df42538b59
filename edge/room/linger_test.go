package room

import (
	"testing"
	"time"
)

type endCounter int

func (c *endCounter) endLinger() { *c++ }

func TestLingeringEndsOnce(t *testing.T) {
	var l lingeringRooms
	var ends endCounter
	l.add(&ends, t0)
	for _, c := range []struct {
		after time.Duration
		want  endCounter
	}{{lingerTime - 1, 0}, {lingerTime, 1}, {2 * lingerTime, 1}} {
		l.sweep(t0.Add(c.after))
		if ends != c.want {
			t.Errorf("after %v, the room has ended %d times", c.after, ends)
		}
	}
}
