package ratelimit

import (
	"net"
	"net/netip"
	"testing"
)

func TestLinkLocalPeerIsInItsNetwork(t *testing.T) {
	peer := Addr(&net.TCPAddr{IP: net.ParseIP("fe80::1"), Zone: "eth0"})
	if !Contains([]netip.Prefix{netip.MustParsePrefix("fe80::/10")}, peer) {
		t.Errorf("%s is not in fe80::/10", peer)
	}
}
