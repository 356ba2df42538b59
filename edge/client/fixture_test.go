package client

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/trunkline-edge/trunkline/edge/internal/entrancetest"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestMain(m *testing.M) {
	// After it has refused a body, net/http sleeps for 500 ms before it closes the connection. That is longer than goleak waits.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

type (
	fakeAuth    = entrancetest.Auth
	fakeRouter  = entrancetest.Router
	fakeSession = entrancetest.Session
	rawHTTP     = entrancetest.RawHTTP
)

const (
	goodToken      = entrancetest.Token
	bearer         = entrancetest.Bearer
	upgradeHeaders = entrancetest.UpgradeHeaders
	testTimeout    = entrancetest.Timeout
)

var testApp, otherApp = entrancetest.App, entrancetest.OtherApp

// fixture is a running Server with fake dependencies.
type fixture struct {
	*entrancetest.Node
	srv      *Server
	recorder fakeRecorder
}

type option func(*Config, *Deps, *fakeRouter)

// newFixture starts a Server on loopback, or in memory under memnet.Test.
func newFixture(t testing.TB, options ...option) *fixture {
	t.Helper()
	w := &fixture{Node: entrancetest.NewNode(t)}
	cfg := Default()
	cfg.PlainHTTP = true
	cfg.PlainFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	cfg.Linger = 500 * time.Millisecond
	cfg.FirstWait = 50 * time.Millisecond
	cfg.MeasureRoundTrips = false // most tests expect exact frames
	d := Deps{
		Router: w.Router, Auth: fakeAuth{}, Policy: entrancetest.Policy, Handler: http.HandlerFunc(entrancetest.EchoBody),
		Recorder: &w.recorder, Log: w.Logger(), Slots: overload.NewSlots(1, nil), Loops: w.Loops(),
	}
	for _, o := range options {
		o(&cfg, &d, w.Router)
	}
	var err error
	w.srv, err = New(cfg, d)
	testenv.Check(t, err)
	w.Start(w.srv)
	return w
}

func withEcho(_ *Config, _ *Deps, rt *fakeRouter) { rt.OnDown = entrancetest.Echo }

func withRoutes(_ *Config, d *Deps, _ *fakeRouter) { d.Route = entrancetest.Routes() }

// awaitSession returns the next session once the server has registered its client, which happens after Router.Join has returned.
func (w *fixture) awaitSession() *fakeSession {
	w.T.Helper()
	s := testenv.Receive(w.T, w.Router.Sessions, "no client has joined")
	if c, ok := s.Out.(*client); ok { // the others are HTTP requests, and upgrades that the backend has yet to accept
		testenv.WaitFor(w.T, "the server has registered the client", func() bool { return c.isRegistered() || chans.IsClosed(s.Gone) })
	}
	return s
}

func (c *client) isRegistered() bool {
	c.srv.wheel.mu.Lock()
	defer c.srv.wheel.mu.Unlock()
	return c.wheelIndex >= 0
}

// wsConn is a minimal WebSocket client that can send invalid frames.
type wsConn struct {
	t testing.TB
	net.Conn
	br *bufio.Reader
}

// requestUpgrade sends a WebSocket upgrade request and returns the response's status line and headers.
func (w *fixture) requestUpgrade(c net.Conn, path string, headers ...string) (*wsConn, string) {
	w.T.Helper()
	ws := &wsConn{w.T, c, bufio.NewReader(c)}
	_, _ = fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n%s\r\n", path, strings.Join(headers, ""))
	return ws, ws.readResponseHead()
}

func (c *wsConn) readResponseHead() string {
	c.t.Helper()
	var lines []string
	for {
		line, err := c.br.ReadString('\n')
		if err != nil {
			c.t.Fatalf("no answer to the upgrade: %v, after %q", err, lines)
		}
		if line = strings.TrimRight(line, "\r\n"); line == "" {
			return strings.Join(lines, "\n")
		}
		lines = append(lines, line)
	}
}

func (w *fixture) dial(path string, headers ...string) *wsConn {
	w.T.Helper()
	c, status := w.requestUpgrade(w.DialRaw(w.HTTP), path, headers...)
	if !strings.HasPrefix(status, "HTTP/1.1 101") {
		w.T.Fatalf("%s: %s", path, status)
	}
	return c
}

// appendMasked appends a masked WebSocket frame. first is the header byte with the FIN bit and the opcode.
func appendMasked(dst []byte, first byte, payload []byte) []byte {
	dst = append(dst, first)
	switch n := len(payload); {
	case n < 126:
		dst = append(dst, 0x80|byte(n))
	case n < 1<<16:
		dst = binary.BigEndian.AppendUint16(append(dst, 0x80|126), uint16(n))
	default:
		dst = binary.BigEndian.AppendUint64(append(dst, 0x80|127), uint64(n))
	}
	mask := [4]byte{1, 2, 3, 4}
	dst = append(dst, mask[:]...)
	for i, b := range payload {
		dst = append(dst, b^mask[i%4])
	}
	return dst
}

func (c *wsConn) send(first byte, payload string) {
	c.t.Helper()
	if _, err := c.Write(appendMasked(nil, first, []byte(payload))); err != nil {
		c.t.Fatal(err)
	}
}

func (c *wsConn) readFrame() (first byte, payload string) {
	c.t.Helper()
	first, payload, err := c.tryReadFrame()
	if err != nil {
		c.t.Fatalf("read frame: %v", err)
	}
	return first, payload
}

func (c *wsConn) tryReadFrame() (first byte, payload string, err error) {
	var h [2]byte
	if _, err = io.ReadFull(c.br, h[:]); err != nil {
		return 0, "", err
	}
	n := uint64(h[1])
	switch n {
	case 126:
		var b [2]byte
		_, err = io.ReadFull(c.br, b[:])
		n = uint64(binary.BigEndian.Uint16(b[:]))
	case 127:
		var b [8]byte
		_, err = io.ReadFull(c.br, b[:])
		n = binary.BigEndian.Uint64(b[:])
	}
	if err != nil || n > 32<<20 {
		return 0, "", fmt.Errorf("length %d: %w", n, err)
	}
	p := make([]byte, n)
	_, err = io.ReadFull(c.br, p)
	return h[0], string(p), err
}

func (c *wsConn) expect(first byte, payload string) {
	c.t.Helper()
	f, p := c.readFrame()
	if f != first || p != payload {
		c.t.Fatalf("got frame %#x %q, want %#x %q", f, p, first, payload)
	}
}

// expectClose expects a close frame with the given code, followed by EOF. It returns the close reason.
func (c *wsConn) expectClose(code wire.Code) (reason string) {
	c.t.Helper()
	first, p := c.readFrame()
	if first != 0x88 || len(p) < 3 {
		c.t.Fatalf("got frame %#x %q, want a close with a reason", first, p)
	}
	if got := wire.Code(binary.BigEndian.Uint16([]byte(p))); got != code {
		c.t.Fatalf("closed with %d %q, want %d", got, p[2:], code)
	}
	if _, _, err := c.tryReadFrame(); !errors.Is(err, io.EOF) {
		c.t.Fatalf("after the close frame came %v, want the end of the stream", err)
	}
	_ = c.Close()
	return p[2:]
}

// joinD connects a WebSocket client to the room "abc", using Hathora protocol revision D.
func (w *fixture) joinD(headers ...string) (*wsConn, *fakeSession) {
	w.T.Helper()
	c := w.connectD(headers...)
	return c, w.awaitSession()
}

// connectD is joinD without the wait for the router's session, which polls, and so may advance a fake clock.
func (w *fixture) connectD(headers ...string) *wsConn {
	w.T.Helper()
	c := w.dial("/connect/"+testApp.String(), headers...)
	c.send(0x82, `{"stateId":"abc","token":"`+goodToken+`"}`)
	c.expect(0x82, "")
	return c
}

// withLongLinger keeps a closing connection open until the client has closed its end.
func withLongLinger(c *Config, _ *Deps, _ *fakeRouter) { c.Linger = testTimeout }

func withTLS(secure *tls.Config) option {
	return func(_ *Config, d *Deps, _ *fakeRouter) { d.TLS = secure.Clone() }
}
