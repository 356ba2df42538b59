package client

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// withManualSweep lets the test decide when the server checks its clients.
func withManualSweep(c *Config, _ *Deps, _ *fakeRouter) { c.Ping = wheelSlots * 10 * time.Minute }

// sweepAll checks every session once, as if the time were now.
func (w *fixture) sweepAll(now time.Time) {
	for range wheelSlots {
		w.srv.sweep(now)
	}
}

func TestSilentClientIsPingedTwiceAndCut(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const ping = wheelSlots * 10 * time.Millisecond
		w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.Ping = ping })
		awaitSweep := func() {
			time.Sleep(ping)
			synctest.Wait()
		}
		c, s := w.joinD(origin)
		testenv.WaitFor(t, "the reader waits for input", func() bool { return s.Out.(*client).live.reader.Load() == readerActive })
		awaitSweep() // the join counts as activity
		awaitSweep()
		c.expect(0x89, "")
		c.send(0x8a, "") // reply with a pong
		testenv.WaitFor(t, "the pong is noted", func() bool { return s.Out.(*client).live.reader.Load() == readerActive })
		awaitSweep()
		awaitSweep()
		c.expect(0x89, "")
		awaitSweep()
		c.expect(0x89, "")
		awaitSweep()
		c.expectClose(wire.CodeGoingAway)
		s.AwaitLeave(t)
		testenv.WaitFor(t, "the metric is updated", func() bool { return w.Metric("client_closed_total", "reason", "idle") == 1 })
	})
}

func TestRevisionDWithoutOriginIsNotPinged(t *testing.T) {
	w := newFixture(t, withManualSweep)
	c, s := w.joinD()
	for range 6 {
		w.sweepAll(time.Now())
	}
	s.Out.Deliver([]byte("x"), false)
	s.Out.Flush()
	c.expect(0x82, "x") // no ping precedes the message
}

func TestBlockedReaderIsNotPinged(t *testing.T) {
	signal := make(chan struct{})
	w := newFixture(t, withManualSweep, func(_ *Config, _ *Deps, r *fakeRouter) {
		r.OnDown = func(s *fakeSession, p []byte) error {
			s.Got <- string(p)
			<-signal
			return nil
		}
	})
	c, s := w.joinD(origin)
	c.send(0x82, "x")
	s.NextMessage(t)
	for range 6 {
		w.sweepAll(time.Now())
	}
	close(signal)
	testenv.WaitFor(t, "it reads again", func() bool { return s.Out.(*client).live.reader.Load() == readerActive })
	s.Out.Deliver([]byte("alive"), false)
	s.Out.Flush()
	c.expect(0x82, "alive")
}

func TestNativeTokenExpires(t *testing.T) {
	now := time.Now()
	auth := &fakeAuth{Expires: now.Add(10 * time.Minute)}
	w := newFixture(t, withManualSweep, func(c *Config, d *Deps, _ *fakeRouter) {
		c.PlainFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		d.Auth = auth
	})
	join := func() (*nativeClient, net.Conn, *fakeSession) {
		c := w.DialRaw(w.TCP)
		_, _ = c.Write(connectFrame(0, wire.ConnectBody{Room: []byte("a"), Token: []byte(goodToken)}))
		n := &nativeClient{t: t, r: c}
		n.readHello()
		n.readFrame()
		return n, c, w.awaitSession()
	}
	n, c, s := join()
	next := func() wire.Frame {
		for {
			f := n.readFrame()
			if f.Type != wire.Heartbeat {
				return f
			}
			_, _ = c.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.HeartbeatAck, Seq: f.Seq}))
		}
	}
	now = now.Add(9*time.Minute + 10*time.Second)
	w.sweepAll(now)
	if f := next(); f.Type != wire.Token || f.Size == 0 || f.Size > 60 {
		t.Fatalf("warned by %v of %d s", f.Type, f.Size)
	}
	w.sweepAll(now.Add(15 * time.Second))
	if f := next(); f.Type != wire.Token {
		t.Fatalf("a client that has not renewed gets %v instead of another warning", f.Type)
	}
	auth.Expires = now.Add(time.Minute)
	_, _ = c.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Token, Payload: []byte(goodToken)}))
	testenv.WaitFor(t, "the session is extended", func() bool {
		return s.Out.(*client).expiry.expires.Load() == auth.Expires.UnixMilli()
	})
	w.sweepAll(now.Add(time.Minute))
	for {
		f := next()
		if f.Type == wire.Token {
			continue
		}
		if f.Type != wire.Close || f.Code != wire.CodeTokenExpired {
			t.Errorf("got %v %d", f.Type, f.Code)
		}
		break
	}
	s.AwaitLeave(t)

	n, c, s = join()
	_, _ = c.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Token, Payload: []byte("good.mallory.x")}))
	if f := next(); f.Type != wire.Close || f.Code != wire.CodeBadToken {
		t.Errorf("a token of another user: %v %d", f.Type, f.Code)
	}
	s.AwaitLeave(t)
}

func TestDrain(t *testing.T) {
	w := newFixture(t)
	c, s := w.joinD()
	tcp := w.DialRaw(w.TCP)
	_, _ = tcp.Write(connectFrame(0, wire.ConnectBody{Room: []byte("a"), Token: []byte(goodToken)}))
	n := &nativeClient{t: t, r: tcp}
	n.readHello()
	n.readFrame()
	ns := w.awaitSession()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- w.srv.Drain(ctx, 20*time.Millisecond) }()
	if f := n.readFrame(); f.Type != wire.GoAway {
		t.Errorf("first came %v", f.Type)
	}
	if f := n.readFrame(); f.Type != wire.Close || f.Code != wire.CodeGoingAway {
		t.Errorf("then %v %d", f.Type, f.Code)
	}
	c.expectClose(wire.CodeGoingAway)
	_, _ = c.Close(), tcp.Close()
	if err := <-done; err != nil {
		t.Error(err)
	}
	s.AwaitLeave(t)
	ns.AwaitLeave(t)
}

// Proves rule 28.7.
func TestRedirectIsPacedAndKeepsClientsWithoutSDK(t *testing.T) {
	w := newFixture(t)
	w.joinD()
	asked := make(chan wire.Type, 8)
	for range 4 {
		tcp := w.DialRaw(w.TCP)
		_, _ = tcp.Write(connectFrame(0, wire.ConnectBody{Room: []byte("a"), Token: []byte(goodToken)}))
		n := &nativeClient{t: t, r: tcp}
		n.readHello()
		n.readFrame()
		w.awaitSession()
		go func() {
			var frame [5]byte // length and type
			_, _ = io.ReadFull(n.r, frame[:])
			asked <- wire.Type(frame[4])
		}()
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_ = w.srv.Redirect(canceled, 5, time.Hour, false) // the first batch has one client
	for _, c := range w.srv.wheel.all() {
		if c.closed.Load() != nil {
			t.Error("Redirect closed a client")
		}
	}
	closeGoingAway(w.srv.wheel.all())
	got := map[wire.Type]int{}
	for range 4 {
		got[<-asked]++
	}
	if got[wire.GoAway] != 1 || got[wire.Close] != 3 {
		t.Errorf("the first frames were %v, want GoAway for one of four clients", got)
	}
}

func TestStopEndsEveryKindOfConnection(t *testing.T) {
	signal := make(chan struct{})
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) {
		d.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { close(signal); <-r.Context().Done() })
	})
	w.joinD()
	w.DialRaw(w.HTTP)
	w.DialRaw(w.TCP)
	c := w.DialRaw(w.HTTP)
	_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	<-signal
	// The fixture's cleanup stops the server and checks for leaks.
}

func TestTLSAndPlainOnOnePort(t *testing.T) {
	secure, pool := testnet.TLS()
	w := newFixture(t, withTLS(secure))
	client := &tls.Config{RootCAs: pool, ServerName: "example.com", NextProtos: []string{"h2", "http/1.1"}}
	dial := func(addr net.Addr) *tls.Conn {
		tc := tls.Client(w.DialRaw(addr), client)
		if err := tc.Handshake(); err != nil {
			t.Fatal(err)
		}
		return tc
	}
	tc := dial(w.HTTP)
	if p := tc.ConnectionState().NegotiatedProtocol; p != "h2" { // the client speaks HTTP/1.1 nevertheless
		t.Errorf("protocol %q", p)
	}
	c, status := w.requestUpgrade(tc, "/connect/"+testApp.String())
	if !strings.Contains(status, "101") {
		t.Fatal(status)
	}
	c.send(0x82, `{"stateId":"abc","token":"`+goodToken+`"}`)
	c.expect(0x82, "")
	s := w.awaitSession()
	for _, n := range []int{0, 5, 100_000} {
		want := strings.Repeat("m", n)
		c.send(0x82, want)
		if m := s.NextMessage(t); m != want {
			t.Errorf("sent %d bytes, received %d", n, len(m))
		}
		s.Out.Deliver([]byte(want), false)
		s.Out.Flush()
		c.expect(0x82, want)
	}
	s.Out.Close(wire.CodeRoomNotFound, "")
	c.expectClose(4000)
	s.AwaitLeave(t)

	web := &http.Client{Transport: &http.Transport{TLSClientConfig: client}}
	resp, err := web.Post("https://127.0.0.1:"+strings.Split(w.HTTP.String(), ":")[1], "text/plain", strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	web.CloseIdleConnections()

	w.joinD() // the same port also accepts clients without TLS

	tn := dial(w.TCP)
	_, _ = tn.Write(connectFrame(0, wire.ConnectBody{Room: []byte("a"), Token: []byte(goodToken)}))
	n := &nativeClient{t: t, r: tn}
	n.readHello()
	if f := n.readFrame(); f.Type != wire.Connected {
		t.Errorf("native in TLS: %v", f.Type)
	}
	w.awaitSession()
}

func TestPlainIsRejectedIfTLSIsRequired(t *testing.T) {
	secure, _ := testnet.TLS()
	w := newFixture(t, withTLS(secure), func(c *Config, _ *Deps, _ *fakeRouter) { c.PlainHTTP, c.PlainFrom = false, nil })
	c := w.DialRaw(w.HTTP)
	_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	if b, _ := io.ReadAll(c); !strings.HasPrefix(string(b), "HTTP/1.1 400") || !strings.Contains(string(b), "TLS") {
		t.Errorf("got %q", b)
	}
	c = w.DialRaw(w.TCP)
	_, _ = c.Write(connectFrame(0, wire.ConnectBody{Room: []byte("a"), Token: []byte(goodToken)}))
	if b, _ := io.ReadAll(c); len(b) != 0 {
		t.Errorf("got %q", b)
	}
	c = w.DialRaw(w.HTTP)
	_, _ = c.Write([]byte{0x16, 3, 1, 0, 4, 99, 0, 0, 0})
	_, _ = io.ReadAll(c)
	testenv.WaitFor(t, "bad TLS is counted", func() bool { return w.Metric("client_handshake_failed_total", "reason", "tls") == 1 })
}

func TestNewRejectsInvalidServerConfig(t *testing.T) {
	cfg := Default()
	if _, err := New(cfg, Deps{}); err == nil || !strings.Contains(err.Error(), "Deps needs Router, Auth") {
		t.Errorf("got %v, want an error that names the missing fields", err)
	}
	cfg.Ping = 0
	if _, err := New(cfg, Deps{}); err == nil {
		t.Error("a zero ping interval was accepted")
	}
	cfg = Default()
	cfg.MaxDelay = -1
	if cfg.Validate() == nil {
		t.Error("a negative MaxDelay is accepted")
	}
	cfg = Default()
	cfg.ConnsPerIP = -1
	if cfg.Validate() == nil {
		t.Error("a negative limit was accepted")
	}
}

func TestPanicOfTheSweepEndsOneClient(t *testing.T) {
	w := newFixture(t)
	near, _ := net.Pipe()
	broken := &client{srv: w.srv, pc: pipe.NewConn(near, pipe.Options{})} // the nil Writer causes a panic
	broken.check(time.Now())
	if broken.pc.Err() == nil {
		t.Error("its connection is open")
	}
}

// While a client sends a large message, its heartbeats are queued behind that message and get no reply. The node must send
// its own heartbeats, or the client would time out.
func TestClientGetsHeartbeatsWhileItSendsALargeMessage(t *testing.T) {
	w := newFixture(t, withManualSweep)
	nc := w.DialRaw(w.TCP)
	n := &nativeClient{t: t, r: nc}
	b := connectFrame(0, wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)})
	b = wire.AppendFrame(b, &wire.Frame{Type: wire.Data, Flags: wire.More, Seq: 1, Size: 2 * wire.MaxFragment, Payload: make([]byte, wire.MaxFragment)})
	b = wire.AppendFrame(b, &wire.Frame{Type: wire.Heartbeat}) // the reply proves that the node has read the fragment
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
	n.readHello()
	for n.readFrame().Type != wire.HeartbeatAck {
	}
	w.sweepAll(time.Now())
	w.awaitSession().Out.Close(wire.CodeNormal, "")
	if f := n.readFrame(); f.Type != wire.Heartbeat {
		t.Errorf("got %v, want a heartbeat", f.Type)
	}
}
