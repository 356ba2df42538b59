package room

import (
	"testing"
)

func TestChannelNumbersWrapAround(t *testing.T) {
	var c Channels[Session]
	used := c.Add(&Session{})
	c.last = 1<<32 - 1
	if n := c.Add(&Session{}); n == 0 || n == used {
		t.Errorf("got channel %d while %d is in use", n, used)
	}
}
