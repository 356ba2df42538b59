package client

import (
	"encoding/binary"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/base/metrics"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/hathora"
)

const origin = "Origin: https://game.example\r\n"

func TestRevisionDIsAcknowledgedByOneEmptyBinaryMessage(t *testing.T) {
	w := newFixture(t)
	for _, first := range []byte{0x81, 0x82} { // both text and binary are accepted
		c := w.dial("/connect/"+testApp.String(), origin)
		c.send(first, `{ "token": "`+goodToken+`", "stateId": "00ABC" }`)
		c.expect(0x82, "")
		s := w.awaitSession()
		if s.Join.App != testApp || s.Join.Room.String() != "abc" || s.Join.User != "alice" || s.Join.Native || s.Join.Next != 1 || !s.Join.Addr.IsLoopback() {
			t.Errorf("joined as %+v", s.Join)
		}
		s.Out.Deliver([]byte("hello"), false)
		s.Out.Flush()
		c.expect(0x82, "hello")
		c.send(0x81, "text becomes bytes")
		c.send(0x82, "")
		if m := s.NextMessage(t); m != "text becomes bytes" {
			t.Errorf("session received %q", m)
		}
		if m := s.NextMessage(t); m != "" {
			t.Errorf("session received %q, want the empty message", m)
		}
	}
}

func TestWritesBeforeTheAcknowledgementAreQueued(t *testing.T) {
	release := make(chan struct{})
	w := newFixture(t, func(_ *Config, _ *Deps, r *fakeRouter) { r.OnJoin = func(entrance.JoinRequest) { <-release } })
	c := w.DialRaw(w.HTTP)
	b := []byte("GET /connect/" + testApp.String() + " HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
	b = appendMasked(b, 0x82, []byte(`{"stateId":"abc","token":"`+goodToken+`"}`))
	b = appendMasked(b, 0x82, []byte("one"))
	b = appendMasked(b, 0x82, []byte("two"))
	if _, err := c.Write(b); err != nil {
		t.Fatal(err)
	}
	close(release)
	s := w.awaitSession()
	if a, b := s.NextMessage(t), s.NextMessage(t); a != "one" || b != "two" {
		t.Errorf("session received %q and %q", a, b)
	}
}

func TestRevisionA(t *testing.T) {
	w := newFixture(t)
	c := w.dial("/" + testApp.String())
	c.send(0x81, goodToken)
	c.send(0x81, "ABC")
	s := w.awaitSession()
	s.Out.Deliver([]byte("first"), false)
	s.Out.Flush()
	c.expect(0x82, "first") // revision A does not confirm a join

	c = w.dial("/" + testApp.String())
	c.send(0x81, goodToken)
	c.send(0x82, "init")
	c.expect(0x81, "zzz")
	if r := <-w.Router.Created; string(r.Data) != "init" || r.User != "alice" || r.App != testApp {
		t.Errorf("created with %+v", r)
	}
	if s := w.awaitSession(); s.Join.Room.String() != "zzz" {
		t.Errorf("joined %v", s.Join.Room)
	}
}

func TestRevisionsBAndC(t *testing.T) {
	w := newFixture(t)
	for _, f := range []hathora.FirstMessage{
		{Revision: 'B', Token: []byte(goodToken), State: 7},
		{Revision: 'C', Token: []byte(goodToken), State: 7},
	} {
		c := w.dial("/" + testApp.String())
		c.send(0x82, string(f.Append(nil)))
		s := w.awaitSession()
		if s.Join.Room != 7 {
			t.Errorf("%c joined %v", f.Revision, s.Join.Room)
		}
		s.Out.Deliver([]byte("first"), false)
		s.Out.Flush()
		c.expect(0x82, "first") // no acknowledgement precedes the message
	}
	c := w.dial("/" + testApp.String())
	create := hathora.FirstMessage{Revision: 'B', Token: []byte(goodToken), Create: true}
	c.send(0x82, string(create.Append(nil)))
	c.expect(0x81, "zzz")
	w.awaitSession()
}

func TestRevisionE(t *testing.T) {
	w := newFixture(t)
	c := w.dial("/AbC?token=" + goodToken)
	s := w.awaitSession()
	if s.Join.App != testApp || s.Join.Room.String() != "abc" {
		t.Errorf("joined %+v", s.Join)
	}
	s.Out.Deliver([]byte("first"), false)
	s.Out.Flush()
	c.expect(0x82, "first")
	for path, want := range map[string]string{
		"/abc":                                "401",
		"/abc?token=bad":                      "401",
		"/abc?token=":                         "401",
		"/abc?token=x&token=" + goodToken:     "401",
		"/a/b/c":                              "404",
		"/connect/nonsense":                   "404",
		"/connect/" + strings.Repeat("g", 64): "404",
	} {
		if _, status := w.requestUpgrade(w.DialRaw(w.HTTP), path); !strings.Contains(status, want) {
			t.Errorf("%s: %s, want %s", path, status, want)
		}
	}
	w.dial("/not-base-36?token=" + goodToken).expectClose(wire.CodeBadRoomID)

	closed := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.URLTokens = false })
	if _, status := closed.requestUpgrade(closed.DialRaw(closed.HTTP), "/abc?token="+goodToken); !strings.Contains(status, "401") {
		t.Errorf("url tokens are off, but: %s", status)
	}
}

func TestRefusedHandshakesHaveCodesAndReasons(t *testing.T) {
	w := newFixture(t, withLongLinger, func(_ *Config, d *Deps, _ *fakeRouter) {
		policy := d.Policy
		d.Policy = func(app wire.AppID) (bool, int) {
			_, limit := policy(app)
			return app != otherApp, limit
		}
	})
	connect, app := "/connect/"+testApp.String(), "/"+testApp.String()
	for name, c := range map[string]struct {
		path, message string
		first         byte
		code          wire.Code
	}{
		"bad token":         {connect, `{"stateId":"abc","token":"x"}`, 0x82, 4002},
		"no token":          {connect, `{"stateId":"abc"}`, 0x82, 4002},
		"other app":         {connect, `{"stateId":"abc","token":"other.bob.x"}`, 0x82, 4002},
		"not served":        {"/connect/" + otherApp.String(), `{"stateId":"abc","token":"other.bob.x"}`, 0x82, wire.CodeUnknownApp},
		"no room":           {connect, `{"token":"` + goodToken + `"}`, 0x82, 4003},
		"not base 36":       {connect, `{"stateId":"a-b","token":"` + goodToken + `"}`, 0x82, 4003},
		"overflow":          {connect, `{"stateId":"3w5e11264sgsg","token":"` + goodToken + `"}`, 0x82, 4003},
		"no JSON":           {connect, `hello`, 0x82, wire.CodeProtocol},
		"huge":              {connect, strings.Repeat(" ", hathora.MaxConnect+1), 0x82, wire.CodeTooBig},
		"A bad token":       {app, "nonsense", 0x81, 4002},
		"C bad token":       {app, "\x00\x01x\x00\x00\x00\x00\x00\x00\x00\x01", 0x82, 4002},
		"no revision":       {app, "\x09", 0x82, wire.CodeProtocol},
		"user too long":     {connect, `{"stateId":"abc","token":"good.` + strings.Repeat("u", wire.MaxUser+1) + `.x"}`, 0x82, 4002},
		"token too large":   {connect, `{"stateId":"abc","token":"` + strings.Repeat("u", hathora.MaxToken+1) + `"}`, 0x82, 4002},
		"A token too large": {app, strings.Repeat("u", hathora.MaxToken+1), 0x81, 4002},
		"C token too large": {app, "\x00\xc0\x01" + strings.Repeat("u", hathora.MaxToken+1), 0x82, 4002},
		"token of 1 MiB":    {connect, strings.Repeat("u", 1<<20), 0x82, wire.CodeTooBig},
	} {
		t.Run(name, func(t *testing.T) {
			ws := w.dial(c.path)
			ws.t = t
			ws.send(c.first, c.message)
			ws.expectClose(c.code)
		})
	}
}

// Clients generated by Hathora's builder may send findMatch. The close reason must explain that the node has no matchmaker.
func TestFindMatchIsRefusedWithAReason(t *testing.T) {
	w := newFixture(t)
	c := w.dial("/" + testApp.String())
	token := strings.Repeat("t", 200)
	c.send(0x82, "\x81\x48"+token+"\x02")
	if reason := c.expectClose(wire.CodeProtocol); !strings.Contains(reason, "no matchmaker") {
		t.Errorf("reason %q", reason)
	}
}

func TestRefusalOfTheRouterReachesTheClient(t *testing.T) {
	w := newFixture(t, func(_ *Config, _ *Deps, r *fakeRouter) { r.Refusal = &entrance.Refusal{Code: wire.CodeNoBackend} })
	c := w.dial("/connect/" + testApp.String())
	c.send(0x82, `{"stateId":"abc","token":"`+goodToken+`"}`)
	if reason := c.expectClose(4001); reason != "No backend of this app is connected" {
		t.Errorf("reason %q", reason)
	}
}

func TestCloseByTheBackend(t *testing.T) {
	w := newFixture(t)
	c, s := w.joinD()
	s.Out.Deliver([]byte("last words"), false)
	s.Out.Close(wire.CodeRoomNotFound, "")
	c.expect(0x82, "last words")
	if reason := c.expectClose(4000); reason != "Room not found" {
		t.Errorf("reason %q", reason)
	}
	s.AwaitLeave(t)
	_ = c.Close()
	testenv.WaitFor(t, "the session ends", func() bool { return w.Metric("client_closed_total", "reason", "room_not_found") == 1 })
	s.Out.Deliver([]byte("too late"), false) // ignored after Close
	s.Out.Flush()
}

// The client receives a valid RFC 6455 close frame for any code and reason from the backend.
func TestCloseByTheBackendIsACloseFrame(t *testing.T) {
	w := newFixture(t)
	for _, c := range []struct {
		code, want       wire.Code
		reason, received string
	}{
		{0, wire.CodeNormal, "bye", "bye"},
		{1005, wire.CodeNormal, "", "Closed"},
		{1006, wire.CodeNormal, "", "Closed"},
		{1015, wire.CodeNormal, "", "Closed"},
		{999, wire.CodeNormal, "", "Closed"},
		{65_535, wire.CodeNormal, "", "Closed"},
		{4100, 4100, "no \xff\xfetext", "no \ufffdtext"},
		{4100, 4100, strings.Repeat("é", 100), strings.Repeat("é", 61)},
	} {
		ws, s := w.joinD()
		s.Out.Close(c.code, c.reason)
		s.Out.Deliver([]byte("too late"), false)
		s.Out.Flush()
		if received := ws.expectClose(c.want); received != c.received {
			t.Errorf("%d %q: the client received %q", c.code, c.reason, received)
		}
		s.AwaitLeave(t)
	}
	// All custom close codes share one metric label, so they cannot use up metrics.MaxLabels.
	for code := range 2 * metrics.MaxLabels {
		ws, s := w.joinD()
		s.Out.Close(wire.Code(4600+code), "")
		ws.expectClose(wire.Code(4600 + code))
		_ = ws.Close()
	}
	ws, s := w.joinD()
	s.Out.Close(wire.CodeRestart, "")
	ws.expectClose(wire.CodeRestart)
	_ = ws.Close()
	testenv.WaitFor(t, "all are counted", func() bool {
		return w.Metric("client_closed_total", "reason", "own_code") == 2*metrics.MaxLabels+2 && w.Metric("client_closed_total", "reason", "restart") == 1
	})
}

func TestCloseByTheClient(t *testing.T) {
	w := newFixture(t)
	for payload, want := range map[string]wire.Code{
		"":                 wire.CodeNormal,
		"\x03\xe8":         wire.CodeNormal,
		"\x0f\xa4bye":      4004,
		"\x03":             wire.CodeProtocol,
		"\x03\xee":         wire.CodeProtocol, // RFC 6455 forbids code 1006 in a close frame
		"\x03\xe8\xff\xfe": wire.CodeBadData,
	} {
		c, s := w.joinD()
		c.send(0x88, payload)
		c.expectClose(want)
		s.AwaitLeave(t)
	}
	c, s := w.joinD()
	_ = c.Close()
	s.AwaitLeave(t)
	testenv.WaitFor(t, "the metric is updated", func() bool { return w.Metric("client_closed_total", "reason", "gone") == 1 })
}

func TestEverythingElseGoesToTheHTTPServer(t *testing.T) {
	w := newFixture(t)
	for range 2 {
		resp, err := http.Post("http://"+w.HTTP.String()+"/x", "text/plain", strings.NewReader(strings.Repeat("body", 5000)))
		if err != nil {
			t.Fatal(err)
		}
		b, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if len(b) != 20_000 {
			t.Errorf("echoed %d bytes", len(b))
		}
	}
	http.DefaultClient.CloseIdleConnections()
}

type nativeClient struct {
	t testing.TB
	r io.Reader
}

func (n *nativeClient) readHello() wire.Hello {
	n.t.Helper()
	b := make([]byte, wire.HelloSize)
	if _, err := io.ReadFull(n.r, b); err != nil {
		n.t.Fatal(err)
	}
	h, _, err := wire.ParseHello(b)
	if err != nil {
		n.t.Fatal(err)
	}
	return h
}

func (n *nativeClient) readFrame() wire.Frame {
	n.t.Helper()
	var size [4]byte
	if _, err := io.ReadFull(n.r, size[:]); err != nil {
		n.t.Fatalf("read frame: %v", err)
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	var f wire.Frame
	if _, err := io.ReadFull(n.r, b); err != nil {
		n.t.Fatal(err)
	}
	if err := f.Decode(b); err != nil {
		n.t.Fatal(err)
	}
	return f
}

// wsStream concatenates the payloads of WebSocket messages.
type wsStream struct {
	c *wsConn
	b string
}

func (s *wsStream) Read(p []byte) (int, error) {
	for s.b == "" {
		first, payload, err := s.c.tryReadFrame()
		if err != nil {
			return 0, err
		}
		if first == 0x82 {
			s.b = payload
		} else {
			return 0, io.EOF
		}
	}
	n := copy(p, s.b)
	s.b = s.b[n:]
	return n, nil
}

func connectFrame(flags wire.Flags, body wire.ConnectBody) []byte {
	b := wire.AppendHello(nil, wire.OurHello())
	return wire.AppendFrame(b, &wire.Frame{Type: wire.Connect, Flags: flags, Payload: body.Append(nil)})
}

func TestNative(t *testing.T) {
	w := newFixture(t)
	body := wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)}
	data := func(seq uint64, payload string) []byte {
		return wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Seq: seq, Payload: []byte(payload)})
	}
	type conn struct {
		n    *nativeClient
		send func([]byte)
	}
	open := map[string]func(*testing.T, []byte) conn{
		"tcp": func(t *testing.T, hello []byte) conn {
			c := w.DialRaw(w.TCP)
			send := func(b []byte) { _, _ = c.Write(b) }
			send(hello)
			return conn{&nativeClient{t: t, r: c}, send}
		},
		"ws": func(t *testing.T, hello []byte) conn {
			c := w.dial("/connect/"+testApp.String(), "Sec-WebSocket-Protocol: other, trunkline.v1\r\n")
			send := func(b []byte) { c.send(0x82, string(b)) }
			send(hello)
			return conn{&nativeClient{t: t, r: &wsStream{c: c}}, send}
		},
	}
	for name, open := range open {
		t.Run(name, func(t *testing.T) {
			c := open(t, append(connectFrame(0, body), data(1, "early")...))
			if h := c.n.readHello(); h.Min != 1 || h.Max != 1 {
				t.Errorf("got %+v", h)
			}
			f := c.n.readFrame()
			var connected wire.ConnectedBody
			if err := connected.Decode(f.Payload); f.Type != wire.Connected || err != nil {
				t.Fatalf("answered %v %v", f.Type, err)
			}
			if connected.Room.String() != "abc" || connected.Next != 1 || connected.Down != 1 {
				t.Errorf("connected %+v", connected)
			}
			s := w.awaitSession()
			if !s.Join.Native || s.Join.Client != body.Client || s.Join.Next != 1 {
				t.Errorf("joined %+v", s.Join)
			}
			if m := s.NextMessage(t); m != "early" {
				t.Errorf("unexpected first message %q", m)
			}

			c.send(data(1, "again")) // the server drops this duplicate
			if f := c.n.readFrame(); f.Type != wire.Ack {
				t.Errorf("got %v", f.Type)
			}
			c.send(data(3, "gap"))
			if f := c.n.readFrame(); f.Type != wire.Repeat || f.Seq != 2 {
				t.Errorf("got %v %d", f.Type, f.Seq)
			}
			long := strings.Repeat("x", wire.MaxFragment) + strings.Repeat("y", 100)
			c.send(wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Flags: wire.More, Seq: 2, Size: uint32(len(long)), Payload: []byte(long[:wire.MaxFragment])}))
			c.send(wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Flags: wire.Cont, Seq: 2, Payload: []byte(long[wire.MaxFragment:])}))
			if m := s.NextMessage(t); m != long {
				t.Errorf("the long message came as %d bytes", len(m))
			}
			s.Out.Acked(2)
			s.Out.Flush()
			if f := c.n.readFrame(); f.Type != wire.Ack || f.Seq != 2 {
				t.Errorf("got %v %d", f.Type, f.Seq)
			}
			c.send(wire.AppendFrame(nil, &wire.Frame{Type: wire.Heartbeat, Seq: 9}))
			if f := c.n.readFrame(); f.Type != wire.HeartbeatAck || f.Seq != 9 {
				t.Errorf("got %v %d", f.Type, f.Seq)
			}

			s.Out.Deliver([]byte("up"), false)
			s.Out.Deliver([]byte(long), false)
			s.Out.Deliver([]byte("loose"), true)
			s.Out.Flush()
			if f := c.n.readFrame(); f.Type != wire.Data || f.Seq != 1 || string(f.Payload) != "up" {
				t.Errorf("got %v %d %q", f.Type, f.Seq, f.Payload)
			}
			f = c.n.readFrame()
			g := c.n.readFrame()
			if f.Flags != wire.More || f.Size != uint32(len(long)) || g.Flags != wire.Cont || g.Seq != 2 || string(f.Payload)+string(g.Payload) != long {
				t.Errorf("fragments %+v %+v", f.Flags, g.Flags)
			}
			if f := c.n.readFrame(); f.Flags != wire.Unreliable || f.Seq != 1 {
				t.Errorf("got %v %d", f.Flags, f.Seq)
			}
			s.Out.Close(wire.CodeRoomNotFound, "gone")
			if f := c.n.readFrame(); f.Type != wire.Close || f.Seq != 3 || f.Code != 4000 || string(f.Payload) != "gone" {
				t.Errorf("got %v %d %d %q", f.Type, f.Seq, f.Code, f.Payload)
			}
			s.AwaitLeave(t)

			resumed := body
			resumed.Next, resumed.Seen = 10, 5
			c = open(t, connectFrame(wire.Resumed, resumed))
			c.n.readHello()
			f = c.n.readFrame()
			if err := connected.Decode(f.Payload); err != nil || connected.Next != 10 || connected.Down != 6 {
				t.Errorf("resumed as %+v %v", connected, err)
			}
			if s := w.awaitSession(); !s.Join.Resumed || s.Join.Next != 10 || s.Join.Seen != 5 || !s.Join.Resumes {
				t.Errorf("joined %+v", s.Join)
			}
			c.send(wire.AppendFrame(nil, &wire.Frame{Type: wire.Close, Seq: 10, Code: wire.CodeNormal}))
			if f := c.n.readFrame(); f.Type != wire.Close || f.Code != wire.CodeNormal {
				t.Errorf("got %v %d", f.Type, f.Code)
			}

			for name, bad := range map[string]struct {
				bytes []byte
				code  wire.Code
			}{
				"version":  {append(wire.AppendHello(nil, wire.Hello{Min: 9, Max: 9}), connectFrame(0, body)[wire.HelloSize:]...), wire.CodeVersion},
				"token":    {connectFrame(0, wire.ConnectBody{App: testApp, Room: []byte("abc"), Token: []byte("bad")}), 4002},
				"room":     {uncheckedConnectFrame(strings.Repeat("a", 65)), 4003},
				"app":      {connectFrame(0, wire.ConnectBody{App: otherApp, Room: []byte("abc"), Token: []byte(goodToken)}), 4002},
				"type":     {append(wire.AppendHello(nil, wire.OurHello()), data(1, "x")...), wire.CodeProtocol},
				"no frame": {append(wire.AppendHello(nil, wire.OurHello()), 0, 0, 0, 0), wire.CodeProtocol},
			} {
				c := open(t, bad.bytes)
				c.n.readHello()
				if f := c.n.readFrame(); f.Type != wire.Close || f.Code != bad.code || len(f.Payload) == 0 {
					t.Errorf("%s: got %v %d %q", name, f.Type, f.Code, f.Payload)
				}
			}
			for name, bad := range map[string]struct {
				bytes []byte
				code  wire.Code
			}{
				"channel":  {wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Channel: 1, Seq: 1}), wire.CodeProtocol},
				"type":     {wire.AppendFrame(nil, &wire.Frame{Type: wire.RoomAccept}), wire.CodeProtocol},
				"too big":  {wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Flags: wire.More, Seq: 1, Size: 2 << 20}), wire.CodeTooBig},
				"cont":     {wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Flags: wire.Cont, Seq: 1, Payload: []byte("x")}), wire.CodeProtocol},
				"no frame": {[]byte{0, 0, 0, 0}, wire.CodeProtocol},
				"length":   {[]byte{0xff, 0xff, 0xff, 0xff}, wire.CodeProtocol},
			} {
				c := open(t, connectFrame(0, body))
				c.n.readHello()
				c.n.readFrame()
				s := w.awaitSession()
				c.send(bad.bytes)
				if f := c.n.readFrame(); f.Type != wire.Close || f.Code != bad.code {
					t.Errorf("%s: got %v %d", name, f.Type, f.Code)
				}
				s.AwaitLeave(t)
			}
		})
	}
}
