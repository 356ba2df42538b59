package client

import (
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

// After Repeat, the client resends its messages from the requested sequence number. The server drops the frames that were
// already in flight.
func TestClientRepeatsFromTheRequestedNumber(t *testing.T) {
	w := newFixture(t)
	release := make(chan struct{})
	w.Router.OnDown = func(s *fakeSession, payload []byte) error {
		if string(payload) == "3" {
			s.Got <- "blocked 3"
			<-release
			if !s.Out.RepeatPending() {
				t.Error("RepeatPending() = false before the client resent its messages")
			}
			return nil
		}
		s.Got <- string(payload)
		return nil
	}
	nc := w.DialRaw(w.TCP)
	n := &nativeClient{t: t, r: nc}
	send := func(from uint64, payloads ...string) {
		var b []byte
		for i, p := range payloads {
			b = wire.AppendFrame(b, &wire.Frame{Type: wire.Data, Seq: from + uint64(i), Payload: []byte(p)})
		}
		if _, err := nc.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(typ wire.Type, seq uint64) {
		t.Helper()
		if f := n.readFrame(); f.Type != typ || f.Seq != seq {
			t.Fatalf("got %v %d, want %v %d", f.Type, f.Seq, typ, seq)
		}
	}
	body := wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)}
	if _, err := nc.Write(connectFrame(0, body)); err != nil {
		t.Fatal(err)
	}
	n.readHello()
	expect(wire.Connected, 0)
	s := w.awaitSession()
	send(1, "1", "2", "3", "4", "5")
	for _, want := range []string{"1", "2", "blocked 3"} {
		if got := s.NextMessage(t); got != want {
			t.Fatalf("session received %q, want %q", got, want)
		}
	}
	s.Out.Gap(1, 1)
	s.Out.Repeat(2)
	s.Out.Flush()
	close(release)
	expect(wire.Gap, 1)
	expect(wire.Repeat, 2)
	send(2, "2 again", "3 again", "4 again")
	for _, want := range []string{"2 again", "3 again", "4 again"} {
		if got := s.NextMessage(t); got != want {
			t.Fatalf("session received %q, want %q", got, want)
		}
	}
	if s.Out.RepeatPending() {
		t.Error("RepeatPending() = true after the client resent its messages")
	}
	send(6, "a hole", "and more")
	expect(wire.Repeat, 5)
	send(5, "5")
	if got := s.NextMessage(t); got != "5" {
		t.Fatalf("session received %q", got)
	}
	s.Out.Acked(5)
	s.Out.Flush()
	expect(wire.Ack, 5)
}

// Unreliable messages are numbered separately, and may arrive between the fragments of a reliable message. The server drops
// unreliable messages that arrive out of order.
//
// Proves rule 13.1.
func TestUnreliableMessagesCauseNoGaps(t *testing.T) {
	w := newFixture(t)
	nc := w.DialRaw(w.TCP)
	n := &nativeClient{t: t, r: nc}
	b := connectFrame(0, wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)})
	for _, f := range []wire.Frame{
		{Flags: wire.Unreliable, Seq: 7, Payload: []byte("loose 7")},
		{Flags: wire.More, Seq: 1, Size: 4, Payload: []byte("fi")},
		{Flags: wire.Unreliable, Seq: 6, Payload: []byte("loose 6")},
		{Flags: wire.Unreliable, Seq: 9, Payload: []byte("loose 9")},
		{Flags: wire.Cont, Seq: 1, Payload: []byte("rm")},
		{Seq: 2, Payload: []byte("last")},
	} {
		f.Type = wire.Data
		b = wire.AppendFrame(b, &f)
	}
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
	n.readHello()
	n.readFrame()
	s := w.awaitSession()
	for _, want := range []string{"datagram loose 7", "datagram loose 9", "firm", "last"} {
		if got := s.NextMessage(t); got != want {
			t.Fatalf("session received %q, want %q", got, want)
		}
	}
	if late := w.Metric("client_dropped_total"); late != 1 {
		t.Errorf("%v messages were dropped", late)
	}
	s.Out.Deliver([]byte("loose"), true)
	s.Out.Deliver([]byte("firm"), false)
	s.Out.Flush()
	for _, flags := range []wire.Flags{wire.Unreliable, 0} {
		if f := n.readFrame(); f.Flags != flags || f.Seq != 1 {
			t.Errorf("%q came with flags %v and number %d", f.Payload, f.Flags, f.Seq)
		}
	}
}

// After GoAway, the client's next node continues from the count in Connect. The backend must keep all later messages.
func TestAcknowledgementsEndWithGoAway(t *testing.T) {
	w := newFixture(t)
	nc := w.DialRaw(w.TCP)
	_, _ = nc.Write(connectFrame(0, wire.ConnectBody{Room: []byte("a"), Token: []byte(goodToken)}))
	s := w.awaitSession()
	for _, seq := range []uint64{1, 2} {
		b := wire.AppendFrame(nil, &wire.Frame{Type: wire.HeartbeatAck, Seq: seq})
		_, _ = nc.Write(wire.AppendFrame(b, &wire.Frame{Type: wire.Data, Seq: seq, Payload: []byte("x")}))
		s.NextMessage(t)
		if got := s.Acknowledged.Load(); got != 1 {
			t.Errorf("the session's last acknowledgement is %d, want 1", got)
		}
		s.Out.(*client).transport.queueControl(wire.Frame{Type: wire.GoAway, Code: wire.CodeGoingAway})
	}
}

// A session outlives its connection while Down blocks. After Repeat, the session counts from an earlier number, so it would
// forward the blocked message in place of an earlier one.
func TestRepeatAlsoAppliesToAClosedClient(t *testing.T) {
	w := newFixture(t)
	pending := make(chan bool, 1)
	w.Router.OnDown = func(s *fakeSession, _ []byte) error {
		s.Out.Close(wire.CodeGoingAway, "")
		s.Out.Repeat(1)
		pending <- s.Out.RepeatPending()
		return nil
	}
	nc := w.DialRaw(w.TCP)
	_, _ = nc.Write(connectFrame(0, wire.ConnectBody{Next: 5, Room: []byte("a"), Token: []byte(goodToken)}))
	w.awaitSession()
	_, _ = nc.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Seq: 5, Payload: []byte("x")}))
	if !<-pending {
		t.Error("RepeatPending() = false, so the session would forward message 5 as message 1")
	}
}
