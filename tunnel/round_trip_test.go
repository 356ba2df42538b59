package tunnel

import (
	"bytes"
	"net"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// A peer of an older release would end its tunnel or flow.
//
// Proves rule latency.2.
func TestRoundTripIsSentOnlyToAPeerThatKnowsTheFrame(t *testing.T) {
	nc, _ := net.Pipe()
	defer nc.Close()
	tunnelWith := func(features wire.Features) *mux {
		return newNative(newConn(Native, nc, pipe.NewReader(nc, readBuffer), Default()), wire.Hello{Features: features}, window).mux
	}
	allowed := NewNear(idleCarrier{}, Default())
	allowed.AllowRoundTrips()
	frame := wire.AppendFrame(nil, &wire.Frame{Type: wire.RoundTrip, Channel: 3, Size: 20_000})
	for name, c := range map[string]struct {
		m    *mux
		want []byte
	}{
		"a backend": {tunnelWith(wire.FeatureRoundTrips), frame}, "an older backend": {tunnelWith(0), nil},
		"a node": {allowed.mux, frame}, "an older node": {NewNear(idleCarrier{}, Default()).mux, nil},
	} {
		c.m.Downlink(7, 1).RoundTrip(&Session{Channel: 3}, 20_000)
		batch := c.m.w.Acquire()
		if !bytes.Equal(batch, c.want) {
			t.Errorf("%s is sent %x", name, batch)
		}
		c.m.w.Release(batch)
	}
}

type idleCarrier struct{}

func (idleCarrier) Send([]byte) error { return nil }
func (idleCarrier) Pending() int      { return 0 }
func (idleCarrier) Charge(int)        {}
