package owner

import (
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestWhichMessagesOfAClientCountAsInFlight(t *testing.T) {
	messages := func(epoch wire.Epoch, first, last uint64) []room.InFlight {
		return []room.InFlight{{Epoch: epoch, First: first, Last: last}}
	}
	for name, c := range map[string]struct{ closed, open, want []room.InFlight }{
		"an open session":           {nil, messages(1, 3, 5), messages(1, 3, 5)},
		"all are acknowledged":      {nil, messages(1, 6, 5), nil},
		"a closed session":          {messages(1, 3, 5), nil, messages(1, 3, 5)},
		"two closed sessions":       {append(messages(1, 3, 5), messages(1, 4, 4)...), nil, messages(1, 4, 5)},
		"a part is resent":          {messages(1, 3, 5), messages(1, 4, 4), messages(1, 4, 5)},
		"acknowledged after resend": {messages(1, 3, 5), messages(1, 6, 5), nil},
		"closed in another epoch":   {messages(1, 3, 9), messages(2, 3, 4), messages(2, 3, 4)},
	} {
		x := byAcks{departed: &departedMessages{Limit: maxDeparted}}
		for _, f := range c.closed {
			x.noteDeparture(f)
		}
		got := x.takeUnacknowledged(func() []room.InFlight { return c.open })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
