package client

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

const offersTunnel = "Sec-WebSocket-Protocol: other, " + wire.TunnelSubprotocol + "\r\n"

// fakeTunnels accepts no tunnel if it is nil.
type fakeTunnels chan net.Conn

func (f fakeTunnels) AcceptsTunnel(net.Addr) bool { return f != nil }
func (f fakeTunnels) AdoptTunnel(nc net.Conn)     { f <- nc }

func withTunnels(tunnels Tunnels, plainFrom string) option {
	return func(c *Config, d *Deps, _ *fakeRouter) {
		d.Tunnels, c.PlainFrom = tunnels, []netip.Prefix{netip.MustParsePrefix(plainFrom)}
		c.PathPrefix, c.ProxyFrom, c.ProxyHTTP = "/edge", []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}, false
	}
}

// Proves rule web.16.
func TestATunnelLeavesTheClientPortWithItsRealAddress(t *testing.T) {
	tunnels := make(fakeTunnels, 1)
	w := newFixture(t, withTunnels(tunnels, "127.0.0.0/8"), func(c *Config, _ *Deps, _ *fakeRouter) { c.ConnsPerIP = 1 })
	for _, path := range []string{"/tunnel/v1", "/edge/tunnel/v1"} {
		c := w.dial(path, offersTunnel, "X-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: https\r\n")
		nc := testenv.Receive(t, tunnels, "the tunnel")
		defer nc.Close()
		testenv.WaitFor(t, "the tunnel to stop counting as a client", func() bool {
			open, _, _ := w.srv.conns.counts()
			return open == 0
		})
		c.send(0x82, "hello")
		got := make([]byte, 5)
		if _, err := io.ReadFull(nc, got); string(got) != "hello" || nc.RemoteAddr().String() != "192.0.2.7:0" {
			t.Errorf("read %q from %v: %v", got, nc.RemoteAddr(), err)
		}
	}
}

func TestTunnelsAreRefusedBeforeTheUpgrade(t *testing.T) {
	open := make(fakeTunnels, 1)
	for name, c := range map[string]struct {
		tunnels                  Tunnels
		plainFrom, headers, want string
	}{
		"disabled":            {nil, "127.0.0.0/8", offersTunnel, "403"},
		"browser":             {open, "127.0.0.0/8", offersTunnel + "Origin: null\r\n", "403"},
		"no subprotocol":      {open, "127.0.0.0/8", "", "400"},
		"no TLS":              {open, "10.0.0.0/8", offersTunnel + "X-Forwarded-For: 10.0.0.1\r\nX-Forwarded-Proto: https\r\n", "400"},
		"no TLS to the proxy": {open, "127.0.0.0/8", offersTunnel + "X-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: http\r\n", "400"},
		"draining":            {fakeTunnels(nil), "127.0.0.0/8", offersTunnel, "503"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t, withTunnels(c.tunnels, c.plainFrom))
			if _, head := w.requestUpgrade(w.DialRaw(w.HTTP), wire.TunnelPath, c.headers); !strings.HasPrefix(head, "HTTP/1.1 "+c.want) {
				t.Errorf("got %s, want %s", head, c.want)
			}
		})
	}
}

func TestAnAppsOwnHostHasNoTunnels(t *testing.T) {
	w := newFixture(t, withTunnels(make(fakeTunnels, 1), "127.0.0.0/8"), func(_ *Config, d *Deps, _ *fakeRouter) {
		d.Route = func(_, _, _ string) *hostroute.Route { return new(hostroute.Route) }
	})
	if _, head := w.requestUpgrade(w.DialRaw(w.HTTP), wire.TunnelPath, offersTunnel); !strings.HasPrefix(head, "HTTP/1.1 404") {
		t.Errorf("got %s, want 404 from a route without a room", head)
	}
}
