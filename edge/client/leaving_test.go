package client

import (
	"io"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 7.8.
func TestClientThatAnnouncesItsEndLeavesCleanly(t *testing.T) {
	for _, end := range []string{"connection drops", "client falls silent"} {
		t.Run(end, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				w := newFixture(t)
				nc := w.DialRaw(w.TCP)
				go func() { _, _ = io.Copy(io.Discard, nc) }() // a connection in memory has no buffer
				_, _ = nc.Write(connectFrame(0, wire.ConnectBody{Client: wire.ClientID{1}, Room: []byte("a"), Token: []byte(goodToken)}))
				s := w.awaitSession()
				b := wire.AppendFrame(nil, &wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway})
				_, _ = nc.Write(wire.AppendFrame(b, &wire.Frame{Type: wire.Data, Seq: 1, Payload: []byte("goodbye")}))
				s.NextMessage(t)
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

// Rule 10.6: A client that gives up a stalled WebSocket has not left.
//
// The JavaScript client closes without a code when it gives up a connection that has stalled, and then resumes on another.
func TestNativeWebSocketThatClosesWithoutACodeMayResume(t *testing.T) {
	for payload, want := range map[string]bool{"": true, "\x03\xe9": false} {
		w := newFixture(t)
		c := w.dial("/connect/"+testApp.String(), "Sec-WebSocket-Protocol: trunkline.v1\r\n")
		c.send(0x82, string(connectFrame(0, wire.ConnectBody{Client: wire.ClientID{1}, Room: []byte("a"), Token: []byte(goodToken)})))
		w.awaitSession()
		c.send(0x88, payload)
		_, _ = io.Copy(io.Discard, c)
		_ = c.Close()
		if got := w.awaitDisconnect(); got.MayResume != want {
			t.Errorf("after a close frame with %q, recorded %+v", payload, got)
		}
	}
}

// Rule 17.3: A client that closes still receives what the agent's server sends before it closes too. The node waits 5 s for
// that. It answers at once if the room has no tunnel or is congested, or if it has yet to receive a hello from that agent.
func TestCloseFrameWaitsForTheAgentsServer(t *testing.T) {
	const payload = "\x0f\xa0bye"
	for _, end := range []string{"server replies", "agent ends", "server falls silent", "connection drops"} {
		t.Run(end, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				w := newFixture(t, func(_ *Config, _ *Deps, r *fakeRouter) { r.PassesClose = true })
				c := w.dial("/agent/a?token=" + goodToken)
				s := w.awaitSession()
				c.send(0x88, payload)
				c.send(0x81, "too late")
				if got := s.NextMessage(t); got != "close "+payload {
					t.Fatalf("the session received %q", got)
				}
				wantEnd := time.Now()
				s.Out.Deliver([]byte("saved"), false)
				s.Out.Flush()
				c.expect(0x81, "saved")
				switch end {
				case "server replies":
					s.Out.Kick(wire.CodeCloseReply, "")
					c.expect(0x88, payload)
				case "agent ends":
					s.Out.Close(wire.CodeRestart, "")
					c.expect(0x88, payload)
				case "server falls silent":
					c.expect(0x88, payload)
					wantEnd = wantEnd.Add(closeWait)
				}
				_ = c.Close()
				if got := w.awaitDisconnect(); got.Code != 4000 || got.ByBackend || !got.Time.Equal(wantEnd) || len(s.Got) > 0 {
					t.Errorf("recorded %+v with %d more messages, want the client's code at %v", got, len(s.Got), wantEnd)
				}
				if code, reason := s.Out.(Ender).Ending(); code != 4000 || reason != "bye" {
					t.Errorf("the session ends with %d %q", code, reason)
				}
			})
		})
	}
}
