package client

import (
	"log/slog"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule untrusted.5.
func TestOverloadedNodeRefusesOnlyNewcomers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		load := overload.NewMonitor(overload.NewSlots(1, nil), func() time.Duration { return time.Second }, slog.New(slog.DiscardHandler))
		w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Load = load })
		player, session := w.joinD()
		testenv.Serve(t, load.Run)
		testenv.WaitFor(t, "the node is overloaded", load.IsOverloaded)

		connect := func(flags wire.Flags) *nativeClient {
			nc := w.DialRaw(w.TCP)
			_, err := nc.Write(connectFrame(flags, wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)}))
			testenv.Check(t, err)
			return &nativeClient{t: t, r: nc}
		}
		if got := connect(0).readClose(); got != (closeInfo{wire.CodeTryLater, overload.Refusal}) {
			t.Errorf("a newcomer got %v", got)
		}
		if n := w.Metric("client_refused_total", "limit", "overload"); n != 1 {
			t.Errorf("%v refusals are counted", n)
		}
		resuming := connect(wire.Resumed)
		resuming.readHello()
		if f := resuming.readFrame(); f.Type != wire.Connected {
			t.Errorf("a client that resumes got %v", f.Type)
		}
		player.send(0x82, "still here")
		if got := session.NextMessage(t); got != "still here" {
			t.Errorf("the player's message is %q", got)
		}
	})
}
