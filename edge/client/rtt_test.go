package client

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// recordRTTs installs an OnRTT hook that sends each reported address on the given channel.
func recordRTTs(clients chan netip.Addr) option {
	return func(_ *Config, d *Deps, _ *fakeRouter) {
		d.OnRTT = func(client netip.Addr, rtt time.Duration) {
			if rtt > 0 {
				clients <- client
			}
		}
	}
}

// connectToBothPorts opens a session, sends an HTTP request, and waits until the server has handled both.
func (w *fixture) connectToBothPorts(dial func(net.Addr) net.Conn) {
	c := dial(w.TCP)
	_, _ = c.Write(connectFrame(0, wire.ConnectBody{Room: []byte("abc"), Token: []byte(goodToken)}))
	_, _ = c.Write(wire.AppendFrame(nil, &wire.Frame{Type: wire.Data, Seq: 1, Payload: []byte("hello")}))
	w.awaitSession().NextMessage(w.T)
	web := dial(w.HTTP)
	_, _ = fmt.Fprintf(web, plainRequest, "")
	_, _ = io.ReadAll(web)
}

func TestRTTIsReportedPerConnection(t *testing.T) {
	clients := make(chan netip.Addr, 10)
	w := newFixture(t, recordRTTs(clients))
	w.connectToBothPorts(w.DialRaw)
	if len(clients) != 2 || !(<-clients).IsLoopback() {
		t.Errorf("%d more round trips were reported, want that of the session and that of the request", len(clients))
	}
}

func TestTheRoundTripToAProxyIsNotThatOfAClient(t *testing.T) {
	clients := make(chan netip.Addr, 10)
	w := newFixture(t, recordRTTs(clients), withLoadBalancer)
	w.connectToBothPorts(func(to net.Addr) net.Conn { return w.dialViaProxy(to, "192.0.2.1") })
	if len(clients) > 0 {
		t.Errorf("a round trip to %v was reported", <-clients)
	}
}

func TestHathoraClientsMeasureByEchoes(t *testing.T) {
	clients := make(chan netip.Addr, 10)
	w := newFixture(t, recordRTTs(clients))
	c := w.dial("/ws")
	for _, text := range []string{"PING", ""} {
		c.send(0x81, text)
		c.expect(0x81, text)
		c.send(0x82, text)
		c.expect(0x82, text)
	}
	if len(clients) != 1 {
		t.Errorf("%d round trips were reported", len(clients))
	}
	c.send(0x88, "")
	c.expectClose(1000)
}
