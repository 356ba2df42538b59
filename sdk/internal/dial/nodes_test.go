package dial

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/protocol/redial"
)

var (
	nodeA = netip.MustParseAddrPort("10.0.0.1:1")
	nodeB = netip.MustParseAddrPort("10.0.0.2:1")
	nodeC = netip.MustParseAddrPort("10.0.0.3:1")
)

// The outcomes of a dial, other than the time that it takes.
const (
	refuses      = time.Duration(-1)
	dropsPackets = time.Hour
)

type fakeEndpoint struct {
	at   netip.AddrPort
	open *atomic.Int64
}

func (e fakeEndpoint) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(e.at) }

func (e fakeEndpoint) Close() error {
	e.open.Add(-1)
	return nil
}

// newFakeDialer returns a dialer that has learned three nodes. The configured address leads to nodeA.
func newFakeDialer(t *testing.T, network map[netip.AddrPort]time.Duration) *Nodes[fakeEndpoint] {
	open := new(atomic.Int64)
	n := &Nodes[fakeEndpoint]{Connect: func(ctx context.Context, _ string, at netip.AddrPort) (fakeEndpoint, error) {
		if !at.IsValid() {
			at = nodeA
		}
		if network[at] == refuses || !chans.Sleep(ctx, network[at]) {
			return fakeEndpoint{}, errors.New("no connection")
		}
		open.Add(1)
		return fakeEndpoint{at, open}, nil
	}}
	n.Learn("name", []netip.AddrPort{nodeB, nodeC, nodeA})
	t.Cleanup(func() {
		if n.Stop(); open.Load() != 0 {
			t.Errorf("%d connections stay open", open.Load())
		}
	})
	return n
}

func TestDialerChoosesANode(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		a, b, c time.Duration
		avoid   []netip.AddrPort
		pause   time.Duration // between two dials
		want    netip.AddrPort
		within  time.Duration
	}{
		"the configured one, if it works":      {a: 100 * ms, want: nodeA, within: 100 * ms},
		"another after a crash":                {a: refuses, b: ms, c: ms, pause: 100 * ms, want: nodeB, within: 100 * ms},
		"another after a loss of power":        {a: dropsPackets, want: nodeB, within: headStart},
		"another after GoAway":                 {b: 400 * ms, c: refuses, avoid: []netip.AddrPort{nodeA}, want: nodeB, within: 400 * ms},
		"the second if the first is silent":    {a: dropsPackets, b: dropsPackets, want: nodeC, within: headStart + searchStagger},
		"a distant one":                        {a: refuses, b: time.Second, c: time.Second, avoid: []netip.AddrPort{nodeA}, pause: 100 * ms, want: nodeB, within: 1100 * ms},
		"another between long pauses":          {a: refuses, b: ms, c: ms, pause: redial.MaxDelay, want: nodeB, within: redial.MaxDelay + ms},
		"the avoided one if it is alone":       {b: refuses, c: refuses, avoid: []netip.AddrPort{nodeA}, want: nodeA},
		"the avoided one behind a firewall":    {b: dropsPackets, c: dropsPackets, avoid: []netip.AddrPort{nodeA}, want: nodeA, within: avoidWait},
		"the one that has refused it earliest": {b: ms, c: ms, avoid: []netip.AddrPort{nodeB, nodeC, nodeA, nodeB}, want: nodeC, within: ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, start := newFakeDialer(t, map[netip.AddrPort]time.Duration{nodeA: c.a, nodeB: c.b, nodeC: c.c}), time.Now()
				for _, addr := range c.avoid {
					n.Avoid(addr)
				}
				d := n.Dial(t.Context(), "name")
				for d.Err != nil && c.pause > 0 && time.Since(start) < time.Minute {
					time.Sleep(c.pause)
					d = n.Dial(t.Context(), "name")
				}
				if d.Discard(); d.Remote != c.want || time.Since(start) > c.within {
					t.Errorf("reached %v after %v (%v), want %v within %v", d.Remote, time.Since(start), d.Err, c.want, c.within)
				}
			})
		})
	}
}

func TestUnreachableNodesDoNotDelayAConfiguredAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, start := newFakeDialer(t, map[netip.AddrPort]time.Duration{nodeA: refuses, nodeB: dropsPackets, nodeC: dropsPackets}), time.Now()
		for range 3 {
			if d := n.Dial(t.Context(), "name"); d.Err == nil || time.Since(start) > 0 {
				t.Fatalf("got %v after %v, want an error at once", d.Err, time.Since(start))
			}
		}
	})
}
