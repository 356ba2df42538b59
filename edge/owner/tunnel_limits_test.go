package owner

import (
	"net/netip"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestLimitsOfASecondTunnel(t *testing.T) {
	far, other := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	loopback := netip.MustParseAddr("127.0.0.1")
	for name, c := range map[string]struct {
		app           byte // of the second tunnel; the first has 1
		isListed      bool
		first, second netip.Addr
		maxTunnels    int
		want          string
	}{
		"the same app":                     {1, true, far, other, 100, refusedQuota},
		"listed apps at one address":       {2, true, far, far, 2, ""},
		"unlisted apps at one address":     {2, false, far, far, 100, refusedQuota},
		"unlisted apps on loopback":        {2, false, loopback, loopback, 100, ""},
		"unlisted apps at two addresses":   {2, false, far, other, 100, ""},
		"unlisted apps get half of a node": {2, false, far, other, 2, refusedQuota},
	} {
		l := newTunnelLimits(&env.Config{TunnelsPerApp: 1, TunnelsPerAddr: 1, MaxTunnels: c.maxTunnels, ExemptLoopback: true})
		second := func() string { return l.within(wire.AppID{c.app}, c.isListed, c.second, func() string { return "" }) }
		if got := l.within(wire.AppID{1}, c.isListed, c.first, second); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
		if got := second(); got != "" {
			t.Errorf("%s: %q after the first tunnel has ended", name, got)
		}
	}
}
