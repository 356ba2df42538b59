package entrance

import (
	"log/slog"
	"net/netip"
	"testing"
)

func TestOnlyAProxyReportsItsClient(t *testing.T) {
	proxy, stranger, client := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	a := NewAddresses(AddressConfig{ProxyFrom: []netip.Prefix{netip.PrefixFrom(proxy, 32)}}, slog.New(slog.DiscardHandler))
	for source, want := range map[netip.Addr]netip.Addr{proxy: client, stranger: stranger} {
		if got := a.Client(source, []string{client.String()}, nil); got != want {
			t.Errorf("from %v: got %v", source, got)
		}
	}
}

func TestExemptAddressesNeedNoPlace(t *testing.T) {
	a := NewAddresses(AddressConfig{ConnsPerIP: 1, ExemptLoopback: true}, slog.New(slog.DiscardHandler))
	for addr, isExempt := range map[netip.Addr]bool{{}: true, netip.IPv6Loopback(): true, netip.MustParseAddr("192.0.2.1"): false} {
		first := a.Acquire(addr)
		second := a.Acquire(addr)
		a.Release(addr)
		if !first || second != isExempt || a.Len() != 0 {
			t.Errorf("%v: got the places %v and %v, and %d remain", addr, first, second, a.Len())
		}
	}
}
