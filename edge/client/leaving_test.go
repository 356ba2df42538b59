package client

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestClientThatAnnouncesItsEndLeavesCleanly(t *testing.T) {
	for _, end := range []string{"connection drops", "client falls silent"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newMemoryFixture(t)
				nc := w.dialRaw(w.tcp)
				go func() { _, _ = io.Copy(io.Discard, nc) }() // a connection in memory has no buffer
				_, _ = nc.Write(connectFrame(0, wire.ConnectBody{Client: wire.ClientID{1}, Room: []byte("a"), Token: []byte(goodToken)}))
				s := w.awaitSession()
				b := wire.AppendFrame(nil, &wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway})
				_, _ = nc.Write(wire.AppendFrame(b, &wire.Frame{Type: wire.Data, Seq: 1, Payload: []byte("goodbye")}))
				s.nextMessage(t)
				if end == "connection drops" {
					_ = nc.Close()
				} else {
					time.Sleep(leaveWait)
				}
				if got := w.awaitDisconnect(); got.Code != wire.CodeGoingAway || got.Fault != FaultNone || got.MayResume {
					t.Errorf("recorded %+v, want a client that left for good", got)
				}
			})
		})
	}
}
