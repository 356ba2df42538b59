package client

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestOnlyAClientWithTheFeatureLearnsWhyItsRoomWaits(t *testing.T) {
	w := newFixture(t)
	body := wire.ConnectBody{App: testApp, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)}
	for feature, heartbeats := range map[wire.Features][]wire.WaitReason{
		0:                   {wire.NotWaiting},
		wire.FeatureWaiting: {wire.WaitMoving, wire.WaitMoving, wire.NotWaiting},
	} {
		c, hello := w.DialRaw(w.TCP), wire.OurHello()
		hello.Features |= feature
		_, _ = c.Write(wire.AppendFrame(wire.AppendHello(nil, hello), &wire.Frame{Type: wire.Connect, Payload: body.Append(nil)}))
		n := &nativeClient{t: t, r: c}
		if answer := n.readHello(); answer.Features&wire.FeatureWaiting != feature || n.readFrame().Type != wire.Connected {
			t.Fatalf("the node answered the feature %d with %+v", feature, answer)
		}
		out := w.awaitSession().Join.Out
		out.ReportWait(wire.WaitMoving)
		out.RequestAck()
		out.ReportWait(wire.NotWaiting)
		out.Deliver([]byte("last"), false)
		out.Flush()
		for _, want := range heartbeats {
			if f := n.readFrame(); f.Type != wire.Heartbeat || wire.WaitReason(f.Size) != want {
				t.Errorf("feature %d: got %v with size %d, want a heartbeat with %d", feature, f.Type, f.Size, want)
			}
		}
		if f := n.readFrame(); f.Type != wire.Data {
			t.Errorf("feature %d: got an additional %v", feature, f.Type)
		}
	}
}

func TestOnlyAClientThatKeepsItsConnectionIsAskedToLeave(t *testing.T) {
	w := newFixture(t)
	body := wire.ConnectBody{App: testApp, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)}
	for feature, want := range map[wire.Features]wire.Type{0: wire.Data, wire.FeatureWaiting: wire.GoAway} {
		c, hello := w.DialRaw(w.TCP), wire.OurHello()
		hello.Features |= feature
		_, _ = c.Write(wire.AppendFrame(wire.AppendHello(nil, hello), &wire.Frame{Type: wire.Connect, Payload: body.Append(nil)}))
		n := &nativeClient{t: t, r: c}
		n.readHello()
		n.readFrame()
		out := w.awaitSession().Join.Out
		w.srv.AskToLeave(func(wire.AppID, wire.RoomID) bool { return true })
		out.Deliver([]byte("last"), false)
		out.Flush()
		if f := n.readFrame(); f.Type != want {
			t.Errorf("feature %d: got %v, want %v", feature, f.Type, want)
		}
	}
}
