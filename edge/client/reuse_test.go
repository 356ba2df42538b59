package client

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/network/forwarded"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// reuse returns c after it has carried two ordinary requests.
func (w *fixture) reuse(c net.Conn) net.Conn {
	w.T.Helper()
	w.Request(c)
	w.Request(c)
	return c
}

func upgradeRequest(path string, headers ...string) []byte {
	return fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: x\r\nUpgrade: WebSocket\r\nConnection: keep-alive, Upgrade\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n%s\r\n", path, strings.Join(headers, ""))
}

// Rule web.1: Any request of a connection can upgrade to a WebSocket, with the address and limits of that request.
//
// Each client sends its frames in the same write as the upgrade. They exceed the read buffer of the HTTP server.
func TestEveryRouteUpgradesOnAReusedConnection(t *testing.T) {
	secure, roots := testnet.TLS()
	w := newFixture(t, withLoadBalancer, withTLS(secure), func(c *Config, _ *Deps, _ *fakeRouter) { c.PathPrefix = "/edge" })
	app, message := testApp.String(), strings.Repeat("m", 9000)
	data := appendMasked(nil, 0x81, []byte(message))
	native := connectFrame(0, wire.ConnectBody{Room: []byte("abc"), Token: []byte(goodToken)})
	native = wire.AppendFrame(native, &wire.Frame{Type: wire.Data, Seq: 1, Payload: []byte(message)})
	for name, route := range map[string]struct {
		path, header string
		frames       []byte
	}{
		"revision A": {"/" + app, "", append(appendMasked(appendMasked(nil, 0x81, []byte(goodToken)), 0x81, []byte("abc")), data...)},
		"revision D": {"/connect/" + app, "", append(appendMasked(nil, 0x82, []byte(`{"stateId":"abc","token":"`+goodToken+`"}`)), data...)},
		"revision E": {"/abc?token=" + goodToken, "", data},
		"agent":      {"/agent/abc?token=" + goodToken, "", data},
		"native":     {"/connect/" + app, "Sec-WebSocket-Protocol: trunkline.v1\r\n", appendMasked(nil, 0x82, native)},
	} {
		for _, prefix := range []string{"", "/edge"} {
			for _, secure := range []bool{false, true} {
				c := w.dialViaProxy(w.HTTP, "192.0.2.1")
				if secure {
					c = tls.Client(c, &tls.Config{RootCAs: roots, ServerName: "example.com"})
				}
				_, _ = w.reuse(c).Write(append(upgradeRequest(prefix+route.path, route.header), route.frames...))
				if head := (&wsConn{t, c, bufio.NewReader(c)}).readResponseHead(); !strings.HasPrefix(head, "HTTP/1.1 101") {
					t.Fatalf("%s under %q, TLS %t: %s", name, prefix, secure, head)
				}
				if s := w.awaitSession(); s.NextMessage(t) != message || s.Join.Addr.String() != "192.0.2.1" {
					t.Errorf("%s under %q, TLS %t: wrong message, or wrong address %v", name, prefix, secure, s.Join.Addr)
				}
				_ = c.Close()
			}
		}
	}
	testenv.WaitFor(t, "the HTTP server has let go of all connections", func() bool {
		stacks := make([]byte, 1<<20)
		return !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("net/http.(*conn).serve"))
	})
}

func TestReusedConnectionCountsOnceAgainstItsAddress(t *testing.T) {
	w := newFixture(t, func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerIP = 1 })
	if _, head := w.requestUpgrade(w.reuse(w.DialRaw(w.HTTP)), "/agent/abc?token="+goodToken); !strings.HasPrefix(head, "HTTP/1.1 101") {
		t.Fatal(head)
	}
	if b, _ := io.ReadAll(w.DialRaw(w.HTTP)); !strings.HasPrefix(string(b), "HTTP/1.1 429") {
		t.Errorf("the second connection received %q", b)
	}
}

func withHTTPProxy(c *Config, d *Deps, r *fakeRouter) {
	withLoadBalancer(c, d, r)
	c.ProxyHTTP = false
}

// Proves rule web.1.
func TestPooledConnectionCarriesManyUsers(t *testing.T) {
	w := newFixture(t, withHTTPProxy, withAddressEcho, func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerIP = 1 })
	from := func(addr string) string { return "X-Forwarded-For: " + addr + "\r\n" }
	for _, c := range []struct{ addr, want string }{{"192.0.2.9", "101"}, {"192.0.2.8", "101"}, {"192.0.2.9", "429"}} {
		conn := w.DialRaw(w.HTTP)
		for _, earlier := range []string{"192.0.2.9", "192.0.2.1"} {
			if got := w.Request(conn, from(earlier)); got != earlier+":0" {
				t.Errorf("a request of %s came from %s", earlier, got)
			}
		}
		if _, head := w.requestUpgrade(conn, "/agent/abc?token="+goodToken, from(c.addr)); !strings.HasPrefix(head, "HTTP/1.1 "+c.want) {
			t.Fatalf("%s: %s, want %s", c.addr, head, c.want)
		}
		if c.want == "101" && w.awaitSession().Join.Addr.String() != c.addr {
			t.Errorf("the session of %s has another address", c.addr)
		}
	}
}

func TestOnlyTrustedProxiesReportTheOrigin(t *testing.T) {
	echo := func(_ *Config, d *Deps, _ *fakeRouter) {
		d.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, forwarded.OriginOf(r).Scheme) })
	}
	const header = "X-Forwarded-Proto: https\r\n"
	if w := newFixture(t, echo); w.Request(w.DialRaw(w.HTTP), header) != "" {
		t.Error("the header of a client was used")
	}
	if w := newFixture(t, echo, withHTTPProxy); w.Request(w.DialRaw(w.HTTP), header) != "https" {
		t.Error("the header of a proxy was ignored")
	}
	if w := newFixture(t, echo, withLoadBalancer); w.Request(w.dialViaProxy(w.HTTP, "192.0.2.1"), header) != "https" {
		t.Error("the header was ignored after a PROXY header")
	}
}

func TestTimeoutsOfReusedConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for want, w := range map[time.Duration]*fixture{request.IdleTimeout: newFixture(t), request.ProxyIdleTimeout: newFixture(t, withHTTPProxy)} {
			c := w.reuse(w.DialRaw(w.HTTP))
			_ = c.SetDeadline(time.Time{})
			time.Sleep(want - time.Second)
			ws, _ := w.requestUpgrade(c, "/connect/"+testApp.String())
			start := time.Now()
			if ws.expectClose(wire.CodeGoingAway); time.Since(start) != entrance.HandshakeTimeout {
				t.Errorf("a silent WebSocket was closed after %v", time.Since(start))
			}

			c, start = w.reuse(w.DialRaw(w.HTTP)), time.Now()
			_ = c.SetDeadline(time.Time{})
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || time.Since(start) != want {
				t.Errorf("an idle connection ended with %v after %v, want %v", err, time.Since(start), want)
			}
		}
	})
}

func TestLaterUpgradeWithABodyIsRejected(t *testing.T) {
	w := newFixture(t)
	for _, header := range []string{"Content-Length: 5\r\n", "Transfer-Encoding: chunked\r\n"} {
		if _, head := w.requestUpgrade(w.reuse(w.DialRaw(w.HTTP)), "/connect/"+testApp.String(), header); !strings.HasPrefix(head, "HTTP/1.1 400") {
			t.Errorf("%q: %s", header, head)
		}
	}
}

func TestOutdatedKeysDoNotRejectAURLToken(t *testing.T) {
	w := newFixture(t, func(_ *Config, d *Deps, _ *fakeRouter) { d.Auth = outdatedAuth{} })
	if _, head := w.requestUpgrade(w.DialRaw(w.HTTP), "/abc?token="+goodToken); !strings.HasPrefix(head, "HTTP/1.1 503") {
		t.Error(head)
	}
}
