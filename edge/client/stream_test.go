package client

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// datagramConn is the client's end of an in-memory stream with datagrams.
type datagramConn struct {
	*nativeClient
	net.Conn
	down    chan []byte                            // datagrams to the client
	receive func(datagram []byte) entrance.Flusher // delivers a datagram to the server
}

// serveStream connects a client through ServeStream. The result's receive field is nil if the server rejected the client.
func (w *fixture) serveStream(body wire.ConnectBody) *datagramConn {
	w.T.Helper()
	near, far := net.Pipe()
	w.T.Cleanup(func() { _ = far.Close() })
	_ = far.SetDeadline(time.Now().Add(2 * testTimeout))
	c := &datagramConn{nativeClient: &nativeClient{t: w.T, r: far}, Conn: far, down: make(chan []byte, 10)}
	served := make(chan struct{})
	go func() {
		defer close(served)
		c.receive = w.srv.ServeStream(context.Background(), near, StreamInfo{Transport: "quic", App: testApp, Send: func(b []byte) {
			c.down <- append([]byte(nil), b...)
		}})
	}()
	if _, err := far.Write(connectFrame(0, body)); err != nil {
		w.T.Fatal(err)
	}
	c.readHello()
	if f := c.nativeClient.readFrame(); f.Type == wire.Connected {
		<-served
	}
	return c
}

func (c *datagramConn) nextDatagram() (f wire.Frame) {
	c.t.Helper()
	b := testenv.Receive(c.t, c.down, "no datagram arrived")
	if n, err := f.DecodeFirst(b); err != nil || n != len(b) {
		c.t.Fatalf("datagram %x is not exactly one frame: %v", b, err)
	}
	return f
}

// Unreliable messages use datagrams in both directions, even while the stream's reader is blocked.
func TestUnreliableMessagesUseDatagrams(t *testing.T) {
	release := make(chan struct{})
	w := newFixture(t, func(_ *Config, _ *Deps, r *fakeRouter) {
		r.OnDown = func(s *fakeSession, payload []byte) error {
			s.Got <- string(payload)
			<-release
			return nil
		}
	})
	c := w.serveStream(wire.ConnectBody{Room: []byte("abc"), Token: []byte(goodToken)})
	s := w.awaitSession()
	if s.Join.Transport != "quic" || !s.Join.Native || s.Join.App != testApp {
		t.Errorf("joined %+v", s.Join)
	}
	if n := w.Metric("client_connections", "transport", "quic"); n != 1 {
		t.Errorf("unexpected metric value %v", n)
	}

	if _, err := c.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Seq: 1, Payload: []byte("firm")})); err != nil {
		t.Fatal(err)
	}
	if m := s.NextMessage(t); m != "firm" {
		t.Errorf("first session received %q", m)
	}
	for _, d := range []struct {
		seq     uint64
		payload string
	}{{1, "one"}, {3, "three"}, {2, "late"}, {3, "again"}, {4, "four"}} {
		c.receive(wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: d.seq, Payload: []byte(d.payload)}))
	}
	c.receive([]byte("nonsense"))
	c.receive(wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Seq: 5, Payload: []byte("reliable")}))
	for _, want := range []string{"datagram one", "datagram three", "datagram four"} {
		if m := s.NextMessage(t); m != want {
			t.Errorf("session received %q, want %q", m, want)
		}
	}
	close(release)

	s.Out.Deliver([]byte("loose"), true)
	s.Out.Deliver([]byte("firm"), false)
	s.Out.Deliver(make([]byte, wire.MaxDatagram), true) // too large for a datagram once the header is added
	s.Out.Flush()
	if f := c.nextDatagram(); f.Type != wire.Data || f.Flags != wire.Unreliable || f.Seq != 1 || string(f.Payload) != "loose" {
		t.Errorf("the datagram was %v %v %d %q", f.Type, f.Flags, f.Seq, f.Payload)
	}
	if f := c.nativeClient.readFrame(); f.Seq != 1 || string(f.Payload) != "firm" {
		t.Errorf("on the stream came %d %q", f.Seq, f.Payload)
	}
	if f := c.nativeClient.readFrame(); f.Flags != wire.Unreliable || len(f.Payload) != wire.MaxDatagram {
		t.Errorf("then %v with %d bytes", f.Flags, len(f.Payload))
	}

	_ = c.Close()
	s.AwaitLeave(t)
	c.receive(wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: 9, Payload: []byte("after the end")}))
}

func TestStreamThatIsRefusedGetsNoDatagrams(t *testing.T) {
	w := newFixture(t)
	c := w.serveStream(wire.ConnectBody{Room: []byte("abc"), Token: []byte("bad")})
	if _, err := c.Read(make([]byte, 1)); err == nil {
		t.Error("the connection is open")
	}
}
