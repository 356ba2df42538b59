package client

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// withLoadBalancer trusts loopback as a load balancer and requires PROXY headers.
func withLoadBalancer(c *Config, _ *Deps, _ *fakeRouter) {
	c.ProxyFrom, c.ProxyHTTP, c.ProxyTCP = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, true, true
}

// withAddressEcho installs a handler that responds with the client's address.
func withAddressEcho(_ *Config, d *Deps, _ *fakeRouter) {
	d.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.RemoteAddr) })
}

// dialViaProxy opens a connection and sends a PROXY header with the given client address.
func (w *fixture) dialViaProxy(to net.Addr, client string) net.Conn {
	c := w.DialRaw(to)
	_, _ = fmt.Fprintf(c, "PROXY TCP4 %s 10.0.0.1 4096 443\r\n", client)
	return c
}

const plainRequest = "GET /status HTTP/1.1\r\nHost: x\r\nConnection: close\r\n%s\r\n"

func TestClientBehindALoadBalancer(t *testing.T) {
	w := newFixture(t, withLoadBalancer, withAddressEcho, func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerIP = 1 })
	join := connectFrame(0, wire.ConnectBody{Room: []byte("abc"), Token: []byte(goodToken)})
	c := w.DialRaw(w.TCP)
	_, _ = io.WriteString(c, proxyHeaderIPv4[:20]) // splits the header across two writes
	_, _ = io.WriteString(c, proxyHeaderIPv4[20:]+string(join))
	if s := w.awaitSession(); s.Join.Addr.String() != "192.0.2.1" {
		t.Errorf("unexpected session address %v", s.Join.Addr)
	}

	again := w.dialViaProxy(w.TCP, "192.0.2.1")
	_, _ = again.Write(join)
	if b, _ := io.ReadAll(again); len(b) != 0 {
		t.Errorf("the second connection of the address got %q", b)
	}

	ws, status := w.requestUpgrade(w.dialViaProxy(w.HTTP, "192.0.2.2"), "/connect/"+testApp.String())
	if !strings.HasPrefix(status, "HTTP/1.1 101") {
		t.Fatal(status)
	}
	ws.send(0x82, `{"stateId":"abc","token":"`+goodToken+`"}`)
	if s := w.awaitSession(); s.Join.Addr.String() != "192.0.2.2" {
		t.Errorf("unexpected session address %v", s.Join.Addr)
	}

	// The load balancer only adds the PROXY header, so X-Forwarded-For comes from the client and is untrusted.
	web := w.dialViaProxy(w.HTTP, "192.0.2.3")
	_, _ = fmt.Fprintf(web, plainRequest, "X-Forwarded-For: 198.51.100.7\r\n")
	if b, _ := io.ReadAll(web); !strings.HasSuffix(string(b), "192.0.2.3:0") {
		t.Errorf("the HTTP server answered %q", b)
	}
}

func TestTLSBehindALoadBalancer(t *testing.T) {
	secure, roots := testnet.TLS()
	w := newFixture(t, withLoadBalancer, withTLS(secure))
	for name, port := range map[string]net.Addr{"192.0.2.1": w.TCP, "192.0.2.2": w.HTTP} {
		c := tls.Client(w.dialViaProxy(port, name), &tls.Config{RootCAs: roots, ServerName: "example.com"})
		if err := c.Handshake(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLoadBalancerWithoutAProxyHeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := newFixture(t, withLoadBalancer)
		for i, c := range []struct {
			to   net.Addr
			sent string
		}{
			{w.TCP, string(connectFrame(0, wire.ConnectBody{Room: []byte("abc"), Token: []byte(goodToken)}))},
			{w.HTTP, fmt.Sprintf(plainRequest, "")},
			{w.HTTP, "PROXY TCP4 192.0.2.1"}, // the header is incomplete, so the handshake times out
			{w.TCP, "PROXY TCP4 garbage garbage 1 2\r\n"},
		} {
			conn := w.DialRaw(c.to)
			_, _ = io.WriteString(conn, c.sent)
			if b, _ := io.ReadAll(conn); len(b) != 0 {
				t.Errorf("%q was answered with %q", c.sent, b)
			}
			testenv.WaitFor(t, "the metric is updated", func() bool {
				return w.Metric("client_handshake_failed_total", "reason", "no_proxy_header") == float64(i+1)
			})
		}
	})
}

func TestUntrustedProxyHeaderIsRejected(t *testing.T) {
	w := newFixture(t, withLoadBalancer, func(c *Config, _ *Deps, _ *fakeRouter) {
		c.ProxyFrom = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	})
	for i, header := range []string{"PROXY TCP4 192.0.2.1 10.0.0.1 4096 443\r\n", proxyHeaderIPv4} {
		for port, want := range map[net.Addr]string{w.TCP: "", w.HTTP: "HTTP/1.1 400 "} {
			c := w.DialRaw(port)
			_, _ = io.WriteString(c, header)
			if b, _ := io.ReadAll(c); !strings.HasPrefix(string(b), want) || want == "" && len(b) > 0 {
				t.Errorf("%q was answered with %q", header, b)
			}
		}
		testenv.WaitFor(t, "both are counted", func() bool {
			return w.Metric("client_handshake_failed_total", "reason", "proxy_header") == float64(2*i+2)
		})
	}
}

func TestClientBehindAnHTTPProxy(t *testing.T) {
	w := newFixture(t, withLoadBalancer, withAddressEcho, func(c *Config, _ *Deps, _ *fakeRouter) { c.ProxyHTTP, c.ConnsPerIP = false, 1 })
	for _, client := range []string{"192.0.2.1", "192.0.2.2"} {
		if _, s := w.joinD("X-Forwarded-For: 198.51.100.7, " + client + "\r\n"); s.Join.Addr.String() != client {
			t.Errorf("a session of %v, want %s", s.Join.Addr, client)
		}
	}
	if _, status := w.requestUpgrade(w.DialRaw(w.HTTP), "/connect/"+testApp.String(), "Forwarded: for=192.0.2.1\r\n"); !strings.HasPrefix(status, "HTTP/1.1 429") {
		t.Errorf("the second connection of a client: %s", status)
	}
}
