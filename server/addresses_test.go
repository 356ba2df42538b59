package server

import (
	"net/netip"
	"strings"
	"testing"
)

func TestDetectedAddressIsOneThatPeersCanReach(t *testing.T) {
	for _, tc := range []struct{ interfaces, reached, want string }{
		{"eth0=203.0.113.2 docker0=172.17.0.1", "", "203.0.113.2"},
		{"br-0123456789ab=172.18.0.1 virbr0=192.168.122.1 eth0=10.0.0.2", "", "10.0.0.2"},
		{"eth0=203.0.113.2 br-lan=10.0.0.2", "", "10.0.0.2"},
		{"lo=127.0.0.1 docker0=172.17.0.1", "", "172.17.0.1"},
		{"eth0=203.0.113.2 wg0=10.8.0.2", "", "10.8.0.2"},
		{"eth0=203.0.113.2 wg0=10.8.0.2", "203.0.113.2:7947", "203.0.113.2"},
		{"eth0=203.0.113.2 docker0=172.17.0.1", "172.17.0.1:7947", "172.17.0.1"},
		{"eth0=10.0.0.3", "10.0.0.2:7947", "10.0.0.3"},
		{"lo=127.0.0.1 eth0=10.0.0.2", "127.0.0.1:7947", "10.0.0.2"},
	} {
		var interfaces []interfaceAddr
		for text := range strings.FieldsSeq(tc.interfaces) {
			name, addr, _ := strings.Cut(text, "=")
			interfaces = append(interfaces, interfaceAddr{name, netip.MustParseAddr(addr)})
		}
		if got := preferredAddr(advertisableAddrs(interfaces, tc.reached)).String(); got != tc.want {
			t.Errorf("%s, reached at %q: got %s, want %s", tc.interfaces, tc.reached, got, tc.want)
		}
	}
}

func TestRegionURL(t *testing.T) {
	for want, s := range map[string]*Config{
		"https://10.0.0.1:443":             {},
		"https://[2001:db8::1]:443":        {PublicAddr: []string{"2001:db8::1"}},
		"https://eu.play.example.com:443":  {DNSZone: "Play.example.com.", PublicAddr: []string{"192.0.2.1"}},
		"https://eu.play.example.com:8443": {DNSZone: "play.example.com", PublicURL: "https://play.example.com:8443"},
		"https://fra.example.com":          {DNSZone: "play.example.com", PublicURL: "https://fra.example.com"},
	} {
		s.Region = "eu"
		if got := s.regionURL(true, "10.0.0.1:7947", "443"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
