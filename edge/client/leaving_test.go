package client

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestClientThatAnnouncesItsEndLeavesCleanly(t *testing.T) {
	for _, end := range []string{"connection drops", "client falls silent"} {
		t.Run(end, func(t *testing.T) {
			clock := newManualClock()
			w := newFixture(t, withClock(clock))
			nc := w.dialRaw(w.tcp)
			_, _ = nc.Write(connectFrame(0, wire.ConnectBody{Client: wire.ClientID{1}, Room: []byte("a"), Token: []byte(goodToken)}))
			s := w.awaitSession()
			b := wire.AppendFrame(nil, &wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway})
			_, _ = nc.Write(wire.AppendFrame(b, &wire.Frame{Type: wire.Data, Seq: 1, Payload: []byte("goodbye")}))
			s.nextMessage(t)
			if end == "connection drops" {
				_ = nc.Close()
			} else {
				clock.advance(leaveWait)
			}
			if got := w.awaitDisconnect(); got.Code != wire.CodeGoingAway || got.Fault != FaultNone || got.MayResume {
				t.Errorf("recorded %+v, want a client that left for good", got)
			}
		})
	}
}
