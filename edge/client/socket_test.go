package client

import (
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

const upgradeHeaders = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n" +
	"Sec-WebSocket-Protocol: v2, v1\r\nSec-WebSocket-Extensions: permessage-deflate\r\n"

func (w *fixture) offer(path, host string) *rawHTTP {
	return w.sendRaw("GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\n" + upgradeHeaders + "\r\n")
}

func (c *rawHTTP) expectSwitch(protocol string) (*wsConn, http.Header) {
	c.t.Helper()
	h := c.expect(101, "").Header
	if h.Get("Sec-WebSocket-Accept") != "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" || h.Get("Sec-WebSocket-Protocol") != protocol || h.Get("Sec-WebSocket-Extensions") != "" {
		c.t.Fatalf("upgraded with %v, want the subprotocol %q", h, protocol)
	}
	return &wsConn{c.t, c.Conn, c.br}, h
}

func TestBackendAcceptsAnUpgrade(t *testing.T) {
	w := newFixture(t, withRoutes)
	for _, c := range []struct {
		path, host, cookie, marker string
		flags                      wire.ResponseFlags
	}{
		{"/room/abc/x?token=" + goodToken, "x", "", "\xff", wire.ResponseMarked},
		{"/docs/abc", "open", "a=1", "", 0},
		{"/agent/abc?token=" + goodToken, "x", "", "\xff", 0},
	} {
		conn := w.offer(c.path, c.host)
		w.awaitSession().out.Close(wire.CodeUndelivered, "")
		s := w.awaitSession()
		if h := s.head().Headers; string(h.Get("Sec-WebSocket-Protocol")) != "v2, v1" || string(h.Get("Sec-WebSocket-Extensions")) != "permessage-deflate" || s.r.Transport != wire.AgentTransport {
			t.Errorf("%s: joined with %q as %s", c.host, h, s.r.Transport)
		}
		s.begin(101, c.flags, "Sec-WebSocket-Protocol: v1\r\nSet-Cookie: a=1\r\nSec-WebSocket-Extensions: x\r\n", "")
		s.send("text")
		s.send("\x80\xff" + c.marker)
		ws, h := conn.expectSwitch("v1")
		if h.Get("Set-Cookie") != c.cookie {
			t.Errorf("%s: got %v", c.host, h)
		}
		ws.expect(0x81, "text")
		ws.expect(0x82, "\x80\xff")
		if ws.send(0x82, "bytes"); s.nextMessage(t) != "bytes"+c.marker {
			t.Errorf("%s: the marker is wrong", c.host)
		}
		s.out.Kick(4321, "bye")
		ws.expectClose(4321)
		s.awaitLeave(t)
	}
}

func TestUpgradeFollowsARequest(t *testing.T) {
	w := newFixture(t, withEcho)
	c := w.sendRaw("GET /room/abc HTTP/1.1\r\n" + bearer + "\r\n")
	c.expect(200, "GET")
	w.awaitSession()
	_, _ = io.WriteString(c, "GET /room/abc HTTP/1.1\r\n"+bearer+upgradeHeaders+"\r\n")
	s := w.awaitSession()
	s.begin(101, 0, "", "")
	s.out.Kick(4321, "at once")
	ws, _ := c.expectSwitch("")
	ws.expectClose(4321)
}

func TestRefusedUpgradeKeepsItsStatus(t *testing.T) {
	w := newFixture(t, withRoutes)
	c := w.offer("/docs/abc", "open")
	s := w.awaitSession()
	s.answer(403, "X-Why: cookie\r\n", "log in")
	if got := c.expect(403, "log in"); got.Header.Get("X-Why") != "cookie" {
		t.Errorf("got %v", got.Header)
	}
	c.expectEnd()
	s.awaitLeave(t)

	c = w.offer("/docs/abc", "open")
	w.awaitSession().out.Close(wire.CodeNoRequests, "too old")
	c.expect(501, "too old")
	c.expectEnd()
	w.offer("/room/abc", "x").expect(401, "no token")
	w.sendRaw("GET /room/abc HTTP/1.1\r\n"+bearer+"Upgrade: websocket\r\nConnection: Upgrade\r\n\r\n").expect(426, "")

	c = w.offer("/docs/abc", "open")
	s = w.awaitSession()
	_ = c.Close()
	s.awaitLeave(t)
}

func TestErrorsAtAgentStayCloseCodes(t *testing.T) {
	w := newFixture(t)
	ws, _ := w.offer("/agent/abc?token=bad", "x").expectSwitch("v2")
	ws.expectClose(wire.CodeBadToken)

	c := w.offer("/agent/abc?token="+goodToken, "x")
	w.awaitSession().answer(403, "", "no")
	ws, _ = c.expectSwitch("v2")
	ws.expectClose(wire.CodePolicy)

	c = w.offer("/agent/abc?token="+goodToken, "x")
	w.awaitSession().out.Kick(4321, "no")
	ws, _ = c.expectSwitch("v2")
	ws.expectClose(4321)
}

func TestOldAgentServesAClientWithoutASubprotocol(t *testing.T) {
	w := newFixture(t, func(_ *Config, _ *Deps, rt *fakeRouter) {
		rt.admit = func(_ context.Context, r JoinRequest) *Refusal {
			if r.Request != nil {
				return &Refusal{Code: wire.CodeNoRequests}
			}
			return nil
		}
	})
	ws, _ := w.offer("/agent/abc?token="+goodToken, "x").expectSwitch("")
	w.awaitSession().send("hello")
	ws.expect(0x81, "hello")
}
