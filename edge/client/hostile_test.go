package client

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/wire"
	"github.com/trunkline-edge/trunkline/wire/hathora"
)

// Cookies never authenticate a client, so accepting every Origin is safe.
func TestCookiesDoNotAuthenticate(t *testing.T) {
	w := newFixture(t)
	for _, origin := range []string{"https://evil.example", "null", "https://" + w.HTTP.String()} {
		headers := []string{"Origin: " + origin + "\r\n", "Cookie: token=" + goodToken + "; session=" + goodToken + "\r\n", "Authorization: Bearer " + goodToken + "\r\n"}
		c := w.dial("/connect/"+testApp.String(), headers...)
		c.send(0x82, `{"stateId":"abc"}`)
		c.expectClose(wire.CodeBadToken)
		if _, status := w.requestUpgrade(w.DialRaw(w.HTTP), "/abc", headers...); !strings.Contains(status, "401") {
			t.Errorf("Origin %s, revision E: %s", origin, status)
		}
		w.joinD(headers[0])
	}
}

// The server declines all compression offers, and a compressed frame closes the connection.
func TestCompressionIsNotNegotiated(t *testing.T) {
	w := newFixture(t)
	for _, offer := range []string{"permessage-deflate", "permessage-deflate; client_max_window_bits, x-webkit-deflate-frame"} {
		c, answer := w.requestUpgrade(w.DialRaw(w.HTTP), "/connect/"+testApp.String(), "Sec-WebSocket-Extensions: "+offer+"\r\n")
		if !strings.Contains(answer, "101") || strings.Contains(strings.ToLower(answer), "extensions") {
			t.Errorf("offered %s: %s", offer, answer)
		}
		c.send(0xc2, "\x00")
		c.expectClose(wire.CodeProtocol)
	}
}

// The server ignores forwarding headers from untrusted peers.
func TestForgedAddressesAreNotCounted(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerIP = 2 })
	for i := range 2 {
		_, s := w.joinD(fmt.Sprintf("X-Forwarded-For: 203.0.113.%d\r\nForwarded: for=203.0.113.%d\r\nX-Real-IP: 203.0.113.%d\r\n", i, i, i))
		if !s.Join.Addr.IsLoopback() {
			t.Errorf("unexpected session address %v", s.Join.Addr)
		}
	}
	c := w.DialRaw(w.HTTP)
	_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 203.0.113.9\r\n\r\n")
	if b, _ := io.ReadAll(c); !strings.HasPrefix(string(b), "HTTP/1.1 429") {
		t.Errorf("the third connection received %q", b)
	}
}

// The server matches the path of an upgrade request without decoding or cleaning it, on new and on reused connections.
func TestUpgradesAndRequestsAreNotConfused(t *testing.T) {
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) {
		d.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	})
	app := testApp.String()
	for path, want := range map[string]string{
		"/livez":                       "401", // the path is treated as a room ID, and the token is missing
		"/" + app + "/":                "404",
		"//" + app:                     "404",
		"/connect//" + app:             "404",
		"/connect/" + app + "/":        "404",
		"/connect/../connect/" + app:   "404",
		"/connect%2f" + app:            "401", // %2f is not decoded, so the path is treated as a room ID
		"/" + app + "/create":          "404",
		"/" + app + "/login/anonymous": "404",
		"http://x/connect/" + app:      "404",
		"*":                            "404",
		"/connect/" + app + "#a":       "404",
	} {
		for _, c := range []net.Conn{w.DialRaw(w.HTTP), w.reuse(w.DialRaw(w.HTTP))} {
			if _, status := w.requestUpgrade(c, path); !strings.HasPrefix(status, "HTTP/1.1 "+want) {
				t.Errorf("%s: %s, want %s", path, status, want)
			}
		}
	}
	w.dial("/connect%2f" + app + "?token=" + goodToken).expectClose(wire.CodeBadRoomID)
	c := w.DialRaw(w.HTTP)
	_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
	ws, status := w.requestUpgrade(c, "/connect/"+app)
	if !strings.Contains(status, "418") {
		t.Errorf("the first request: %s", status)
	}
	if status := ws.readResponseHead(); !strings.Contains(status, "101") {
		t.Errorf("an upgrade behind a pipelined request: %s", status)
	}
}

// poolClobberingAuth overwrites the pool's free buffers before it verifies a token, as another connection might.
type poolClobberingAuth struct{ fakeAuth }

func (a poolClobberingAuth) Verify(token []byte) (entrance.Claims, error) {
	var taken [][]byte
	for _, size := range []int{1 << 10, 4 << 10, 16 << 10} {
		for range 16 {
			b := memory.TakeBuffer(size)
			copy(b[:cap(b)], bytes.Repeat([]byte("good.mallory.x"), cap(b)/14))
			taken = append(taken, b)
		}
	}
	for _, b := range taken {
		memory.ReturnBuffer(b)
	}
	return a.fakeAuth.Verify(token)
}

// A token must not alias a buffer that was already returned to the pool.
func TestTokensAreCheckedAsTheyWereSent(t *testing.T) {
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Auth = poolClobberingAuth{} })
	app := testApp.String()
	native := string(connectFrame(0, wire.ConnectBody{Room: []byte("abc"), Token: []byte(goodToken)}))
	for name, connect := range map[string]func(){
		"A": func() {
			c := w.dial("/" + app)
			c.send(0x81, goodToken)
			c.send(0x81, "abc")
		},
		"C": func() {
			w.dial("/"+app).send(0x82, "\x00"+string(rune(len(goodToken)))+goodToken+"\x00\x00\x00\x00\x00\x00\x00\x07")
		},
		"D":      func() { w.dial("/connect/"+app).send(0x82, `{"stateId":"abc","token":"`+goodToken+`"}`) },
		"E":      func() { w.dial("/abc?token=" + goodToken) },
		"native": func() { w.dial("/connect/"+app, "Sec-WebSocket-Protocol: trunkline.v1\r\n").send(0x82, native) },
		"TCP":    func() { _, _ = io.WriteString(w.DialRaw(w.TCP), native) },
		"old TCP": func() {
			h := hathora.TCPHandshake{Token: []byte(goodToken), App: []byte(app), State: 7}
			_, _ = w.DialRaw(w.TCP).Write(h.Append(nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w.T = t
			for range 4 {
				connect()
				if s := w.awaitSession(); s.Join.User != "alice" || s.Join.App != testApp {
					t.Fatalf("joined as %q of %v", s.Join.User, s.Join.App)
				}
			}
		})
	}
}
