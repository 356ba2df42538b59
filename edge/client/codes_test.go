package client

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/wire"
)

type closeInfo struct {
	code   wire.Code
	reason string
}

// transports maps each transport to a dialer that tries to join room "abc". The returned function
// waits for the close code and reason.
var transports = map[string]func(w *fixture, token string) func() closeInfo{
	"websocket": func(w *fixture, token string) func() closeInfo {
		c := w.dial("/connect/" + testApp.String())
		c.send(0x82, `{"stateId":"abc","token":"`+token+`"}`)
		return func() closeInfo { return c.readClose() }
	},
	"native websocket": func(w *fixture, token string) func() closeInfo {
		c := w.dial("/connect/"+testApp.String(), "Sec-WebSocket-Protocol: trunkline.v1\r\n")
		c.send(0x82, string(connectABC(token)))
		return func() closeInfo {
			received := (&nativeClient{t: w.T, r: &wsStream{c: c}}).readClose()
			if frame := c.readClose(); frame != received {
				w.T.Errorf("the Close frame has %v, but the WebSocket close has %v", received, frame)
			}
			return received
		}
	},
	"tcp": func(w *fixture, token string) func() closeInfo {
		return w.connectStream(w.DialRaw(w.TCP), token)
	},
	"stream": func(w *fixture, token string) func() closeInfo {
		near, far := net.Pipe()
		w.T.Cleanup(func() { _ = far.Close() })
		_ = far.SetDeadline(time.Now().Add(2 * testTimeout))
		go w.srv.ServeStream(context.Background(), near, StreamInfo{Transport: "quic"})
		return w.connectStream(far, token)
	},
}

func connectABC(token string) []byte {
	return connectFrame(0, wire.ConnectBody{App: testApp, Room: []byte("abc"), Token: []byte(token)})
}

func (w *fixture) connectStream(nc net.Conn, token string) func() closeInfo {
	if _, err := nc.Write(connectABC(token)); err != nil {
		w.T.Fatal(err)
	}
	return func() closeInfo {
		received := (&nativeClient{t: w.T, r: nc}).readClose()
		if _, err := nc.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			w.T.Errorf("after the Close frame came %v, want the end of the stream", err)
		}
		return received
	}
}

func (n *nativeClient) readClose() closeInfo {
	n.t.Helper()
	n.readHello()
	for {
		if f := n.readFrame(); f.Type == wire.Close {
			return closeInfo{f.Code, string(f.Payload)}
		}
	}
}

func (c *wsConn) readClose() closeInfo {
	c.t.Helper()
	for {
		if first, p := c.readFrame(); first == 0x88 {
			return closeInfo{wire.Code(p[0])<<8 | wire.Code(p[1]), p[2:]}
		}
	}
}

func TestEveryTransportEndsWithTheSameCodeAndReason(t *testing.T) {
	byBackend := func(code wire.Code, reason string) func(*fixture) {
		return func(w *fixture) { w.awaitSession().Out.Close(code, reason) }
	}
	for name, c := range map[string]struct {
		token string // defaults to goodToken
		set   option
		end   func(w *fixture)
		want  closeInfo
	}{
		"bad token": {token: "bad", want: closeInfo{wire.CodeBadToken, "Invalid token"}},
		"other app": {token: "other.bob.x", want: closeInfo{wire.CodeBadToken, "The token is for another app; check the client's app ID, or get a token for this app"}},
		"no backend": {
			set:  func(_ *Config, _ *Deps, r *fakeRouter) { r.Refusal = &entrance.Refusal{Code: wire.CodeNoBackend} },
			want: closeInfo{wire.CodeNoBackend, "No backend of this app is connected"},
		},
		"app is not served": {
			set:  func(_ *Config, d *Deps, _ *fakeRouter) { d.Policy = func(wire.AppID) (bool, int) { return false, 0 } },
			want: closeInfo{wire.CodeUnknownApp, "App is not served here"},
		},
		"backend's own code":  {end: byBackend(4600, "Banned"), want: closeInfo{4600, "Banned"}},
		"long reason":         {end: byBackend(4100, strings.Repeat("é", 100)), want: closeInfo{4100, strings.Repeat("é", 61)}},
		"reason is not UTF-8": {end: byBackend(4100, "\xff"), want: closeInfo{4100, "\ufffd"}},
		"code is not valid":   {end: byBackend(1006, ""), want: closeInfo{wire.CodeNormal, "Closed"}},
		"drain": {
			end:  func(w *fixture) { w.awaitSession(); go func() { _ = w.srv.Drain(context.Background(), 0) }() },
			want: closeInfo{wire.CodeGoingAway, "Going away"},
		},
		"stop": {end: func(w *fixture) { w.awaitSession(); w.Stop() }, want: closeInfo{wire.CodeGoingAway, "Going away"}},
	} {
		for transport, connect := range transports {
			t.Run(name+"/"+transport, func(t *testing.T) {
				w := newFixture(t, withLongLinger, func(cfg *Config, d *Deps, r *fakeRouter) {
					if c.set != nil {
						c.set(cfg, d, r)
					}
				})
				token := c.token
				if token == "" {
					token = goodToken
				}
				received := connect(w, token)
				if c.end != nil {
					c.end(w)
				}
				if got := received(); got != c.want {
					t.Errorf("the client received %v, want %v", got, c.want)
				}
			})
		}
	}
}

func TestFullAppIsTheSameOnEveryTransport(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerApp = 1 })
	w.joinD()
	for transport, connect := range transports {
		if got := connect(w, goodToken)(); got != (closeInfo{wire.CodeTryLater, "Too many connections for this app; the limit is 1 (--limit-conns-per-app)"}) {
			t.Errorf("%s: the client received %v", transport, got)
		}
	}
}
