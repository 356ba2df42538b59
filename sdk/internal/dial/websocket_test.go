package dial

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestWebSocketAddressKeepsItsPrefix(t *testing.T) {
	for path, want := range map[string]string{
		"":                  "/connect/app",
		"/":                 "/connect/app",
		"/edge":             "/edge/connect/app",
		"/my%2Fgames/edge/": "/my%2Fgames/edge/connect/app",
		"/connect/app":      "/connect/app", // no prefix
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.RequestURI != want {
				http.NotFound(w, r)
			} else if conn, _, _, err := (ws.HTTPUpgrader{Protocol: func(string) bool { return true }}).Upgrade(r, w); err == nil {
				conn.Close()
			}
		}))
		u, _ := url.Parse(strings.Replace(server.URL, "http", "ws", 1) + path)
		if conn, err := (&Dialer{App: "app"}).connectWebSocket(t.Context(), u, websocket.Options{}); err != nil {
			t.Errorf("the address with the path %q did not reach %s: %v", path, want, err)
		} else {
			conn.Close()
		}
		server.Close()
	}
}

// receiveAll connects to a node that sends the frames in hex, and then closes its side. It returns what the client has received,
// the frames of its replies, and its error.
func receiveAll(t *testing.T, frames string) (data string, replies []string, err error) {
	answered := make(chan []string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var got []string
		defer func() { answered <- got }()
		conn, _, _, err := (ws.HTTPUpgrader{Protocol: func(string) bool { return true }}).Upgrade(r, w)
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = conn.Write(testenv.Unhex(frames))
		_ = conn.(*net.TCPConn).CloseWrite()
		for {
			//lint:ignore SA1019 The test controls the size of the frames.
			f, err := ws.ReadFrame(conn)
			if err != nil {
				return
			}
			got = append(got, fmt.Sprintf("%x:%x", f.Header.OpCode, ws.UnmaskFrameInPlace(f).Payload))
		}
	}))
	defer server.Close()
	d := Dialer{TLS: new(tls.Config), CloseError: func(code wire.Code, reason string) error { return fmt.Errorf("%d %s", code, reason) }}
	conn, err := d.Connect(t.Context(), strings.Replace(server.URL, "http", "ws", 1), netip.AddrPort{})
	testenv.Check(t, err)
	var b []byte
	for err == nil {
		b, err = conn.Receive(b)
	}
	conn.Close()
	return string(b), <-answered, err
}

func TestWebSocketTellsHowItHasEnded(t *testing.T) {
	for name, c := range map[string]struct{ frames, data, replies, err string }{
		"fragments and pings": {"020161" + "890131" + "890132" + "8a00" + "800162" + "8200", "ab", "a:31 a:32", "EOF"},
		"close with a code":   {"820161" + "88041130" + "6e6f" + "820162", "a", "8:1130", "4400 no"},
		"close without one":   {"8800", "", "8:", "EOF"},
		"cut in a header":     {"820161" + "82", "a", "", "unexpected EOF"},
		"cut in a close":      {"880411", "", "", "unexpected EOF"},
		"masked":              {"820161" + "828000000000", "a", "", "read from node: WebSocket frames from a server must not be masked"},
		"reserved bit":        {"c200", "", "", "read from node: WebSocket frame has reserved bits 100 set"},
		"text":                {"8100", "", "", "read from node: got a WebSocket text message, want binary"},
		"long ping":           {"897e007e", "", "", "read from node: WebSocket control frame of 126 bytes exceeds the limit of 125"},
		"long frame":          {"827f0000000000100001", "", "", "read from node: WebSocket frame of 1048577 bytes exceeds the limit of 1048576"},
		"negative length":     {"827f8000000000000000", "", "", ws.ErrHeaderLengthMSB.Error()},
	} {
		data, replies, err := receiveAll(t, c.frames)
		if data != c.data || strings.Join(replies, " ") != c.replies || err.Error() != c.err {
			t.Errorf("%s: received %q, replied %q, and ended with %q; want %q, %q and %q", name, data, replies, err, c.data, c.replies, c.err)
		}
	}
}
