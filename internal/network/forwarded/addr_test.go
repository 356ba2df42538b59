package forwarded

import (
	"net/http"
	"net/netip"
	"path"
	"strings"
	"testing"
)

func TestForwardedClient(t *testing.T) {
	proxies := netip.MustParsePrefix("10.0.0.0/8")
	for name, c := range map[string]struct {
		from      string
		x, header []string
		want      string
	}{
		"no header":                 {"10.0.0.1", nil, nil, "10.0.0.1"},
		"one proxy":                 {"10.0.0.1", []string{"192.0.2.1"}, nil, "192.0.2.1"},
		"two proxies":               {"10.0.0.1", []string{"192.0.2.1, 10.0.0.2"}, nil, "192.0.2.1"},
		"two lines":                 {"10.0.0.1", []string{"192.0.2.1", "10.0.0.2"}, nil, "192.0.2.1"},
		"forged by the client":      {"10.0.0.1", []string{"198.51.100.7, 192.0.2.1"}, nil, "192.0.2.1"},
		"forged without a proxy":    {"192.0.2.1", []string{"198.51.100.7"}, []string{"for=198.51.100.7"}, "192.0.2.1"},
		"with a port":               {"10.0.0.1", []string{"192.0.2.1:4096"}, nil, "192.0.2.1"},
		"IPv6":                      {"10.0.0.1", []string{"2001:db8::1"}, nil, "2001:db8::1"},
		"IPv6 with a port":          {"10.0.0.1", []string{"[2001:db8::1]:4096"}, nil, "2001:db8::1"},
		"no address":                {"10.0.0.1", []string{"192.0.2.1, unknown"}, nil, "10.0.0.1"},
		"RFC 7239":                  {"10.0.0.1", nil, []string{`for=198.51.100.7, For="[2001:db8::1]:4096";proto=https`}, "2001:db8::1"},
		"hidden by the proxy":       {"10.0.0.1", nil, []string{"for=192.0.2.1, for=_hidden"}, "10.0.0.1"},
		"forged in quotes":          {"10.0.0.1", nil, []string{`for=192.0.2.1;host="a\",for=198.51.100.7;x=\""`}, "192.0.2.1"},
		"forged beside what counts": {"10.0.0.1", []string{"192.0.2.1"}, []string{"for=198.51.100.7"}, "192.0.2.1"},
		"everything is a proxy":     {"10.0.0.1", []string{"10.0.0.3, 10.0.0.2"}, nil, "10.0.0.3"},
		"an empty header":           {"10.0.0.1", []string{""}, nil, "10.0.0.1"},
	} {
		if got := ClientAddr(netip.MustParseAddr(c.from), proxies.Contains, c.x, c.header); got.String() != c.want {
			t.Errorf("%s: %v, want %s", name, got, c.want)
		}
	}
}

// A client cannot forge its address, because the proxy appends the real address to the header.
func FuzzForwarded(f *testing.F) {
	f.Add("198.51.100.7, 10.0.0.2")
	f.Add(`for="[2001:db8::1]:4096";host="a\",b"`)
	proxy := netip.MustParseAddr("10.0.0.1")
	isProxy := func(a netip.Addr) bool { return a == proxy }
	f.Fuzz(func(t *testing.T, sent string) {
		if got := ClientAddr(proxy, isProxy, []string{sent + ", 192.0.2.1"}, []string{sent}); got.String() != "192.0.2.1" {
			t.Fatalf("X-Forwarded-For %q: %v", sent, got)
		}
		if got := ClientAddr(proxy, isProxy, nil, []string{sent, "for=192.0.2.1"}); got.String() != "192.0.2.1" {
			t.Fatalf("Forwarded %q: %v", sent, got)
		}
	})
}

// FuzzOrigin checks that a prefix which passes CleanPrefix is a plain path.
func FuzzOrigin(f *testing.F) {
	f.Add(`proto="https";host=a, b`, "/edge/, x%2F")
	f.Fuzz(func(t *testing.T, line, prefixes string) {
		origin := ParseOrigin(http.Header{"Forwarded": {line}, "X-Forwarded-Prefix": {prefixes}})
		prefix, ok := CleanPrefix(origin.Prefix)
		if ok && prefix != "" && (path.Clean(prefix) != prefix || strings.ContainsAny(prefix, "?#\\ \"<")) {
			t.Fatalf("accepted %q", prefix)
		}
	})
}
