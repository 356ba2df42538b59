package server

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPlainFrom(t *testing.T) {
	inside := func(t *testing.T, list []string, addr string) bool {
		t.Helper()
		prefixes, err := parseNetworks("--plain-from", list)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range prefixes {
			if p.Contains(netip.MustParseAddr(addr)) {
				return true
			}
		}
		return false
	}
	for _, tc := range []struct {
		list []string
		addr string
		want bool
	}{
		{[]string{"private"}, "127.0.0.1", true},
		{[]string{"private"}, "10.2.3.4", true},
		{[]string{"private"}, "203.0.113.1", false},
		{[]string{"private"}, "fd00::1", true},
		{[]string{"none"}, "127.0.0.1", false},
		{[]string{"all"}, "203.0.113.1", true},
		{[]string{"all"}, "2001:db8::1", true},
		{[]string{"none", "203.0.113.9/24"}, "203.0.113.1", true},
	} {
		if got := inside(t, tc.list, tc.addr); got != tc.want {
			t.Errorf("%v has %s: %v", tc.list, tc.addr, got)
		}
	}
}

func TestSecretFilesMustBePrivate(t *testing.T) {
	for _, mode := range []os.FileMode{0o644, 0o640, 0o604, 0o660} {
		if _, err := ReadSecret("--admin-token-file", writeFile(t, "token", "secret-secret-secret", mode)); err == nil || !strings.Contains(err.Error(), "chmod 600") {
			t.Errorf("mode %o: %v", mode, err)
		}
	}
	for _, mode := range []os.FileMode{0o600, 0o400} {
		if s, err := ReadSecret("--x", writeFile(t, "token", " secret-secret-secret\n", mode)); err != nil || s != "secret-secret-secret" {
			t.Errorf("mode %o: %d bytes, %v", mode, len(s), err)
		}
	}
	for name, text := range map[string]string{"empty": " \n", "huge": strings.Repeat("x", 1<<20+1)} {
		if _, err := ReadSecret("--x", writeFile(t, "token", text, 0o600)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if _, err := ReadSecret("--x", t.TempDir()); err == nil {
		t.Error("accepted a directory")
	}
	if _, err := ReadSecret("--x", "/nowhere/at/all"); err == nil || !strings.Contains(err.Error(), "--x") {
		t.Errorf("a missing file: %v", err)
	}
}

func TestJoinAddressesHaveAPort(t *testing.T) {
	s := Config{Join: []string{"10.0.0.1", "edge-2.example.com:79", "fd00::1", "[fd00::1]:80", "127.0.0.1:7947", "[fd00::2]", "[fe80::1%eth0]"}}
	want := []string{"10.0.0.1:7947", "edge-2.example.com:79", "[fd00::1]:7947", "[fd00::1]:80", "127.0.0.1:7947", "[fd00::2]:7947", "[fe80::1%eth0]:7947"}
	if _, got, err := s.parseJoin(); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestIPv6AddressesMayHaveBrackets(t *testing.T) {
	for _, text := range []string{"fd00::2", "[fd00::2]"} {
		s := Config{PublicAddr: []string{text}}
		if _, v6, err := s.publicAddrs(""); err != nil || v6.String() != "fd00::2" {
			t.Errorf("--public-addr %s is %v: %v", text, v6, err)
		}
		if got := s.regionURL(true, "10.0.0.1:7947", "443"); got != "https://[fd00::2]:443" {
			t.Errorf("--public-addr %s gives the URL %s", text, got)
		}
		if hosts, err := (listenFlag{addr: ":80"}).hosts([]string{text}); err != nil || hosts[0].host != "fd00::2" {
			t.Errorf("--bind-addr %s is %v: %v", text, hosts, err)
		}
	}
	for _, text := range []string{"[fd00::2", "[fd00::2]:", "[[fd00::2]]", "[example.com]", "[::]", "[::%lo]"} {
		s := loopbackConfig()
		s.AdvertiseAddr = text
		if s.checkCluster() == nil {
			t.Errorf("--advertise-addr %s is accepted", text)
		}
	}
}

func TestZoneOfTheNodesAddressIsNotPublished(t *testing.T) {
	const bound = "[fe80::1%eth0]:7947"
	var s Config
	if _, v6, err := s.publicAddrs(bound); err != nil || v6.String() != "fe80::1" {
		t.Errorf("the public address is %v: %v", v6, err)
	}
	if got := s.regionURL(false, bound, "80"); got != "http://[fe80::1]:80" {
		t.Errorf("the URL is %s", got)
	}
}

func TestPreferredAddr(t *testing.T) {
	for _, tc := range []struct{ have, want string }{
		{"127.0.0.1 ::1 10.0.0.7 192.168.1.1", "10.0.0.7"},
		{"127.0.0.1 203.0.113.5 2001:db8::1", "203.0.113.5"},
		{"127.0.0.1 203.0.113.5 fd00::1", "fd00::1"},
		{"127.0.0.1 fe80::1", "127.0.0.1"},
		{"::1 fe80::1", "::1"},
	} {
		var list []netip.Addr
		for _, text := range strings.Fields(tc.have) {
			list = append(list, netip.MustParseAddr(text))
		}
		if got := preferredAddr(list).String(); got != tc.want {
			t.Errorf("of %s: %s, want %s", tc.have, got, tc.want)
		}
		if got, want := dialableAddr("[::]:7946", list), netip.AddrPortFrom(netip.MustParseAddr(tc.want), 7946).String(); got != want {
			t.Errorf("bound on all of %s: %s, want %s", tc.have, got, want)
		}
		if got := dialableAddr("10.9.9.9:7946", list); got != "10.9.9.9:7946" {
			t.Errorf("bound on one: %s", got)
		}
	}
}

func TestAdvertisedAddresses(t *testing.T) {
	s := loopbackConfig()
	const boundGossip, boundNode, gossipPort, nodePort = "127.0.0.1:1000", "127.0.0.1:2000", "1000", "2000"
	for _, tc := range []struct{ flag, gossip, node string }{
		{"", boundGossip, boundNode},
		{"192.0.2.7", "192.0.2.7:" + gossipPort, "192.0.2.7:" + nodePort},
		{"192.0.2.7:9000", "192.0.2.7:9000", "192.0.2.7:9001"},
		{"2001:db8::7", "[2001:db8::7]:" + gossipPort, "[2001:db8::7]:" + nodePort},
		{"[2001:db8::7]", "[2001:db8::7]:" + gossipPort, "[2001:db8::7]:" + nodePort},
		{"[2001:db8::7]:9000", "[2001:db8::7]:9000", "[2001:db8::7]:9001"},
		{"localhost:9000", "127.0.0.1:9000", "127.0.0.1:9001"},
	} {
		s.AdvertiseAddr = tc.flag
		if err := s.checkCluster(); err != nil {
			t.Errorf("%s: %v", tc.flag, err)
		}
		gossip, node, err := s.advertisedAddrs(t.Context(), boundGossip, boundNode)
		if err != nil || gossip != tc.gossip || node != tc.node {
			t.Errorf("%q: %s %s %v, want %s %s", tc.flag, gossip, node, err, tc.gossip, tc.node)
		}
	}
}

func TestConnLimit(t *testing.T) {
	for text, want := range map[string]int{"half": 500, "0": 0, "20000": 20000} {
		var s ConnLimit
		if err := s.UnmarshalText([]byte(text)); err != nil || s.resolve(1000) != want {
			t.Errorf("%s: %v of 1000 is %d, %v", text, s, s.resolve(1000), err)
		}
	}
	for _, text := range []string{"", "-1", "quarter", "1.5", "99999999999"} {
		var s ConnLimit
		if err := s.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q was accepted as %v", text, s)
		}
	}
}

func TestDurationAndSize(t *testing.T) {
	for text, want := range map[string]time.Duration{"0": 0, "500ms": 500 * time.Millisecond, "30s": 30 * time.Second, "365d": 365 * 24 * time.Hour, "1h30m": 90 * time.Minute} {
		var s Duration
		if err := s.UnmarshalText([]byte(text)); err != nil || s.Duration() != want {
			t.Errorf("%s: %v, %v", text, s.Duration(), err)
		}
		var back Duration
		if err := back.UnmarshalText([]byte(s.String())); err != nil || back != s {
			t.Errorf("%s prints as %s, which reads as %v, %v", text, s, back, err)
		}
	}
	for _, text := range []string{"", "5", "-1s", "1w", "d", "1.5d", "99999d", "-1d", "40000h0m0.1x", "1000000h"} {
		var s Duration
		if err := s.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q was accepted as %v", text, s)
		}
	}
	for text, want := range map[string]Size{"0": 0, "17": 17, "17B": 17, "64KiB": 64 << 10, "1MiB": 1 << 20, "1GiB": 1 << 30} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err != nil || s != want {
			t.Errorf("%s: %v, %v", text, s, err)
		}
		var back Size
		if err := back.UnmarshalText([]byte(s.String())); err != nil || back != s {
			t.Errorf("%s prints as %s", text, s)
		}
	}
	for text, want := range map[string]Size{"512Mi": 512 << 20, "1.5GiB": 3 << 29, " 2 gib ": 2 << 30, "4294967296": 4 << 30, "0.0001Ki": 1} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err != nil || s != want {
			t.Errorf("%q: %v, %v", text, s, err)
		}
	}
	for _, text := range []string{"", "x", "-1", "1MB", "512m", "1.5", "1,5GiB", "1e3", "9999999999999", "2000000000GiB"} {
		var s Size
		if err := s.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q was accepted as %v", text, s)
		}
	}
}

func writeFile(t *testing.T, name, text string, mode os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
	return path
}
